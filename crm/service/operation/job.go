package operation

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"systole/crm/api/exit"
	"systole/crm/view/lists"
)

// This file runs a command in a child process, the job, which outlasts the command.
//
// The two share a socket. A byte from the command interrupts the job, and the end of the socket tells the job that the command has
// died. A byte from the job is the status with which the command is to exit, without waiting.

// jobVariable is the environment variable with a job's [assignment]. Unlike a command line, it does not show other users what
// a script or a person has typed.
const jobVariable = "SYSTOLE_JOB"

type assignment struct {
	Socket int      // the descriptor
	Args   [][]byte // JSON would corrupt a string that is not UTF-8
}

// process is what a context from [InProcess] knows about the program that it belongs to.
type process struct {
	command    *os.File // the socket; nil unless this process is a job
	isDetached atomic.Bool
}

type processKey struct{}

func processOf(ctx context.Context) *process {
	p, _ := ctx.Value(processKey{}).(*process)
	return p
}

// InProcess returns the context and the arguments for a crm that has a process of its own, and so may start a job, or be one.
// Call it once.
func InProcess(ctx context.Context, args []string) (context.Context, []string) {
	p := &process{}
	ctx = context.WithValue(ctx, processKey{}, p)
	var a assignment
	if json.Unmarshal([]byte(os.Getenv(jobVariable)), &a) != nil {
		return ctx, args
	}
	os.Unsetenv(jobVariable) // neither is for the programs that the job runs
	syscall.CloseOnExec(a.Socket)
	p.command = os.NewFile(uintptr(a.Socket), "command")
	ctx, interrupt := context.WithCancel(ctx)
	go func() {
		for _, err := p.command.Read(make([]byte, 1)); err == nil; _, err = p.command.Read(make([]byte, 1)) {
			interrupt()
		}
		if p.isDetached.Load() {
			closeStandardFiles()
		} else {
			interrupt()
		}
	}()
	return ctx, lists.Map(a.Args, func(arg []byte) string { return string(arg) })
}

// closeStandardFiles lets whoever reads the command's output see its end.
func closeStandardFiles() {
	if null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0); err == nil {
		for fd := range 3 {
			_ = unix.Dup3(int(null.Fd()), fd, 0) // at worst, the reader waits for the job
		}
		null.Close()
	}
}

// detach takes a job out of the session of its command, so that no signal for that reaches it.
func detach(ctx context.Context) {
	if p := processOf(ctx); p != nil && p.command != nil && !p.isDetached.Swap(true) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // output that nobody reads must not end the job
		_, _ = unix.Setsid()                                    // it cannot fail, because the job leads no process group
	}
}

// StartJob runs this program as a job with args, and returns its exit status. isStarted is false if the caller is to do the work
// itself, because it is the job, has no process of its own, or cannot start one.
func StartJob(ctx context.Context, args []string) (status exit.Code, isStarted bool) {
	if p := processOf(ctx); p == nil || p.command != nil {
		return 0, false
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	defer signal.Stop(signals)
	job, socket, err := spawn(args)
	if err != nil {
		return 0, false
	}
	defer socket.Close()
	statuses := make(chan exit.Code, 1)
	go func() {
		early := make([]byte, 1)
		if n, _ := socket.Read(early); n == 1 {
			statuses <- exit.Code(early[0])
		} else if _ = job.Wait(); job.ProcessState.Exited() { // the state has the result
			statuses <- exit.Code(job.ProcessState.ExitCode())
		} else {
			statuses <- exit.Error
		}
	}()
	for {
		select {
		case status := <-statuses:
			return status, true
		case s := <-signals:
			if s == syscall.SIGHUP {
				return exit.Error, true
			}
			_, _ = socket.Write([]byte{0}) // an error says that the job has just ended
		}
	}
}

func spawn(args []string) (job *exec.Cmd, socket *os.File, _ error) {
	// The job's end is inherited under its own number, because the user may have passed files under the lowest ones.
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	defer unix.Close(ends[1])
	syscall.CloseOnExec(ends[0])
	socket = os.NewFile(uintptr(ends[0]), "job")
	program, err := os.Executable()
	if err == nil {
		text, _ := json.Marshal(assignment{ends[1], lists.Map(args, func(arg string) []byte { return []byte(arg) })}) // it cannot fail
		job = &exec.Cmd{Path: program, Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
			Env: append(os.Environ(), jobVariable+"="+string(text))}
		err = job.Start()
	}
	if err != nil {
		socket.Close()
	}
	return job, socket, err
}

// Outlast runs work that an interruption must not end. If ctx ends meanwhile, a job calls leaving, lets its command exit with the
// status that it returns, and goes on. Without a job, the work is interrupted as usual.
func Outlast(ctx context.Context, work func(context.Context) error, leaving func() exit.Code) error {
	p := processOf(ctx)
	if p == nil || p.command == nil {
		return work(ctx)
	}
	lasting, lose := context.WithCancelCause(context.WithoutCancel(ctx))
	defer lose(nil)
	defer context.AfterFunc(ctx, func() {
		if cause := context.Cause(ctx); cause == ErrLost {
			lose(cause)
		} else {
			_, _ = p.command.Write([]byte{byte(leaving())}) // an error says that the command is gone
		}
	})()
	return work(lasting)
}
