package guard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	vnetlink "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
)

const year = 365 * 24 * time.Hour

// bench is a guard with an IPv4 and an IPv6 address and without a lease. The test does the work of Run.
type bench struct {
	*Guard
	t     *testing.T
	wire  *nstest.Wire
	nft   *nft
	addrs []Address
	log   bytes.Buffer
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, wire: nstest.NewWire(t), nft: mustOpen(t)}
	b.Guard = newGuard(Config{Log: slog.New(slog.NewTextHandler(&b.log, nil))}, b.nft)
	b.addrs = []Address{{b.wire.Near, netipMust(vip4)}, {b.wire.Near, netipMust(vip6)}}
	must(t, b.nft.protect(b.addrs[0]), b.nft.protect(b.addrs[1]))
	b.give(0)
	return b
}

func (b *bench) give(remaining time.Duration) {
	b.capKernelEnd(0)
	b.Renew(remaining)
	if len(b.due) > 0 {
		<-b.due
		b.renew()
	}
}

// left is how long an address may still answer.
func (b *bench) left(a Address) time.Duration {
	live := laneOf(a).live()
	e, err := b.nft.raw.element(set{live.Table.Name, live.Name}, a.Addr)
	must(b.t, err)
	return e.expires
}

// expect gives each lease in turn, and checks what the kernel has.
func (b *bench) expect(leases ...time.Duration) {
	b.t.Helper()
	for _, remaining := range leases {
		b.give(remaining)
		for _, a := range b.addrs {
			if left := b.left(a); left > remaining || left < remaining*3/4 {
				b.t.Errorf("%v has %v of a lease of %v", a.Addr, left, remaining)
			}
		}
	}
}

// expectFrames is expect without any transaction.
func (b *bench) expectFrames(leases ...time.Duration) {
	b.t.Helper()
	before := generation(b.t)
	b.expect(leases...)
	if moved := generation(b.t) - before; moved != 0 {
		b.t.Errorf("renewals made %d transactions; log: %s", moved, &b.log)
	}
}

func generation(t *testing.T) uint32 {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	must(t, err)
	defer conn.Close()
	answers, err := conn.Execute(message(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETGEN, 0, 0, 0, nil))
	must(t, err)
	return binary.BigEndian.Uint32(answers[0].Data[8:])
}

func TestRenewalIsNoTransaction(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	for i := range 2*framesPerTicket + 1 {
		a := Address{b.wire.Near, netip.AddrFrom4([4]byte{198, 18, 0, byte(i)})}
		must(t, b.nft.protect(a))
		b.addrs = append(b.addrs, a)
	}
	b.expectFrames(time.Minute, year, 20*time.Second, 0, time.Minute, 0)
	runNft(t, `table inet strict { chain out { type filter hook output priority -500; policy drop; meta mark set 7; }; }
		table netdev strict { chain out { type filter hook egress device lo priority -500; policy drop; }; }`)
	b.expectFrames(time.Minute, 0, year)
	must(t, b.nft.release(b.addrs[0]))
	b.give(time.Minute)
	if left := b.left(b.addrs[0]); left != 0 {
		t.Errorf("a released address got a lease of %v", left)
	}
}

// Run stands for one that waits for the commit lock.
func TestRenewalDoesNotWaitForRun(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	go b.Run(t.Context())
	must(t, b.submit(context.Background(), func() error {
		b.give(0) // if Run has adopted the addresses again
		b.Renew(time.Minute)
		if b.left(b.addrs[0]) == 0 {
			return errors.New("no lease while Run is busy")
		}
		return nil
	}))
}

func TestDelayedRenewalHasNoEffect(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	pauses := 0
	_, err := b.nft.frames.renew(func() time.Duration {
		pauses++
		<-time.After(3 * b.nft.frames.jiffy)
		return time.Minute
	})
	if !errors.Is(err, errNoEffect) || pauses == 0 {
		t.Errorf("after %d pauses: %v", pauses, err)
	}
	for _, a := range b.addrs {
		if left := b.left(a); left != 0 {
			t.Errorf("%v got %v from a delayed renewal", a.Addr, left)
		}
	}
}

// Each sender but the first lacks one thing that the daemon has.
func TestOnlyTheDaemonRenews(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	b := newBench(t)
	runNft(t, `table netdev mirror { chain in { type filter hook ingress device near0 priority -10; fwd to "lo"; }; }`)
	far := b.wire.FarSocket(t)
	own, foreign := packetSocketOf(t, 0), packetSocketOf(t, 65534)
	header := func(f family) []byte { return binary.BigEndian.AppendUint16(bytes.Repeat([]byte{2}, 12), f.ethertype) }
	send := func(fd int, f family, frame []byte) {
		to := &unix.SockaddrLinklayer{Ifindex: loopbackIndex, Protocol: binary.NativeEndian.Uint16(header(f)[12:])}
		_ = unix.Sendto(fd, append(header(f), frame...), 0, to) // a frame that is dropped causes an error
	}
	for _, c := range []struct {
		who    string
		renews bool
		send   func(f family, frame []byte)
	}{
		{"the daemon", true, func(f family, frame []byte) { send(own, f, frame) }},
		{"another user", false, func(f family, frame []byte) { send(foreign, f, frame) }},
		{"the network", false, func(f family, frame []byte) { must(t, far.Send(append(header(f), frame...))) }},
		{"a wrong secret", false, func(f family, frame []byte) { frame[frameSecret+7]++; send(own, f, frame) }},
		{"an IP packet", false, func(f family, frame []byte) { frame[frameVersion] = 0x45; send(own, f, frame) }},
	} {
		for _, a := range b.addrs {
			l := laneOf(a)
			step, _ := stepWithin(time.Minute)
			for range 20 {
				b.nft.frames.ticket++
				for _, o := range []opcode{opTicket, opRenew} {
					frame := request{o, b.nft.frames.ticket, a.Addr, step}.frame(l.family, b.nft.frames.lanes[l].key)
					c.send(l.family, frame[:])
				}
			}
			if renewed := b.left(a) > 0; renewed != c.renews {
				t.Errorf("%s renewed %v: %t", c.who, a.Addr, renewed)
			}
		}
		b.expectFrames(0)
	}
}

func packetSocketOf(t *testing.T, uid int) int {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	must(t, unix.Setfsuid(uid))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, 0)
	must(t, unix.Setfsuid(0), err)
	t.Cleanup(func() { unix.Close(fd) })
	return fd
}

func TestTransactionsWhereFramesFail(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	lo := &vnetlink.Device{LinkAttrs: vnetlink.LinkAttrs{Index: loopbackIndex}}
	const first = `table netdev first {
		chain out { type filter hook egress device lo priority -2147483648; policy drop; }; }`
	for _, c := range []struct{ spoil, repair func() }{
		{func() { must(t, vnetlink.LinkSetDown(lo)) }, func() { must(t, vnetlink.LinkSetUp(lo)) }},
		{func() { runNft(t, first) }, func() { runNft(t, "delete table netdev first") }},
	} {
		b.log.Reset()
		b.expectFrames(year)
		c.spoil()
		b.expect(20*time.Second, time.Minute, 0, time.Minute)
		if warnings := strings.Count(b.log.String(), "renewed by firewall transactions"); warnings != 1 {
			t.Errorf("%d warnings: %s", warnings, &b.log)
		}
		c.repair()
		b.expectFrames(20 * time.Second)
		b.renew()
	}
}

func TestFramesAfterAFirewallReload(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	must(t, b.nft.renew(20*time.Second)) // as an earlier release does
	b.expectFrames(time.Minute)
	saved := runNft(t, "list ruleset")
	name := table(b.wire.Near).Name
	for _, script := range []string{
		"flush ruleset", saved, "flush ruleset\n" + saved, "flush table netdev " + name,
		"flush chain netdev " + name + " lease6",
		"add table netdev " + name + " { flags dormant; }",
	} {
		runNft(t, script)
		must(t, b.nft.protect(b.addrs[0]), b.nft.protect(b.addrs[1]))
		b.repair()
		b.expect(20 * time.Second)
		b.expectFrames(0, time.Minute)
		if b.repair() || b.nft.hasDynamicSets(table(b.wire.Near)) {
			t.Errorf("%.30q: the table stays wrong", script)
		}
	}
	if strings.Contains(b.log.String(), "transactions") {
		t.Error(b.log.String())
	}
}

func TestEscapedSecretIsReplaced(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	lane := b.nft.frames.lanes[laneOf(b.addrs[0])]
	seen := lane.key
	runNft(t, "flush chain netdev "+table(b.wire.Near).Name+" renew4")
	b.expect(time.Minute)
	if lane.key == seen {
		t.Error("a secret that has passed lo is still in use")
	}
}

func TestRoundedLeaseIsToppedUp(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	b := newBench(t)
	step, _ := stepWithin(600 * time.Millisecond)
	remaining := timeouts[step+1] - time.Millisecond
	repeatedly(t, func() error {
		end := boottime() + remaining
		b.give(remaining)
		<-time.After(remaining - 100*time.Millisecond)
		if short := end - boottime() - b.left(b.addrs[0]); short > 30*time.Millisecond || short < -b.Bound() {
			return fmt.Errorf("the kernel's lease ends %v before ours", short)
		}
		return nil
	})
}

func TestTimeoutsAreRoundedDownALittle(t *testing.T) {
	if _, ok := stepWithin(minLive - 1); ok || len(timeouts) > 256 || !slices.IsSorted(timeouts) {
		t.Errorf("timeouts: %v", timeouts)
	}
	for remaining := minLive; remaining <= longestStepped; remaining += time.Millisecond {
		step, _ := stepWithin(remaining)
		if lost := remaining - timeouts[step]; lost < 0 || lost > max(finestStep, remaining/9) {
			t.Fatalf("%v is rounded to %v", remaining, timeouts[step])
		}
	}
}

func FuzzParseElement(f *testing.F) {
	header := append(binary.NativeEndian.AppendUint16(make([]byte, 4), elementAnswer), make([]byte, 14)...)
	f.Add(header)
	f.Add(append(header, 20, 0, 3, 0, 16, 0, 1, 0, 12, 0, 5, 0, 0, 0, 0, 0, 0, 0, 1, 0))
	f.Fuzz(func(t *testing.T, answer []byte) {
		if e, err := parseElement(answer); err == nil && e.present && len(answer) <= len(header) {
			t.Error("an answer without attributes was taken for an element")
		}
	})
}
