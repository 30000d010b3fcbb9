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

	"systole/agents/support/guard"
	"systole/agents/support/process"
	"systole/conf"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/node"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// The deputy is a second process of this program, which sleeps until its daemon dies. It then stops the resources when
// the lease ends, as the daemon would, unless a new daemon starts first (crm/node/leaseholder/DESIGN.md, "A dead daemon").

const (
	childEnv   = "SYSTOLE_CHILD" // the same variable that agents.RunChild reads
	deputyName = "deputy"
)

// deputy is the daemon's handle on its deputy process.
type deputy struct {
	// file holds the duration that Save passes to the deputy. The process that has locked it is responsible for this node's
	// resources. The kernel releases the lock when that process exits, or closes any descriptor of the file.
	file  *os.File
	conn  *os.File // a socket pair; each side reads EOF when the other exits
	memfd *os.File // one line of deputyConfig as JSON, followed by the vault's mirror of the secrets
	log   *slog.Logger
}

// deputyConfig is all that the deputy knows of the configuration. It reads neither systole.conf nor the cluster directory,
// because a broken disk or configuration is a likely reason why the daemon stays dead.
type deputyConfig struct {
	Node, RunDir, LogFormat string
	LogLevel                slog.Level
	Timing                  lease.Timing
	Guarded                 bool // the kernel guard silences virtual IPs
}

func openDeputyFile(runDir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(runDir, conf.DeputyFile), os.O_RDWR|os.O_CREATE, 0o600)
}

// openDeputy prepares the lock file and the memfd. It does not start the deputy yet.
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
	config := deputyConfig{Node: d.id.Node, RunDir: runDir, LogFormat: d.conf.LogFormat, LogLevel: d.conf.LogLevel, Timing: d.timing, Guarded: d.guard != nil}
	if err := json.NewEncoder(memfd).Encode(config); err != nil {
		return nil, err
	}
	return &deputy{file: file, memfd: memfd, log: d.log}, d.vault.Mirror(memfd)
}

// Save implements leaseholder.Note: it stores the time allowed for stops. The file is on a tmpfs, so the write cannot hang.
func (d *deputy) Save(stopAllowance time.Duration) {
	_, _ = d.file.WriteAt(fmt.Appendf(nil, "%20d\n", stopAllowance), 0)
}

// Load implements leaseholder.Note.
func (d *deputy) Load() (stopAllowance time.Duration) {
	_, _ = fmt.Fscan(io.NewSectionReader(d.file, 0, 64), &stopAllowance) // empty if the daemon died before its first Save
	return stopAllowance
}

// The length of the locked byte range identifies the holder of the lock.
const (
	daemonLock = 2
	deputyLock = 1
)

const noDeputy = "the deputy process is not running: if this daemon dies and is not restarted, the resources on this node will not be stopped"

// killTimeout bounds the wait for an earlier deputy to exit.
const killTimeout = 5 * time.Second

// takeOver kills the deputies of earlier daemons; their unfinished operations are adopted like those of a dead daemon. It
// starts a new deputy first, because this daemon may die at any moment too.
func (d *deputy) takeOver() error {
	if err := d.spawn(); err != nil {
		d.log.Error(noDeputy, "err", err)
	}
	return d.acquireLock()
}

// acquireLock takes the lock, and kills any deputy that holds it. It fails if another daemon holds it.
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
		if lock.Pid > 0 { // 0 means that the holder is in another PID namespace
			_ = syscall.Kill(int(lock.Pid), syscall.SIGKILL) // an error says that it has just ended
		}
	}
}

// spawn starts a deputy process, with the socket as descriptor 3, the log as 4 and the memfd as 5.
func (d *deputy) spawn() error {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	theirs := os.NewFile(uintptr(ends[1]), deputyName)
	defer theirs.Close()
	d.conn.Close()
	_ = unix.SetNonblock(ends[0], true) // lets supervise interrupt its read with a deadline
	d.conn = os.NewFile(uintptr(ends[0]), deputyName)
	_, err = process.Spawn(context.Background(), process.Command{
		Path: runningProgram, Args: os.Args[1:], Env: append(os.Environ(), childEnv+"="+deputyName),
		Files: []*os.File{theirs, os.Stderr, d.memfd}, Urgent: true,
	})
	return err
}

// respawnDelay is the pause before a deputy that has ended is replaced.
const respawnDelay = time.Second

// supervise restarts the deputy whenever it exits. When ctx ends, the deputy keeps running.
func (d *deputy) supervise(ctx context.Context) error {
	for {
		stop := context.AfterFunc(ctx, func() { _ = d.conn.SetReadDeadline(time.Now()) })
		_, _ = d.conn.Read(make([]byte, 1)) // returns when the deputy exits; it never sends anything
		stop()
		if !wake.Sleep(ctx, respawnDelay) {
			return nil
		}
		if err := d.spawn(); err != nil {
			d.log.Error(noDeputy, "err", err)
		}
	}
}

// deputyMain is the main function of a deputy. It returns the exit status.
func deputyMain() int {
	_ = os.WriteFile("/proc/self/comm", []byte("systole-deputy"), 0) // so that "killall systoled" spares the deputy
	prioritize(false)
	pinErr := pinProgram()
	_, _ = io.Copy(io.Discard, os.NewFile(3, "daemon")) // blocks until the daemon has exited
	var config deputyConfig
	memfd := os.NewFile(5, "papers")
	all := io.NewSectionReader(memfd, 0, math.MaxInt64) // other deputies share the file's position
	decoder := json.NewDecoder(all)
	err := decoder.Decode(&config)
	vault := secret.Mirrored(io.MultiReader(decoder.Buffered(), all)) // the secrets follow the JSON line
	d := &daemon{conf: conf.Config{RunDir: config.RunDir}, id: cluster.Identity{Node: config.Node}, timing: config.Timing, vault: vault}
	memfd.Close() // no agent shall inherit it
	d.log = newLog(os.NewFile(4, "log"), config.LogFormat, config.LogLevel).With("part", deputyName)
	if pinErr != nil {
		d.log.Debug("the program is not locked in memory", "err", pinErr)
	}
	if err == nil {
		err = d.runDeputy(config.Guarded)
	}
	if err != nil {
		d.log.Error("the resources on this node were not stopped; another node may start them too", "err", err)
		return 1
	}
	return 0
}

// pinProgram locks this program's mapped files in memory, because the disk may have failed by the time the deputy's code
// first runs. The daemon shares these pages.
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

// runDeputy waits for the lock, and then takes the dead daemon's place until the resources are stopped.
func (d *daemon) runDeputy(guarded bool) error {
	file, err := openDeputyFile(d.conf.RunDir)
	if err != nil {
		return err
	}
	lockHolder := &deputy{file: file}
	lock := unix.Flock_t{Type: unix.F_WRLCK, Len: deputyLock}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); { // another deputy, or a new daemon, may have it
		err = unix.FcntlFlock(lockHolder.file.Fd(), unix.F_SETLKW, &lock)
	}
	if err != nil {
		return fmt.Errorf("cannot lock %s: %w", lockHolder.file.Name(), err)
	}
	d.openAgents(&lateNode{}, guard.Leftover{}, func() []cluster.Member { return nil }, nil)
	return node.RunDeputy(context.Background(), node.Config{
		Name: d.id.Node, Timing: d.timing, Clock: store.Boottime, Log: d.log, SavedLease: d.leaseFile(), State: d.state(), Deputy: lockHolder,
		Lookup: d.secrets.Agents(d.agents.Lookup), Outlived: process.Outlived, Kill: d.agents.Kill,
		Harmless: harmless(guarded, d.agents.Runs),
	})
}
