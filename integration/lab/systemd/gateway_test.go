package systemd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
)

// translate picks random ports, so that a machine that has not been told of a connection cannot continue it.
const translate = `sysctl -w net.ipv4.ip_forward=1
nft -f - <<'END'
table ip gateway {
	chain out { type nat hook postrouting priority srcnat; ip saddr 10.77.0.0/24 oif eth1 snat to 203.0.113.10 random; }
}
END`

func TestGateway(t *testing.T) {
	p := newRoutedPair(t, "A NAT gateway with conntrackd")
	run(t, router{}, `ip netns add wan; ip -n wan link add switch up type bridge
		ip -n wan address add 203.0.113.1/24 dev switch; ip route add 203.0.113.0/24 via 10.77.0.10`)
	t.Cleanup(func() { must(t, netns.DeleteNamed("wan")) })
	for i, m := range p.machines {
		run(t, router{}, fmt.Sprintf("ip link add eth1 netns %d type veth peer name to-%s netns wan\n"+
			"ip -n wan link set to-%[2]s master switch up", m.node.PID(), m.name))
		run(t, m, fmt.Sprintf("ip address add 203.0.113.%d/24 dev eth1; ip link set eth1 up\n%s", 11+i, translate))
	}
	const conf = "/etc/conntrackd/conntrackd.conf"
	swapped := strings.NewReplacer("10.77.0.11", "10.77.0.12", "10.77.0.12", "10.77.0.11").Replace(p.blocks[0])
	must(t, errors.Join(p.a.write(conf, p.blocks[0]), p.b.write(conf, swapped)))
	must(t, p.a.write("/root/gateway.crm", p.blocks[1]))
	p.typeCommands(t, "")
	until(t, p.a, "crm health --check")
	first := p.a
	if _, err := try(t, p.b, "ip address | grep -c "+routedAddress); err == nil {
		first = p.b
	}
	second := p.other(first)

	listener := listenOnWAN(t)
	defer listener.Close()
	client, err := net.DialTimeout("tcp", listener.Addr().String(), waitTimeout)
	must(t, err)
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	defer server.Close()
	if from := server.RemoteAddr().String(); !strings.HasPrefix(from, routedAddress+":") {
		t.Fatalf("the server sees the client as %s", from)
	}
	go func() { _, _ = io.Copy(server, server) }() // the client notices its end

	echoes := bufio.NewReader(client)
	survives := func(what string, change func()) {
		t.Helper()
		stop, longest := make(chan struct{}), time.Duration(0)
		ended := make(chan error, 1)
		go func() { ended <- converse(client, echoes, stop, &longest) }()
		change()
		close(stop)
		if err := <-ended; err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		t.Logf("%s: the connection stood still for %.1f s", what, longest.Seconds())
	}
	copied := "conntrackd -e | grep -c 'ESTABLISHED.*dst=203.0.113.1 '"
	until(t, second, copied)
	survives("a move", func() { moveResource(t, "gateway", second) })
	until(t, first, copied)
	survives("a power cut", second.switchOff)
}

// converse sends lines and awaits their echoes. The last is sent after stop is closed.
func converse(to net.Conn, echoes *bufio.Reader, stop <-chan struct{}, longest *time.Duration) error {
	for n, last := 0, false; !last; n++ {
		select {
		case <-stop:
			last = true
		case <-time.After(20 * time.Millisecond):
		}
		sent, line := time.Now(), fmt.Sprintln(n)
		_ = to.SetDeadline(sent.Add(30 * time.Second)) // the write fails too if this does
		if _, err := io.WriteString(to, line); err != nil {
			return err
		}
		if echo, err := echoes.ReadString('\n'); err != nil || echo != line {
			return errors.Join(fmt.Errorf("the echo of %q is %q", line, echo), err)
		}
		*longest = max(*longest, time.Since(sent))
	}
	return nil
}

// listenOnWAN gives its thread back, because a node dies with the thread that has booted it.
func listenOnWAN(t *testing.T) net.Listener {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := netns.Get()
	must(t, err)
	defer home.Close()
	wan, err := netns.GetFromName("wan")
	must(t, err)
	defer wan.Close()
	must(t, netns.Set(wan))
	listener, err := net.Listen("tcp", "203.0.113.1:0")
	must(t, errors.Join(err, netns.Set(home)))
	return listener
}
