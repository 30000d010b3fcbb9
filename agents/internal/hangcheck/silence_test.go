package hangcheck

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/ocferr"
	"systole/integration/waittest"
	"systole/resources"
)

// oneAtATime is a server that takes one connection, and then runs the code in its argument.
const oneAtATime = `
import fcntl, os, signal, socket, sys, threading, time
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
client, _ = server.accept()
client.recv(1)
print(flush=True)
exec(sys.argv[1])
`

func occupy(t *testing.T, code string) (address string, pid int) {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	cmd := exec.CommandContext(t.Context(), "python3", "-S", "-c", oneAtATime, code)
	cmd.Stderr = os.Stderr
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	lines := bufio.NewScanner(out)
	lines.Scan()
	address = "127.0.0.1:" + lines.Text()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprint(conn, "?")
	lines.Scan()
	return address, cmd.Process.Pid
}

func just(pids ...int) func() []int { return func() []int { return slices.Clone(pids) } }

func TestRealProcesses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	backend, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { backend.Close() })
	for name, c := range map[string]struct {
		code, says string
		hung       bool
	}{
		"SIGSTOP":    {"os.kill(os.getpid(), signal.SIGSTOP)", "suspended", true},
		"deadlock":   {"l = threading.Lock(); l.acquire(); l.acquire()", "no progress", true},
		"file locks": {fmt.Sprintf("for f in [open(%q, 'w') for _ in 'ab']: fcntl.flock(f, fcntl.LOCK_EX)", path+".lock"), "no progress", true},
		"download":   {"while True: client.send(bytes(1000)); time.sleep(0.1)", "serving other clients; new connections queue behind the 1 ", false},
		"keep-alive": {"client.send(b'!'); client.recv(1)", "keep their connections open", false},
		"backend":    {fmt.Sprintf("b = socket.socket(socket.AF_UNIX); b.connect(%q); b.recv(1)", path), "waiting for another server", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, pid := occupy(t, c.code)
			s := Server{Dir: t.TempDir(), Op: resources.Op{Resource: "web"}, Processes: just(pid)}
			err := s.Ping(t.Context(), 2*time.Second, func(ctx context.Context) error { return Probe(ctx, "tcp", address) })
			busy := ocferr.Busy(err) == resources.BusySlow
			if errors.Is(err, ErrHung) != c.hung || s.Hung() != c.hung || busy == c.hung || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%v; want hung=%v and %q", err, c.hung, c.says)
			}
			if err := s.Ping(t.Context(), time.Minute, func(context.Context) error { return nil }); err != nil || s.Hung() {
				t.Errorf("after an answer: %v, hung=%v", err, s.Hung())
			}
		})
	}
}

func TestCancelledRoundCondemnsNobody(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s := Server{Dir: t.TempDir()}
	err := s.Ping(ctx, time.Minute, func(asking context.Context) error {
		cancel()
		<-asking.Done()
		return nil
	})
	if !errors.Is(err, context.Canceled) || s.Hung() {
		t.Errorf("%v, hung=%v", err, s.Hung())
	}
}

func TestUnixConnections(t *testing.T) {
	for _, name := range []string{"a", "ab", "abc", "abcd"} { // the kernel pads names to four bytes
		path := filepath.Join(t.TempDir(), name)
		listener, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		datagrams, err := net.ListenPacket("unixgram", path+".log") // it must not end the list
		if err != nil {
			t.Fatal(err)
		}
		defer datagrams.Close()
		for _, open := range []func() (net.Conn, error){func() (net.Conn, error) { return net.Dial("unix", path) }, listener.Accept} {
			conn, err := open()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
		}
		self := (&sampler{Server: Server{Processes: just(os.Getpid())}}).sample().processes[0]
		accepted := slices.ContainsFunc(self.clients, func(s socket) bool { return s.local == path })
		dialled := slices.ContainsFunc(self.backends, func(s socket) bool { return s.remote == path })
		if !accepted || !dialled {
			t.Errorf("%s is missing from the clients %+v or the backends %+v", path, self.clients, self.backends)
		}
	}
}

func TestEndlessLoopIsHung(t *testing.T) {
	address, pid := occupy(t, "while True: pass")
	s := Server{Dir: t.TempDir(), Processes: just(pid)}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var err error
	for round := 2 * time.Second; round < time.Minute && !s.Hung(); round *= 2 { // on a loaded host, the loop is short of processor time at first
		err = s.Ping(ctx, round, func(ctx context.Context) error { return Probe(ctx, "tcp", address) })
	}
	if !errors.Is(err, ErrHung) || !strings.Contains(err.Error(), "without serving anyone") {
		t.Errorf("got %v", err)
	}
}

func TestSocketsAreReadOnlyWhileTheyMayChange(t *testing.T) {
	settles := func(what string, holds func() bool) {
		t.Helper()
		if !waittest.Within(20*time.Second, 10*time.Millisecond, holds) {
			t.Fatal(what)
		}
	}
	isRead := func(s *sampler) bool {
		s.last.held = nil
		s.sample()
		return s.last.held != nil
	}
	samplerOf := func(code string) *sampler {
		_, pid := occupy(t, code)
		return &sampler{Server: Server{Processes: just(pid)}}
	}
	costly := func(s *sampler) *sampler {
		s.last.cost = time.Second
		return s
	}

	frozen := samplerOf("os.kill(os.getpid(), signal.SIGSTOP)")
	settles("the sockets of a frozen server are read", func() bool { return !isRead(frozen) })

	deadlocked := samplerOf("l = threading.Lock(); l.acquire(); l.acquire()")
	settles("a costly reading is repeated although the server has not run", func() bool {
		deadlocked.refreshNext()
		return !isRead(costly(deadlocked))
	})

	working := samplerOf("while True: time.sleep(0.01)")
	working.last.due = time.Now().Add(time.Hour)
	if isRead(costly(working)) {
		t.Error("a costly reading is repeated without a rest")
	}
	working.refreshNext()
	settles("the last sample of a round has old sockets", func() bool { return isRead(costly(working)) })
}

func TestOnlyAServerThatDoesNothingIsInert(t *testing.T) {
	for code, want := range map[string]bool{
		"os.kill(os.getpid(), signal.SIGSTOP)":                  true,
		"time.sleep(60)":                                        false,
		"while True: pass":                                      false,
		"while True: client.send(bytes(1000)); time.sleep(0.1)": false,
	} {
		t.Run(code, func(t *testing.T) {
			address, _ := occupy(t, code)
			waiting, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer waiting.Close()
			if got := IsInert(t.Context(), address); got != want {
				t.Errorf("got %v", got)
			}
		})
	}
}
