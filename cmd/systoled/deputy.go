package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/guard"
	"systole/agents/process"
	"systole/conf"
	"systole/crm/consensus/store"
	"systole/crm/lease"
	"systole/crm/node"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// A deputy is another process of this program. It sleeps until the daemon that has started it is dead, and then does what the node
// has promised for the end of its lease, unless a new daemon comes first (crm/node/leaseholder/DESIGN.md, "A dead daemon").

const (
	childEnv   = "SYSTOLE_CHILD" // as agents.RunChild has it
	deputyName = "deputy"
)

// deputy is what the daemon knows of its deputy.
type deputy struct {
	// file has what the deputy is told. The process that has its lock answers for what runs here. The kernel releases the lock when the process
	// ends, and also if it closes this file in any way.
	file *os.File
	conn *os.File // the deputy sees it closed when this process ends, and the other way round
	// memfd are in memory: a briefing in one line, and then the mirror of the secrets.
	memfd *os.File
	log   *slog.Logger
}

// deputyConfig is all that a deputy knows of the configuration. It reads none itself, and nothing in the cluster directory: a
// broken disk, or a broken systole.conf, is a likely reason for a daemon that stays dead.
type deputyConfig struct {
	Node, RunDir, LogFormat string
	LogLevel                slog.Level
	Timing                  lease.Timing
	Guarded                 bool // the daemon has a guard of addresses
}

func openDeputyFile(runDir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(runDir, conf.DeputyFile), os.O_RDWR|os.O_CREATE, 0o600)
}

// openDeputy prepares all that a deputy will need.
func (d *daemon) openDeputy() (*deputy, error) {
	file, err := openDeputyFile(d.conf.RunDir)
	if err != nil {
		return nil, err
	}
	fd, err := unix.MemfdCreate(deputyName, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("cannot allocate memory for the deputy process, which stops resources if the daemon dies: %w", err)
	}
	memfd := os.NewFile(uintptr(fd), "the deputy's papers")
	runDir, err := filepath.Abs(d.conf.RunDir)
	if err != nil {
		return nil, err
	}
	b := deputyConfig{Node: d.id.Node, RunDir: runDir, LogFormat: d.conf.LogFormat, LogLevel: d.conf.LogLevel, Timing: d.timing, Guarded: d.guard != nil}
	if err := json.NewEncoder(memfd).Encode(b); err != nil {
		return nil, err
	}
	return &deputy{file: file, memfd: memfd, log: d.log}, d.vault.Mirror(memfd)
}

// Save implements leaseholder.Note. The file is in memory, and its text always as long.
func (d *deputy) Save(less time.Duration) {
	_, _ = d.file.WriteAt(fmt.Appendf(nil, "%20d\n", less), 0)
}

// Load implements leaseholder.Note.
func (d *deputy) Load() (less time.Duration) {
	_, _ = fmt.Fscan(io.NewSectionReader(d.file, 0, 64), &less) // a daemon that had not begun has told nothing
	return less
}

// The length of a lock says who has it.
const (
	daemonLock = 2
	deputyLock = 1
)

const noDeputy = "the deputy process is not running: if this daemon dies and is not restarted, the resources on this node will not be stopped"

// killTimeout bounds the end of an earlier deputy.
const killTimeout = 5 * time.Second

// takeOver ends the deputies of earlier daemons, which may be at work. What they have begun is adopted like the work of a dead daemon.
// First there is a new deputy, as this daemon may die at any moment too.
func (d *deputy) takeOver() error {
	if err := d.spawn(); err != nil {
		d.log.Error(noDeputy, "err", err)
	}
	return d.acquireLock()
}

// acquireLock gets the lock, from a deputy by force. A daemon that has it runs here already.
func (d *deputy) acquireLock() error {
	for end := time.Now().Add(killTimeout); ; time.Sleep(time.Millisecond) {
		lock := unix.Flock_t{Type: unix.F_WRLCK, Len: daemonLock}
		err := unix.FcntlFlock(d.file.Fd(), unix.F_SETLK, &lock)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES) || time.Now().After(end) {
			return fmt.Errorf("cannot lock %s: %w", d.file.Name(), err)
		}
		if err := unix.FcntlFlock(d.file.Fd(), unix.F_GETLK, &lock); err != nil || lock.Type == unix.F_UNLCK {
			continue
		}
		if lock.Len != deputyLock {
			return fmt.Errorf("another daemon is already running (process %d); stop it first", lock.Pid)
		}
		if lock.Pid > 0 { // 0 is a process that cannot be seen from here
			_ = syscall.Kill(int(lock.Pid), syscall.SIGKILL) // an error says that it has just ended
		}
	}
}

// spawn starts a deputy.
func (d *deputy) spawn() error {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	theirs := os.NewFile(uintptr(ends[1]), deputyName)
	defer theirs.Close()
	d.conn.Close()
	_ = unix.SetNonblock(ends[0], true) // so that nobody waits in the kernel
	d.conn = os.NewFile(uintptr(ends[0]), deputyName)
	_, err = process.Spawn(context.Background(), process.Command{
		Path: runningProgram, Args: os.Args[1:], Env: append(os.Environ(), childEnv+"="+deputyName),
		Files: []*os.File{theirs, os.Stderr, d.memfd}, Urgent: true,
	})
	return err
}

// respawnDelay is the pause before a deputy that has ended is replaced.
const respawnDelay = time.Second

// supervise replaces a deputy that has ended. When ctx ends, the deputy stays.
func (d *deputy) supervise(ctx context.Context) error {
	for {
		wake := context.AfterFunc(ctx, func() { _ = d.conn.SetReadDeadline(time.Now()) })
		_, _ = d.conn.Read(make([]byte, 1)) // it never sends anything
		wake()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(respawnDelay):
		}
		if err := d.spawn(); err != nil {
			d.log.Error(noDeputy, "err", err)
		}
	}
}

// deputyMain is the main function of a deputy. It returns the exit status.
func deputyMain() int {
	_ = os.WriteFile("/proc/self/comm", []byte("systole-deputy"), 0) // not the daemon's name: who kills by name shall not mean both
	prioritize(false)
	pinned := pinProgram()
	_, _ = io.Copy(io.Discard, os.NewFile(3, "daemon"))
	var b deputyConfig
	memfd := os.NewFile(5, "papers")
	all := io.NewSectionReader(memfd, 0, math.MaxInt64) // other deputies share the file's position
	first := json.NewDecoder(all)
	err := first.Decode(&b)
	d := &daemon{conf: conf.Config{RunDir: b.RunDir}, id: cluster.Identity{Node: b.Node}, timing: b.Timing, vault: secret.Mirrored(io.MultiReader(first.Buffered(), all))}
	memfd.Close() // no agent shall inherit it
	d.log = newLog(os.NewFile(4, "log"), b.LogFormat, b.LogLevel).With("part", deputyName)
	if pinned != nil {
		d.log.Debug("the program is not locked in memory", "err", pinned)
	}
	if err == nil {
		err = d.runDeputy(b.Guarded)
	}
	if err != nil {
		d.log.Error("the resources on this node were not stopped; another node may start them too", "err", err)
		return 1
	}
	return 0
}

// pinProgram reads all of this program into memory and locks it there. The kernel would fetch from the disk what has not run yet,
// and for a deputy that is nearly all. The daemon shares these pages.
func pinProgram() error {
	maps, err := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(maps)) {
		var from, to, offset, inode uint64
		var mode, device string
		if _, bad := fmt.Sscanf(line, "%x-%x %s %x %s %d", &from, &to, &mode, &offset, &device, &inode); bad != nil || inode == 0 || mode[0] != 'r' {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK, uintptr(from), uintptr(to-from), 0); errno != 0 {
			err = errno
		}
	}
	return err
}

func (d *daemon) runDeputy(guarded bool) error {
	file, err := openDeputyFile(d.conf.RunDir)
	if err != nil {
		return err
	}
	post := &deputy{file: file}
	lock := unix.Flock_t{Type: unix.F_WRLCK, Len: deputyLock}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); { // another deputy, or a new daemon, may have it
		err = unix.FcntlFlock(post.file.Fd(), unix.F_SETLKW, &lock)
	}
	if err != nil {
		return fmt.Errorf("cannot lock %s: %w", post.file.Name(), err)
	}
	d.openAgents(&lateNode{}, guard.Leftover{}, func() []cluster.Member { return nil }, nil)
	return node.StandIn(context.Background(), node.Config{
		Name: d.id.Node, Timing: d.timing, Clock: store.Boottime, Log: d.log, Right: d.leaseFile(), State: d.state(), Deputy: post,
		Lookup: d.secrets.Agents(d.agents.Lookup), Outlived: process.Outlived, Kill: d.agents.Kill,
		Harmless: harmless(guarded, d.agents.Runs),
	})
}
