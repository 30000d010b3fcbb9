// Package shell is the interpreter of `crm`, with the levels that edit and show the CIB as crmsh does.
// One tree of commands serves a command from the system's shell, an interactive
// session, and a file of commands; from it come help, completion and manual.
//
// Other packages declare further commands as a [Command], and get a [Call] when one runs.
// crm/cli/commands hands them to [Tree]; this package imports none of them.
//
// A [Shell] belongs to one goroutine. It owns the configuration being edited,
// which reaches the CIB only when it is committed: at once for a single
// command, on leaving the level in a session. It gets there by [Shell.store],
// like the changes of the other levels.
package shell
