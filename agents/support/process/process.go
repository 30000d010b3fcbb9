// Package process runs the programs that agents need. Each runs without a shell, with an explicit environment, in its
// own process group, with bounded output, and with ordinary priority and limits. When the context ends, the group gets
// SIGTERM and then SIGKILL.
//
// A daemon that the program leaves behind is neither waited for nor killed. If systoled is killed while a program runs, the
// next one finds it with [Outlived]. A service runs in its own systemd [Scope], through which an agent can kill all of it.
package process

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Bounds of one run.
const (
	// MaxStdout bytes are kept from the beginning of stdout (metadata), and MaxStderr from the end of stderr (the exit
	// reason).
	MaxStdout = 1 << 20
	MaxStderr = 64 << 10
	// TermGrace is the time between TERM and KILL.
	TermGrace = 500 * time.Millisecond
	// killGrace is how long to wait for a killed process to exit. One that is stuck in the kernel (state D) is abandoned.
	killGrace = time.Second
)

// Command is what to run.
type Command struct {
	Path  string     // absolute
	Args  []string   // without argv[0]
	Env   []string   // complete: nothing is inherited
	Dir   string     // "" is the root directory
	Stdin []byte     // nil is an empty one
	Files []*os.File // inherited as descriptors 3, 4, …
	// Input and Output replace Stdin and [Exit.Stdout] for a program of [Run] that handles a stream. They may be nil.
	Input, Output *os.File
	// Said captures the first output of a program of [Spawn]; nil discards it.
	Said *Transcript
	// Urgent raises the priority, for a program that a recovery waits for, such as a fence agent.
	Urgent bool
	// Abrupt is for a program of [Run] that must not act after the end of the context: it gets KILL at once.
	Abrupt bool
	// Alike keeps this program's own priority and limits, for a helper process that does part of its work.
	Alike bool
	// Service is for a program that is, or forks, the service of a resource. Under systemd, the program is moved into the
	// resource's [Scope] before its first instruction, so that it does not share the daemon's memory limits or its end.
	Service bool
	// Lasting is for a program of [Run] that must be allowed to finish. The end of the context does not kill it, nor does [Outlived],
	// and it can go on writing after Run has returned or this program has exited; that output is discarded.
	Lasting bool
	// User is the account to run as; nil means that of this program.
	User *syscall.Credential
}

// Exit is the outcome of a command.
type Exit struct {
	// Code is the exit status; -1 if a signal ended it.
	Code   int
	Signal syscall.Signal // 0 for an ordinary exit
	// Killed means that this package ended the process, because the context was done.
	Killed bool
	Stdout []byte
	Stderr []byte
	Took   time.Duration
}

// ErrStuck means that a process did not exit after SIGKILL.
var ErrStuck = errors.New("the process did not exit after SIGKILL: it is stuck in the kernel")

// Run runs a command and waits for it. A non-zero exit status is not an error. The error is [ErrStuck], or says that
// the command could not be started, and may then wrap fs.ErrNotExist or fs.ErrPermission.
func Run(ctx context.Context, c Command) (Exit, error) {
	began := time.Now()
	cmd := c.cmd(&syscall.SysProcAttr{Setpgid: true})
	cmd.Env = append(slices.Clip(cmd.Env), mark(ctx)...)
	stdin, err := input(c.Stdin)
	if err != nil {
		return Exit{}, fmt.Errorf("cannot run %s: standard input: %w", c.Path, err)
	}
	defer stdin.Close()
	cmd.Stdin = stdin
	stdout, stderr := &collector{max: MaxStdout}, &collector{max: MaxStderr, tail: true}
	if err := errors.Join(stdout.open(&cmd.Stdout), stderr.open(&cmd.Stderr)); err != nil {
		return Exit{}, fmt.Errorf("cannot run %s: %w", c.Path, err)
	}
	if c.Input != nil {
		cmd.Stdin = c.Input
	}
	if c.Output != nil {
		cmd.Stdout = c.Output
	}
	if c.Lasting {
		ctx = context.WithoutCancel(ctx)
		cmd.Env = append(cmd.Env, lastingName+"=1")
		handOverStdout := c.drainLater(ctx, stdout.r)
		defer handOverStdout()
		handOverStderr := c.drainLater(ctx, stderr.r)
		defer handOverStderr()
	}
	err = c.begin(ctx, cmd)
	stdout.start()
	stderr.start()
	if err != nil {
		stdout.finish()
		stderr.finish()
		return Exit{}, fmt.Errorf("cannot run %s: %w", c.Path, err)
	}
	killed, err := c.await(ctx, cmd)
	exit := Exit{Code: -1, Killed: killed, Took: time.Since(began)}
	if err == nil {
		exit.read(cmd.ProcessState)
	}
	exit.Stdout, exit.Stderr = stdout.finish(), stderr.finish()
	return exit, err
}

// Spawn starts a daemon in a session of its own, with no input, and returns its pid. The daemon outlives ctx and this
// program, and is reaped while this program lives. It carries the mark of ctx, for [Kill].
func Spawn(ctx context.Context, c Command) (pid int, err error) {
	cmd, err := c.spawn(ctx)
	if err != nil {
		return 0, err
	}
	go cmd.Wait() // only reaps it; a monitor notices the exit
	return cmd.Process.Pid, nil
}

// Launch is like [Spawn], for a program that exits by itself. The channel gets its Exit, without output, and need not
// be read.
func Launch(ctx context.Context, c Command) (<-chan Exit, error) {
	began := time.Now()
	cmd, err := c.spawn(ctx)
	if err != nil {
		return nil, err
	}
	ended := make(chan Exit, 1)
	go func() {
		cmd.Wait() // the state is in cmd
		exit := Exit{Code: -1, Took: time.Since(began)}
		exit.read(cmd.ProcessState)
		ended <- exit
	}()
	return ended, nil
}

// read fills in how a process has ended.
func (e *Exit) read(state *os.ProcessState) {
	if state == nil {
		return
	}
	e.Code = state.ExitCode()
	if ws := state.Sys().(syscall.WaitStatus); ws.Signaled() {
		e.Signal = ws.Signal()
	}
}

func (c Command) spawn(ctx context.Context) (*exec.Cmd, error) {
	cmd := c.cmd(&syscall.SysProcAttr{Setsid: true})
	cmd.Env = append(slices.Clip(cmd.Env), mark(ctx)...)
	if c.Said != nil {
		cmd.Stdout, cmd.Stderr = c.Said.file, c.Said.file
	}
	if err := c.begin(ctx, cmd); err != nil { // nil Stdin, Stdout and Stderr are /dev/null
		return nil, fmt.Errorf("cannot start %s: %w", c.Path, err)
	}
	return cmd, nil
}

func (c Command) cmd(attr *syscall.SysProcAttr) *exec.Cmd {
	dir := cmp.Or(c.Dir, "/")
	env := c.Env
	if env == nil {
		env = []string{}
	}
	attr.Credential = c.User
	return &exec.Cmd{Path: c.Path, Args: append([]string{c.Path}, c.Args...), Env: env, Dir: dir, ExtraFiles: c.Files, SysProcAttr: attr}
}

// await waits for the exit; when ctx is done first it ends the whole group.
func (c Command) await(ctx context.Context, cmd *exec.Cmd) (killed bool, err error) {
	exited := make(chan struct{})
	go func() {
		cmd.Wait() // the state is in cmd; output goes to files, so there is no other error
		close(exited)
	}()
	select {
	case <-exited:
		return false, nil
	case <-ctx.Done():
	}
	if c.Abrupt {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	if !endGroup(cmd.Process.Pid, exited) {
		return true, ErrStuck
	}
	return true, nil
}

// endGroup sends SIGTERM and then SIGKILL to a process group. It reports whether the leader has exited.
func endGroup(leader int, exited <-chan struct{}) bool {
	for _, step := range []struct {
		sig   syscall.Signal
		grace time.Duration
	}{{syscall.SIGTERM, TermGrace}, {syscall.SIGKILL, killGrace}} {
		syscall.Kill(-leader, step.sig) // ESRCH: it is just ending
		timer := time.NewTimer(step.grace)
		select {
		case <-exited:
			timer.Stop()
			// Kill the members of the group that have ignored SIGTERM.
			syscall.Kill(-leader, syscall.SIGKILL)
			return true
		case <-timer.C:
		}
	}
	return false
}

// input returns the file for stdin: /dev/null, or a memfd with the data, so that no goroutine has to feed a pipe.
func input(data []byte) (*os.File, error) {
	if len(data) == 0 {
		return os.Open(os.DevNull)
	}
	fd, err := unix.MemfdCreate("stdin", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "stdin")
	if _, err := f.Write(data); err != nil {
		f.Close()
		return nil, err
	}
	_, err = f.Seek(0, 0)
	return f, err
}

// collector reads one output stream into a bounded buffer.
type collector struct {
	max  int
	tail bool // keep the end rather than the beginning
	r, w *os.File
	buf  bytes.Buffer
	done sync.WaitGroup

	drained int // bytes that finish has read after the child's exit
}

func (c *collector) open(child *io.Writer) (err error) {
	if c.r, c.w, err = os.Pipe(); err != nil {
		return err
	}
	*child = c.w
	return nil
}

// start begins to read. It first closes this process's copy of the writing end, so that the child's exit causes EOF.
func (c *collector) start() {
	c.w.Close()
	c.done.Go(func() {
		chunk := make([]byte, 16<<10)
		for {
			n, err := c.r.Read(chunk)
			c.keep(chunk[:n])
			if err != nil {
				return
			}
		}
	})
}

func (c *collector) keep(b []byte) {
	if !c.tail {
		c.buf.Write(b[:min(len(b), c.max-c.buf.Len())])
		return
	}
	c.buf.Write(b)
	if over := c.buf.Len() - c.max; over > 0 {
		c.buf.Next(over)
	}
}

// finish returns what the child has written so far. It does not wait for EOF: a daemon may hold the pipe open for ever.
func (c *collector) finish() []byte {
	c.r.SetReadDeadline(time.Now())
	c.done.Wait()
	c.r.SetReadDeadline(time.Time{})
	if conn, err := c.r.SyscallConn(); err == nil {
		chunk := make([]byte, 16<<10)
		conn.Read(func(fd uintptr) (done bool) { // without waiting: the pipe is non-blocking
			for {
				n, err := unix.Read(int(fd), chunk)
				if n <= 0 || err != nil {
					return true
				}
				c.keep(chunk[:n])
				c.drained += n
				if c.drained > c.max {
					return true // a daemon that writes without end
				}
			}
		})
	}
	c.r.Close()
	return c.buf.Bytes()
}

// maxText bounds Text: enough for the last messages of a script.
const maxText = 2 << 10

// Text returns the end of both outputs as valid text, for the log.
func (e Exit) Text() string {
	return strings.ToValidUTF8(strings.TrimSpace(end(e.Stdout)+"\n"+end(e.Stderr)), "?")
}

// LastLine returns the last line of the standard error, or of the standard output if nothing was written to the other.
func (e Exit) LastLine() string {
	text := cmp.Or(end(e.Stderr), end(e.Stdout))
	return strings.ToValidUTF8(strings.TrimSpace(text[strings.LastIndexAny(text, "\r\n")+1:]), "?")
}

// end returns the end of an output. It begins with a whole line if it can, or else with a whole word: the rest of a secret that
// was cut in two would not be recognized as one.
func end(output []byte) string {
	output = bytes.TrimSpace(output)
	if len(output) <= maxText/2 {
		return string(output)
	}
	output = output[len(output)-maxText/2:]
	cut := bytes.IndexByte(output, '\n')
	if cut < 0 {
		cut = bytes.IndexByte(output, ' ')
	}
	return string(output[cut+1:])
}
