// Package shell is the interpreter of crm, a command-line shell that is compatible with crmsh. It shows and edits the
// CIB (the cluster's XML configuration and status). Commands form a tree of levels, such as "crm resource start". The
// same tree serves single commands, interactive sessions and scripts, and generates help, completion and the manual.
//
// Other packages declare further commands as a [Command], and get a [Call] when one runs. crm/cli/cmdtree passes them
// to [Tree]; this package imports none of them.
//
// A [Shell] belongs to one goroutine. It owns the draft of the configuration, which is committed at once for a single
// command, and on leaving the level "configure" in a session. All commits go through [Shell.store].
package shell
