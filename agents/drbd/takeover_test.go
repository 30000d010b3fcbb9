package drbd

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"systole/resources"
)

// peerPort returns an address on loopback that refuses connections, or one that ignores them because its queue is full.
func peerPort(t *testing.T, silent bool) string {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(err)
	t.Cleanup(func() { syscall.Close(fd) })
	must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(fd)
	must(err)
	address := fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
	if silent {
		must(syscall.Listen(fd, 0))
		conn, err := net.Dial("tcp", address)
		must(err)
		t.Cleanup(func() { conn.Close() })
	}
	return address
}

func TestOnlyADeadPrimaryIsDropped(t *testing.T) {
	const shownBy8 = "_remote_host {\naddress\t\tipv4 %s;\n}\n"
	const shownBy9 = "path {\n_remote_host ipv4 %s;\n}\n"
	for name, c := range map[string]struct {
		shown, peer, active string
		silent, dropped     bool
	}{
		"DRBD 8":      {shownBy8, primary, "a", true, true},
		"DRBD 9":      {shownBy9, primary, "a", true, true},
		"no proof":    {shownBy8, primary, "a b", true, false},
		"wrong proof": {shownBy8, primary, "a", false, false},
		"no address":  {"# %s", primary, "a", true, false},
		"switchover":  {shownBy8, secondary, "a", true, false},
	} {
		f := newFake(t, with("Connected role:Secondary", "Connected role:"+c.peer))
		f.agent.cfg.Active = func(context.Context, resources.Op) ([]string, error) { return strings.Fields(c.active), nil }
		f.write("shown", fmt.Sprintf(c.shown, peerPort(t, c.silent)))
		f.does("promote", resources.OK)
		if strings.Contains(f.calls(), "disconnect --force r0\ndrbdadm connect r0\ndrbdsetup primary") != c.dropped {
			t.Errorf("%s: want dropped=%v, got\n%s", name, c.dropped, f.calls())
		}
	}
}
