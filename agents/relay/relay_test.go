package relay

import (
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"systole/resources"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_CHILD") == ChildName {
		os.Exit(Child())
	}
	os.Exit(m.Run())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// echo also gets the empty connections with which an agent tests whether a socket is stale.
func echo(server net.Listener) {
	for {
		conn, err := server.Accept()
		if err != nil {
			return
		}
		io.Copy(conn, conn)
		conn.Close()
	}
}

func TestClientWaitsForItsServer(t *testing.T) {
	server := must(net.Listen("tcp", "127.0.0.1:0"))
	server.Close()
	a := Agent{t.TempDir()}
	socket := endpoint(a.Dir + "/db")
	op := resources.Op{Resource: "db", Params: map[string]string{"listen": string(socket), "to": server.Addr().String()}}
	expect := func(op resources.Op, action resources.Action, want resources.Code) {
		t.Helper()
		op.Action = action
		if got := a.Execute(t.Context(), op); got.Code != want {
			t.Fatalf("%s of %s: %+v", action, op.Resource, got)
		}
	}
	expect(op, resources.ActionStart, resources.OK)
	defer expect(op, resources.ActionStop, resources.OK)
	if status := must(os.ReadFile("/proc/" + strconv.Itoa(kind.Of(a.Dir, op).PID()) + "/status")); strings.Contains(string(status), "Uid:\t0") {
		t.Error("the relay runs as root")
	}
	second := resources.Op{Resource: "rival", Params: op.Params}
	expect(second, resources.ActionStart, resources.ErrGeneric)
	expect(second, resources.ActionStop, resources.OK)

	client := must(socket.dial(0)).(*net.UnixConn)
	defer client.Close()
	client.Write([]byte("hello"))
	client.CloseWrite()
	expect(op, resources.ActionMonitor, resources.OK)
	server = must(net.Listen("tcp", server.Addr().String()))
	defer server.Close()
	go echo(server)
	client.SetDeadline(time.Now().Add(time.Minute))
	if got := string(must(io.ReadAll(client))); got != "hello" {
		t.Errorf("the echo is %q", got)
	}

	os.Remove(string(socket))
	expect(op, resources.ActionMonitor, resources.ErrGeneric)
	expect(op, resources.ActionStop, resources.OK)
	expect(op, resources.ActionMonitor, resources.NotRunning)
}

func TestStopRemovesTheDirectoriesThatRelaysHaveMade(t *testing.T) {
	a := Agent{t.TempDir()}
	do := func(action resources.Action, name, listen string) {
		t.Helper()
		params := map[string]string{"listen": a.Dir + listen, "to": "/none"}
		op := resources.Op{Resource: name, Action: action, Params: params}
		if got := a.Execute(t.Context(), op); got.Code != resources.OK {
			t.Errorf("%s of %s: %+v", action, name, got)
		}
	}
	expect := func(path string, want bool) {
		t.Helper()
		if _, err := os.Stat(a.Dir + path); (err == nil) != want {
			t.Errorf("%s: %v, want that it exists: %v", path, err, want)
		}
	}
	os.Mkdir(a.Dir+"/r", 0o755)
	do(resources.ActionStart, "one", "/r/a/b/1")
	do(resources.ActionStart, "two", "/r/a/2")
	do(resources.ActionStop, "one", "/r/a/b/1")
	expect("/r/a/b", false)
	expect("/r/a/2", true)
	do(resources.ActionStop, "two", "/r/a/2")
	expect("/r/a", false)
	expect("/r", true)
}

func TestOnlyListedClientsAreAdmitted(t *testing.T) {
	c := must(read(map[string]string{"listen": "/a", "to": "/b", "allow": "192.0.2.1 2001:db8::1"}))
	for from, want := range map[string]bool{"192.0.2.1:1": true, "[::ffff:192.0.2.1]:1": true, "[2001:db8::1]:1": true, "127.0.0.1:1": true, "192.0.2.2:1": false} {
		if c.admits(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(from))) != want {
			t.Errorf("%s: want %v", from, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("/run/a [::1]:3306", "192.0.2.1:1 /run/b", "192.0.2.2")
	f.Add("/run/a /run/b", "/run/c", "")
	f.Fuzz(func(t *testing.T, listen, to, allow string) {
		c, err := read(map[string]string{"listen": listen, "to": to, "allow": allow})
		if err == nil && (len(c.Listen) != len(c.To) || c.To == nil) {
			t.Errorf("accepted %+v", c)
		}
	})
}
