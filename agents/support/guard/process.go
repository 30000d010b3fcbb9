package guard

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/support/process"
)

// ChildName is the value of the environment variable SYSTOLE_CHILD for the guard process.
const ChildName = "guard"

const (
	childEnv = "SYSTOLE_CHILD=" + ChildName
	// replyTimeout is how long the child may take to reply before it is replaced. It may be waiting for a processor, so
	// each replacement gets twice as long, up to maxReplyTimeout.
	replyTimeout    = 10 * time.Second
	maxReplyTimeout = 80 * time.Second
	// lifetimeBound is how late valid_lft alone removes an address: lifetimeStep, the rounding up to a second, and the
	// second between two of the kernel's checks (net/ipv4/devinet.c, check_lifetime).
	lifetimeBound = 2500 * time.Millisecond
)

// processGuard is the backend for kernels without the nftables guard. It is the daemon's connection to the child
// process (child.go), which outlives the daemon and is found again by its socket.
type processGuard struct {
	cfg     Config
	conn    net.Conn
	lines   *bufio.Reader
	timeout time.Duration // for one answer
	addrs   map[Address]bool
	until   time.Duration // the last deadline sent, on CLOCK_BOOTTIME
}

func openProcess(cfg Config) (backend, error) {
	if cfg.Dir == "" {
		return nil, errors.New("no directory is configured for the guard's socket")
	}
	r := &processGuard{cfg: cfg, timeout: replyTimeout, addrs: map[Address]bool{}}
	if err := r.connect(); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *processGuard) kind() Kind   { return KindProcess }
func (r *processGuard) guards() bool { return len(r.addrs) > 0 }

// bound assumes the worst case: the child is stopped or killed together with the daemon, and only valid_lft removes the address.
func (r *processGuard) bound() time.Duration { return lifetimeBound }

func (r *processGuard) close() error { return r.conn.Close() }

func (r *processGuard) protect(a Address) error {
	if _, err := r.send("protect %s %s", a.Device, a.Addr); err != nil {
		return err
	}
	r.addrs[a] = true
	return nil
}

func (r *processGuard) leaving(a Address) error {
	delete(r.addrs, a)
	_, err := r.send("release %s %s", a.Device, a.Addr)
	return err
}

// release is the same as leaving.
func (r *processGuard) release(a Address) error { return r.leaving(a) }

// renew sends an absolute deadline, so that a delay on the way cannot extend the lease.
func (r *processGuard) renew(remaining time.Duration) error {
	r.until = boottime() + remaining
	_, err := r.send("until %d", r.until)
	return err
}

func (r *processGuard) protected() ([]Address, error) {
	answer, err := r.send("list")
	if err != nil {
		return nil, err
	}
	var as []Address
	fields := strings.Fields(answer)
	for i := 0; i+1 < len(fields); i += 2 {
		a, err := parse(fields[i], fields[i+1])
		if err != nil {
			return nil, err
		}
		as = append(as, a)
		r.addrs[a] = true
	}
	return as, nil
}

// send sends one command, and returns what follows "ok". A dead or hung child is replaced, and given the state again.
func (r *processGuard) send(format string, args ...any) (string, error) {
	command := fmt.Sprintf(format, args...)
	answer, err := r.exchange(command)
	if _, refused := errors.AsType[refusal](err); err == nil || refused {
		return answer, err
	}
	r.cfg.logger().Warn("guard process replaced", "err", err)
	r.conn.Close()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		r.timeout = min(2*r.timeout, maxReplyTimeout)
		if err := r.kill(); err != nil {
			return "", fmt.Errorf("cannot kill the unresponsive guard process: %w", err)
		}
	}
	if err := r.connect(); err != nil {
		return "", err
	}
	// The deadline comes first, because the child removes an address that is protected without one.
	replay := []string{fmt.Sprintf("until %d", r.until)}
	for a := range r.addrs {
		replay = append(replay, fmt.Sprintf("protect %s %s", a.Device, a.Addr))
	}
	for _, k := range replay {
		if _, err := r.exchange(k); err != nil {
			return "", err
		}
	}
	return r.exchange(command)
}

// refusal is an error reply from a child that is otherwise working.
type refusal string

func (e refusal) Error() string { return "guard process: " + string(e) }

func (r *processGuard) exchange(command string) (string, error) {
	r.conn.SetDeadline(time.Now().Add(r.timeout))
	if _, err := r.conn.Write([]byte(command + "\n")); err != nil {
		return "", fmt.Errorf("guard process: %w", err)
	}
	line, err := r.lines.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("guard process: %w", err)
	}
	word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	if word != "ok" {
		return "", refusal(strings.TrimSpace(line))
	}
	return rest, nil
}

func (r *processGuard) socket() string { return filepath.Join(r.cfg.Dir, "guard.sock") }

// connect finds the child by its socket, or starts one.
func (r *processGuard) connect() error {
	path := r.socket()
	conn, err := net.Dial("unix", path)
	if err != nil {
		if err := r.spawn(path); err != nil {
			return fmt.Errorf("cannot start the guard process: %w", err)
		}
		if conn, err = net.Dial("unix", path); err != nil {
			return fmt.Errorf("cannot reach the guard process: %w", err)
		}
	}
	r.conn, r.lines = conn, bufio.NewReader(conn)
	return nil
}

// spawn starts the child. It creates the listening socket and passes it on, so that connecting works before the child runs.
func (r *processGuard) spawn(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return err
	}
	listener.SetUnlinkOnClose(false)
	defer listener.Close()
	if err := os.Chmod(path, 0o600); err != nil {
		return err
	}
	file, err := listener.File()
	if err != nil {
		return err
	}
	defer file.Close()
	// Alike gives the child the daemon's priority. Otherwise a real-time daemon could starve it on a single processor.
	_, err = process.Spawn(context.Background(), process.Command{
		Path: cmp.Or(r.cfg.Self, "/proc/self/exe"), Env: []string{childEnv}, Files: []*os.File{file}, Alike: true,
	})
	return err
}

// kill kills the child and removes its socket, so that it cannot wake up and remove addresses that its successor guards.
func (r *processGuard) kill() error {
	pid, err := listener(r.socket())
	if err != nil {
		return err
	}
	if pid != 0 {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
	}
	if err := os.Remove(r.socket()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// listener returns the PID of the child that listens at a path, or 0. An earlier daemon may have started it.
func listener(path string) (pid int, err error) {
	sockets, err := os.ReadFile("/proc/thread-self/net/unix")
	if err != nil {
		return 0, err
	}
	const flags, inode, name, listens = 3, 6, 7, "00010000" // proc(5); __SO_ACCEPTCON of linux/net.h
	for line := range strings.Lines(string(sockets)) {
		f := strings.Fields(line)
		if len(f) <= name || f[name] != path || f[flags] != listens {
			continue
		}
		socket := "socket:[" + f[inode] + "]"
		isChild := func(pid int) bool {
			return proc.SessionOf(pid) == pid && slices.Contains(proc.EarlySockets(pid), socket)
		}
		found := proc.Select(isChild) // try the cheap search first, because a renewal is waiting
		if len(found) == 0 {
			found = proc.SocketOwners([]string{socket})
		}
		if len(found) > 0 {
			return found[0].PID, nil
		}
	}
	return 0, nil
}
