package drain

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/nftables"

	"systole/agents/internal/nstest"
	"systole/agents/support/netquery"
)

const ms = time.Millisecond

var address = netip.MustParseAddr("192.0.2.10")

var unhurried = Drain{Addr: address, Urgent: func() bool { return false }, Log: slog.New(slog.DiscardHandler)}

func TestInUse(t *testing.T) {
	spoke := func(client, server time.Duration, in, out uint32) connection {
		return connection{phase: open, sinceReceived: client, sinceSent: server, segmentsIn: in, segmentsOut: out}
	}
	for _, c := range []struct {
		name string
		connection
		lasted time.Duration
		want   bool
	}{
		{"first request", spoke(2000*ms, 2000*ms, 1, 0), 0, true},
		{"later request", spoke(2000*ms, 4000*ms, 20, 90), 0, true},
		{"request in the jiffy of the last answer", spoke(900*ms, 900*ms, 21, 20), 0, true},
		{"TLS ticket after the request", spoke(900*ms, 896*ms, 3, 4), 0, true},
		{"long poll", spoke(time.Minute, time.Minute, 1, 0), 0, false},
		{"kept after a page", spoke(300*ms, 300*ms, 1, 1), 0, false},
		{"never used", spoke(300*ms, 300*ms, 0, 0), 0, false},
		{"just connected", spoke(0, 0, 0, 0), 0, true},
		{"download with a rate limit", spoke(time.Minute, 1000*ms, 1, 900), 2000 * ms, true},
		{"between two queries", spoke(8*ms, 8*ms, 50, 50), 100 * ms, true},
		{"asks without end", spoke(8*ms, 8*ms, 50, 50), 700 * ms, false},
		{"slow reader", connection{phase: flushing, unacknowledged: 9, sinceReceived: time.Minute, sinceSent: 2000 * ms}, 0, true},
		{"client is gone", connection{phase: open, unacknowledged: 9, retransmissions: 2}, 0, false},
		{"port scan", connection{phase: handshaking, retransmissions: 1}, 0, false},
	} {
		if got := c.inUse(c.lasted); got != c.want {
			t.Errorf("%s: in use = %v", c.name, got)
		}
	}
}

func TestOneResumedAnswerSparesTheOthers(t *testing.T) {
	begun := connection{phase: open, sinceReceived: 500 * ms, sinceSent: 500 * ms, segmentsIn: 1, segmentsOut: 1}
	other := begun
	other.id.Raw[0] = 1
	resumed, askedAgain := other, other
	resumed.segmentsOut++
	askedAgain.segmentsIn, askedAgain.segmentsOut = 2, 2
	for next, wantSpared := range map[connection]bool{other: false, resumed: true, askedAgain: false} {
		var j classifier
		if busy, _, idle := j.classify([]connection{begun, other}, 0); len(busy)+len(idle) > 0 {
			t.Fatalf("at first, %v are waited for and %v are reset", busy, idle)
		}
		if busy, _, _ := j.classify([]connection{begun, next}, 300*ms); slices.Contains(busy, begun) != wantSpared {
			t.Errorf("beside %+v, the busy ones are %+v", next, busy)
		}
	}
}

// oldKernel has an outgoing connection and a client, whose request is answered at some time.
type oldKernel struct {
	answered                   time.Time
	listErr, holdErr, resetErr error
	resets                     int
}

func (k *oldKernel) connections(_ netip.Addr, take func(connection) bool) error {
	if k.listErr != nil {
		return k.listErr
	}
	client := connection{phase: open, local: netip.AddrPortFrom(address, 80), sinceReceived: time.Second, sinceSent: time.Second}
	if time.Now().Before(k.answered) {
		client.unread = 1
	}
	if take(client) {
		take(connection{phase: open, local: netip.AddrPortFrom(address, 40000), unread: 1})
	}
	return nil
}

func (*oldKernel) has(netip.Addr) bool { return false }

func (*oldKernel) listening(netip.Addr) (map[uint16]bool, error) {
	return map[uint16]bool{80: true}, nil
}
func (k *oldKernel) hold(netip.Addr) (func(), error) { return func() {}, k.holdErr }
func (k *oldKernel) reset(batch []connection) error {
	if k.resetErr == nil {
		k.resets += len(batch)
	}
	return k.resetErr
}

func TestWaitsNoLongerThanItHelps(t *testing.T) {
	for name, c := range map[string]struct {
		oldKernel
		request, wantTook time.Duration
		wantResets        int
	}{
		"idle":        {oldKernel{}, 0, 0, 1},
		"no nftables": {oldKernel{holdErr: errors.ErrUnsupported}, time.Second, time.Second, 1},
		"no destroy":  {oldKernel{resetErr: errors.ErrUnsupported}, time.Second, time.Second, 0},
		"no tcp_diag": {oldKernel{listErr: errors.ErrUnsupported}, time.Second, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c.answered = began.Add(c.request)
			unhurried.finish(t.Context(), &c.oldKernel, new(move).turn(time.Minute, began))()
			if took := time.Since(began); took != c.wantTook || c.resets != c.wantResets {
				t.Errorf("%s: %d resets after %v", name, c.resets, took)
			}
		})
	}
}

func TestHoldEndsWithItsProcess(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wantTables := func(n int) {
		if tables, err := new(nftables.Conn).ListTables(); err != nil || len(tables) != n {
			t.Fatalf("%d tables, want %d: %v", len(tables), n, err)
		}
	}
	if os.Getenv("HOLDER") != "" {
		release, err := new(linux).hold(address)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		wantTables(1)
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	holder := exec.Command("/proc/self/exe", os.Args[1:]...)
	holder.Env = append(os.Environ(), "HOLDER=1")
	if out, _ := holder.CombinedOutput(); holder.ProcessState.Exited() {
		t.Fatalf("the holder was not killed: %s", out)
	}
	wantTables(0)
}

// crowd is a kernel that takes its time with many connections. The last ones wait for an answer that never comes.
type crowd struct {
	oldKernel
	idle, waiting int
	waitingReset  int
	reached       map[socketID]bool
	gone          atomic.Bool
}

func (k *crowd) connections(_ netip.Addr, take func(connection) bool) error {
	for i := range k.idle + k.waiting {
		c := connection{phase: open, local: netip.AddrPortFrom(address, 80)}
		c.sinceReceived, c.sinceSent = 2*time.Second, 2*time.Second
		binary.BigEndian.PutUint32(c.id.Raw[:], uint32(i))
		if i >= k.idle {
			c.id.Family, c.unread = 1, 1
		}
		if !k.reached[c.id] && !take(c) {
			break
		}
	}
	return nil
}

func (k *crowd) has(netip.Addr) bool { return !k.gone.Load() }

func (k *crowd) reset(batch []connection) error {
	time.Sleep(time.Duration(len(batch)) * 10 * time.Millisecond / netquery.ResetBatch)
	for _, c := range batch {
		k.reached[c.id] = true
		k.waitingReset += int(c.id.Family)
	}
	return nil
}

func TestTheLimitIncludesTheResets(t *testing.T) {
	const limit = 200 * ms
	for name, c := range map[string]struct {
		idle, waiting   int
		limit, wantTook time.Duration
		comesBack       bool
	}{
		"idle":       {idle: 20000, limit: time.Minute, wantTook: idleResetTimeout},
		"waiting":    {idle: 20000, waiting: 100, limit: limit, wantTook: limit + minStepTime},
		"comes back": {idle: 20000, limit: limit, wantTook: limit, comesBack: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := &crowd{idle: c.idle, waiting: c.waiting, reached: map[socketID]bool{}}
			began := time.Now()
			release := unhurried.finish(t.Context(), k, new(move).turn(c.limit, began))
			if took := time.Since(began); took > c.wantTook+3*minPollInterval || k.waitingReset != c.waiting {
				t.Errorf("%s: %d waiting clients are reset after %v", name, k.waitingReset, took)
			}
			k.gone.Store(!c.comesBack)
			release()
			time.Sleep(time.Minute)
			synctest.Wait()
			if all := len(k.reached) == c.idle+c.waiting; all == c.comesBack {
				t.Errorf("%s: %d connections are closed in the end", name, len(k.reached))
			}
		})
	}
}
