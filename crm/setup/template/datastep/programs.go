package datastep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Programs runs the external programs of the steps. [SystemPrograms] implements it, and tests replace it.
type Programs interface {
	// Run returns a program's standard output. When ctx ends, it sends SIGTERM, and still waits for the program.
	Run(ctx context.Context, c Command) (string, error)
	Has(program string) bool
}

// Command is one run of a program. Passwords belong in Stdin or Env.
type Command struct {
	Args  []string
	Stdin string
	Env   []string // in addition to the caller's
	Dir   string   // the default is /, which keeps no file system busy
	// Lock is a locked file that the program inherits, so the lock is held until it exits even if the caller is killed.
	Lock *os.File
	// DieWithParent sends the program SIGTERM if the caller is killed.
	DieWithParent bool
	// Untrusted runs the program in a new session, without the caller's controlling terminal.
	Untrusted bool
	// SecretOutput keeps the standard output out of an [ExitError].
	SecretOutput bool
}

// name returns the program's name for error messages, skipping a setpriv prefix.
func (c Command) name() string {
	isProgram := func(arg string) bool { return arg != "setpriv" && !strings.HasPrefix(arg, "--") }
	return c.Args[max(0, slices.IndexFunc(c.Args, isProgram))]
}

// ExitError is the error of a program that exited with a nonzero status, or was killed.
type ExitError struct {
	Program string
	Status  int // -1 after a signal
	Output  string
}

func (f *ExitError) Error() string {
	result := fmt.Sprintf("%s exited with status %d", f.Program, f.Status)
	if f.Status < 0 {
		result = f.Program + " was killed"
	}
	return strings.TrimSpace(result + "\n" + f.Output)
}

// SystemPrograms runs the programs in PATH, /usr/sbin and /sbin.
type SystemPrograms struct{}

func searchPath() string { return os.Getenv("PATH") + ":/usr/sbin:/sbin" }

func locate(program string) (string, error) {
	if filepath.IsAbs(program) {
		return exec.LookPath(program)
	}
	for _, dir := range filepath.SplitList(searchPath()) {
		if path, err := exec.LookPath(filepath.Join(dir, program)); err == nil && filepath.IsAbs(path) {
			return path, nil
		}
	}
	return "", &exec.Error{Name: program, Err: exec.ErrNotFound}
}

func (SystemPrograms) Has(program string) bool {
	_, err := locate(program)
	return err == nil
}

func (SystemPrograms) Run(ctx context.Context, c Command) (string, error) {
	path, err := locate(c.Args[0])
	if err != nil {
		return "", err
	}
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, path)
	cmd.Args = c.Args
	cmd.Dir = cmp.Or(c.Dir, "/")
	cmd.Env = append(cmd.Environ(), "PATH="+searchPath())
	cmd.Env = append(cmd.Env, c.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.Stdin), &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: c.Untrusted}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if c.Lock != nil {
		cmd.ExtraFiles = []*os.File{c.Lock}
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	if c.DieWithParent {
		release := killOnParentExit(cmd.Process.Pid)
		defer release()
	}
	err = cmd.Wait()
	if exited, ok := errors.AsType[*exec.ExitError](err); ok {
		output := stderr.String()
		if !c.SecretOutput {
			output = stdout.String() + output
		}
		err = &ExitError{Program: c.name(), Status: exited.ExitCode(), Output: strings.TrimSpace(output)}
	}
	return stdout.String(), err
}

// killOnParentExit starts a shell that sends pid SIGTERM when this process exits. PR_SET_PDEATHSIG would not do: a
// server loses it when its user or AppArmor profile changes. If the shell cannot start, the program runs without it.
func killOnParentExit(pid int) (release func()) {
	sh := exec.Command("/bin/sh", "-c", `read -r _; kill "$0"`, strconv.Itoa(pid))
	sh.Dir = "/"
	if _, err := sh.StdinPipe(); err != nil || sh.Start() != nil {
		return func() {}
	}
	return func() {
		_ = sh.Process.Kill()
		_ = sh.Wait() // it reports the kill, and closes the pipe
	}
}

func (h Host) output(ctx context.Context, args ...string) (string, error) {
	out, err := h.Programs.Run(ctx, Command{Args: args, Lock: h.lock})
	return strings.TrimSpace(out), err
}

func (h Host) run(ctx context.Context, args ...string) error {
	_, err := h.output(ctx, args...)
	return err
}

func program(args ...string) operation {
	return func(ctx context.Context, h Host) error { return h.run(ctx, args...) }
}

// succeeds reports whether a program exits with status 0. A program that is missing or was killed is an error.
func (h Host) succeeds(ctx context.Context, args ...string) (bool, error) {
	err := h.run(ctx, args...)
	if f, ok := errors.AsType[*ExitError](err); ok && f.Status > 0 {
		return false, ctx.Err()
	}
	return err == nil, err
}

// removeTree runs rm -rf, which can be interrupted, unlike os.RemoveAll.
func removeTree(path string) operation { return program("rm", "-rf", "--", path) }
