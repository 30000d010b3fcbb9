package script

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/support/process"
	"systole/resources"
)

// This file runs the administrator's programs. Only check programs are ever killed; others might leave their work half done.

// command splits a command line into words, of which the first must be an absolute path. "" means no command.
func command(s string) ([]string, error) {
	words, err := process.Words(s)
	if err == nil && len(words) > 0 && !filepath.IsAbs(words[0]) {
		err = fmt.Errorf("%q: the program must be given as an absolute path", words[0])
	}
	return words, err
}

// commands checks the parameters that are command lines.
func commands(m *resources.Metadata, v resources.Values, names ...string) error {
	for _, name := range names {
		if _, err := command(v.String(name)); err != nil {
			return m.Wrong(name, "%v", err)
		}
	}
	return nil
}

func program(op resources.Op, words []string) process.Command {
	return process.Command{Path: words[0], Args: words[1:], Env: []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
		"OCF_RESOURCE_INSTANCE=" + instance(op), "SYSTOLE_NODE=" + op.Node,
	}}
}

// margin is how long before an operation's deadline the agent stops waiting for a program, so as not to time out.
const margin = 500 * time.Millisecond

// early returns a context that ends margin before ctx does.
func early(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok {
		return context.WithDeadline(ctx, end.Add(-margin))
	}
	return context.WithCancel(ctx)
}

// run runs a command; "" means that there is none. A check is killed shortly before the deadline, any other runs to its end.
func run(ctx context.Context, op resources.Op, line string) error {
	words, err := command(line)
	if err != nil || len(words) == 0 {
		return err
	}
	ctx, cancel := early(ctx)
	defer cancel()
	cmd := program(op, words)
	cmd.Service = op.Action == resources.ActionStart
	cmd.Lasting = op.Action == resources.ActionStart || op.Action == resources.ActionStop
	exit, err := process.Run(ctx, cmd)
	if err != nil {
		return fmt.Errorf("%s: %w", words[0], err)
	}
	return exitError(words[0], exit)
}

// launch starts a program without a time limit; it may outlive the daemon. The channel receives its error or nil. An error is
// also logged, because the caller may have stopped waiting.
func (c Config) launch(ctx context.Context, op resources.Op, words []string) <-chan error {
	cmd := program(op, words)
	cmd.Service = true
	ended, err := process.Launch(ctx, cmd)
	result := make(chan error, 1)
	go func() {
		if err == nil {
			err = exitError(words[0], <-ended)
		}
		result <- c.logged(op, err)
	}()
	return result
}

// hook runs the command of a start or stop, and waits for it as long as the operation can. Its failure is logged.
func (c Config) hook(ctx context.Context, op resources.Op, line string) error {
	ended := make(chan error, 1)
	go func() { ended <- c.logged(op, run(ctx, op, line)) }()
	waiting, cancel := early(ctx)
	defer cancel()
	select {
	case err := <-ended:
		return err
	case <-waiting.Done():
		return c.logged(op, fmt.Errorf("the %s program has not finished yet and will keep running in the background", op.Action))
	}
}

func (c Config) logged(op resources.Op, err error) error {
	if err != nil && c.Log != nil {
		c.Log.Warn("program failed or is still running", "rsc", instance(op), "err", c.loggable(op, err))
	}
	return err
}

// exitError returns an error unless the program has exited with status 0.
func exitError(program string, exit process.Exit) error {
	if exit.Code == 0 {
		return nil
	}
	return failed{program, exit}
}

// failed is the error of a program that has not exited with status 0.
type failed struct {
	program string
	exit    process.Exit
}

func (f failed) Error() string { return f.with(f.exit.LastLine()) }

func (f failed) with(words string) string {
	return strings.TrimSuffix(fmt.Sprintf("%s: exit status %d: %s", f.program, f.exit.Code, words), ": ")
}

// successWith returns a successful result that has note, if it is not nil, as its reason.
func successWith(note error) resources.Result {
	if note == nil {
		return resources.Result{}
	}
	res := resources.Result{Reason: note.Error(), Output: note.Error()}
	if f, ok := errors.AsType[failed](note); ok {
		res.Output = f.with(f.exit.Text())
	}
	return res
}
