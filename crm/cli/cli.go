// Package cli is what the shell crm and the Pacemaker-named tools have in common.
// A program is a function of a context, an [IO] and its arguments, and
// its result is an exit status. Programs never call os.Exit, never read os.Args or
// os.Environ, and never write to os.Stdout; so a test runs them like any other function.
//
// The packages in crm/admin do the work: source reads and writes the CIB (the cluster's XML configuration and status),
// change edits it, verify checks it, and preview shows the effect of a change.
package cli

import (
	"context"
	"fmt"
	"io"
	"os"

	"systole/crm/view/display"
	"systole/resources"
)

// IO is the standard streams and the environment of a program. It is never modified: a program that runs another one
// with different streams passes a copy.
type IO struct {
	In       io.Reader
	Out, Err io.Writer
	// Env looks up one environment variable, "" when it is not set.
	Env func(string) string
	// Terminal is true if Out is a terminal, so that the program may use colour and redraw the screen.
	Terminal bool
	// Name is the name the tool was called by, as it appears in its messages.
	Name string
	// Agents opens the resource agents of this machine (see package ra); live is true if the CIB is the running
	// cluster's. The main function supplies it, because linking the agents makes a binary large, and few calls need
	// them.
	Agents func(live bool) Agents
}

// Agents lists, describes and runs the resource agents of this machine.
type Agents interface {
	Classes(context.Context) ([]string, error)
	Providers(ctx context.Context, typ string) []string
	List(ctx context.Context, class, provider string) ([]string, error)
	ParseID(ctx context.Context, text string) (resources.AgentID, error)
	Document(context.Context, resources.AgentID) ([]byte, error)
	Metadata(context.Context, resources.AgentID) (*resources.Metadata, error)
	Execute(context.Context, resources.Op) (resources.Result, error)
}

// Program runs one program and returns its exit status (the table of package exit).
// It returns soon after ctx is done.
type Program func(ctx context.Context, stdio *IO, args []string) int

// OS returns the IO of this process, for main functions.
func OS(name string, agents func(live bool) Agents) *IO {
	return &IO{Agents: agents, In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Getenv, Terminal: isTerminal(os.Stdout), Name: name}
}

func isTerminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}

// Getenv looks up a variable; a nil Env is an empty environment.
func (t *IO) Getenv(name string) string {
	if t.Env == nil {
		return ""
	}
	return t.Env(name)
}

// Printf writes to Out. It ignores write errors such as a closed pipe: the exit status reports the work, which is done.
func (t *IO) Printf(format string, args ...any) { t.print(fmt.Sprintf(format, args...)) }

// Println writes one line to Out.
func (t *IO) Println(args ...any) { t.print(fmt.Sprintln(args...)) }

// print writes text to Out. On a terminal, it first neutralizes control characters from users and agents.
func (t *IO) print(text string) {
	if t.Terminal {
		text = display.Lines(text)
	}
	fmt.Fprint(t.Out, text)
}

// Errorf writes one message to Err, prefixed with the tool's name and ended with a newline.
func (t *IO) Errorf(format string, args ...any) {
	if t.Name != "" {
		fmt.Fprintf(t.Err, "%s: ", t.Name)
	}
	fmt.Fprintln(t.Err, display.Lines(fmt.Sprintf(format, args...)))
}
