package gate

import (
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/mounts"
	"systole/agents/internal/nstest"
	"systole/integration/waittest"
	"systole/resources"
)

// The agent reads /proc/self/net, so the first thread must never enter the far namespace.
func init() { runtime.LockOSThread() }

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_CHILD") == ChildName {
		os.Exit(Child())
	}
	os.Exit(m.Run())
}

// machine has a gate before its port 80. Its database and its clients are at the far end of a wire.
type machine struct {
	*testing.T
	wire     *nstest.Wire
	agent    Agent
	web      net.Listener
	accepted atomic.Int32 // by the database
}

var gateOp = resources.Op{
	Resource: "gate", Interval: time.Second, Params: map[string]string{"ports": "80 443", "servers": "192.0.2.2:3307"},
}

func newMachine(t *testing.T) *machine {
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs nft")
	}
	m := &machine{T: t, wire: nstest.NewWire(t), agent: Agent{t.TempDir()}}
	nstest.IP(t, "link set lo up")
	m.wire.Do(t, func() { m.listen(":3307", func(net.Conn) { m.accepted.Add(1) }) })
	m.startWeb()
	m.expect(resources.ActionStart, resources.OK)
	t.Cleanup(func() {
		if pid := kind.Of(m.agent.Dir, gateOp).PID(); pid != 0 {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return m
}

func (m *machine) listen(address string, serve func(net.Conn)) net.Listener {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	l, err := config.Listen(m.Context(), "tcp", address)
	if err != nil {
		m.Error(err)
		return nil
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l
}

func (m *machine) startWeb() { m.web = m.listen(":80", func(c net.Conn) { io.Copy(c, c) }) }

func (m *machine) expect(action resources.Action, want resources.Code) resources.Result {
	m.Helper()
	op := gateOp
	op.Action = action
	got := m.agent.Execute(m.Context(), op)
	if got.Code != want {
		m.Fatalf("%s: %+v", action, got)
	}
	return got
}

func (m *machine) nft(commands string) {
	if out, err := exec.Command("nft", commands).CombinedOutput(); err != nil {
		m.Fatalf("%v: %s", err, out)
	}
}

// cut loses the database's answers.
func (m *machine) cut() {
	m.nft("add table inet cut; add chain inet cut in { type filter hook input priority 0; }; " +
		"add rule inet cut in tcp sport 3307 drop")
}

func (m *machine) repair() { m.nft("delete table inet cut") }

func dial(address string) net.Conn {
	conn, _ := net.DialTimeout("tcp", address, 500*time.Millisecond)
	return conn
}

// visit returns nil if a client gets no connection.
func (m *machine) visit(address string) (conn net.Conn) {
	m.wire.Do(m.T, func() { conn = dial(address) })
	return conn
}

func (m *machine) await(isOpen bool, within time.Duration) {
	m.Helper()
	matches := func() bool { return m.agent.AnyClosed() != isOpen && (m.visit("192.0.2.1:80") != nil) == isOpen }
	if !waittest.Within(within, 50*time.Millisecond, matches) {
		m.Fatalf("after %v, open is not %v", within, isOpen)
	}
}

func TestCutOffMachineTakesNoNewClients(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	m := newMachine(t)
	tests := time.Tick(testEvery)
	for range maxFailures + 1 {
		<-tests
		m.expect(resources.ActionMonitor, resources.OK)
	}
	if n := m.accepted.Load(); n >= maxFailures { // a starved process may complete one
		t.Errorf("the database has seen %d of the tests", n)
	}
	early := m.visit("192.0.2.1:80")
	noticed := make(chan bool)
	go func() { noticed <- m.agent.Watch(t.Context(), gateOp) }()

	m.cut()
	m.await(false, 5*time.Second)
	<-noticed
	got := m.expect(resources.ActionMonitor, resources.Degraded)
	if got.Impact != resources.ImpactCutOff || !strings.Contains(got.Reason, "192.0.2.2:3307") || !m.agent.AnyClosed() {
		t.Errorf("the warning: %+v", got)
	}
	if m.visit("[2001:db8::1]:80") != nil || dial("192.0.2.1:80") != nil {
		t.Error("IPv6, or a director on this machine, still gets a connection")
	}
	if dial("127.0.0.1:80") == nil || dial("[::1]:80") == nil {
		t.Error("a monitor gets no connection")
	}
	early.SetDeadline(time.Now().Add(5 * time.Second))
	early.Write([]byte("x"))
	if _, err := early.Read(make([]byte, 1)); err != nil {
		t.Errorf("the open connection: %v", err)
	}

	m.web.Close()
	isFree := func() bool { // the gate may have a copy of the socket
		l, err := net.Listen("tcp", ":80")
		return err == nil && l.Close() == nil
	}
	if !waittest.Within(3*time.Second, 10*time.Millisecond, isFree) {
		t.Fatal("the gate keeps the web server's port")
	}
	m.startWeb()
	m.await(false, 3*time.Second)

	m.repair()
	m.await(true, 3*time.Second)
	m.expect(resources.ActionStop, resources.OK)
	m.expect(resources.ActionMonitor, resources.NotRunning)
}

func TestGateIsNeverLeftClosed(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	m := newMachine(t)
	m.cut()
	m.await(false, 5*time.Second)
	p := kind.Of(m.agent.Dir, gateOp)
	syscall.Kill(p.PID(), syscall.SIGKILL)
	p.Wait(t.Context())
	m.expect(resources.ActionMonitor, resources.ErrGeneric)
	m.expect(resources.ActionStop, resources.OK)
	m.await(true, 0)

	m.expect(resources.ActionStart, resources.OK)
	m.await(false, 5*time.Second)
	syscall.Kill(p.PID(), syscall.SIGTERM)
	p.Wait(t.Context())
	m.await(true, 0)
	m.expect(resources.ActionMonitor, resources.NotRunning)
}

func TestOnlyFailuresInARowClose(t *testing.T) {
	server := netip.MustParseAddrPort("192.0.2.2:2049")
	var ps serverStates
	var got []bool
	for _, failures := range []int{1, 1, 0, 1, 1, 1, 1, 0} {
		ps = ps.accumulate(serverStates{{server, failures}})
		got = append(got, ps.closeReason() != "")
	}
	if want := []bool{5: true, 6: true, 7: false}; !slices.Equal(got, want) {
		t.Errorf("closed: %v", got)
	}
}

func TestServerOfTheMountIsNeeded(t *testing.T) {
	defer func() { readMounts = mounts.Read }()
	readMounts = func() (mounts.Table, error) {
		share := mounts.Mount{ID: 2, Parent: 1, Point: "/srv/site", Type: "nfs4", Super: []string{"addr=fd00::1"}}
		return mounts.Table{{ID: 1, Point: "/", Type: "ext4"}, share}, nil
	}
	for dir, want := range map[string][]netip.AddrPort{
		"/srv/site": {netip.MustParseAddrPort("[fd00::1]:2049")}, "/": nil, "/srv/other": nil,
	} {
		if got := (config{Mount: dir}).requiredServers(); !slices.Equal(got, want) {
			t.Errorf("%s needs %v", dir, got)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("80 443", "192.0.2.1:3307 [::1]:1", "/srv/site")
	f.Add("0", "", "srv")
	f.Fuzz(func(t *testing.T, ports, servers, mount string) {
		c, err := read(map[string]string{"ports": ports, "servers": servers, "mount": mount})
		testsNothing := c.Servers == nil && c.Mount == ""
		if err == nil && (c.Ports == nil || slices.Contains(c.Ports, 0) || testsNothing) {
			t.Errorf("accepted %+v", c)
		}
	})
}
