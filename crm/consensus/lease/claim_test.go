package lease

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// This checks claim 2 of DESIGN.md with random runs: two DCs, one after the other, and a node. Each has a
// clock with a rate of its own and a detect-within of its own. Beats, grants and hellos are lost, delayed and reordered.
// The node changes its policy, restarts, also with another detect-within, and asks for restart grants. Whenever a DC
// says that the node is proved silent, the node's lease must have ended G before, in real time, and its ride-out too. Whenever a DC may take
// quick resources, the lease must have ended, and the node must count them as quick.
func TestProofComesAfterTheLease(t *testing.T) {
	seen := map[EventKind]int{}
	for seed := range uint64(400) {
		claim(t, seed, seen)
	}
	if seen[NodeProven] < 100 || seen[NodeLapsed] < 50 {
		t.Errorf("too few proofs for a meaningful result: %v", seen)
	}
}

var rideOuts = []RideOutSpec{{}, {time.Second, "a"}, {time.Second, "a b"}, {4 * time.Second, ""}, {4 * time.Second, "b"}}

type world struct {
	rng   *rand.Rand
	now   time.Duration // real
	queue []inFlight
	node  *NodeLease
	inc   uint64
	cib   Record // committed
	gone  bool
}

type inFlight struct {
	at time.Duration
	to string
	m  Message
}

func (w *world) clock(rate float64) time.Duration { return hour + time.Duration(float64(w.now)*rate) }

// send loses, delays and doubles.
func (w *world) send(to string, m Message) {
	for range 1 + w.rng.IntN(5)/4 {
		if w.rng.IntN(4) > 0 {
			w.queue = append(w.queue, inFlight{w.now + time.Duration(w.rng.IntN(120))*ms, to, m})
		}
	}
}

func claim(t *testing.T, seed uint64, seen map[EventKind]int) {
	w := &world{rng: rand.New(rand.NewPCG(seed, 3)), inc: 1, cib: stopping}
	rates := map[string]float64{}
	for _, who := range []string{"n", "x", "y"} {
		rates[who] = 0.9 + 0.2*w.rng.Float64()
	}
	clock := func(who string) time.Duration { return w.clock(rates[who]) }
	draw := func() Timing {
		return derive([]time.Duration{200 * ms, 500 * ms, 500 * ms, time.Second, 2 * time.Second}[w.rng.IntN(5)])
	}
	timings := map[string]Timing{"x": draw(), "y": draw(), "n": draw()}
	expect := func(d *Detector) { d.Expect("n", w.cib, w.gone) }
	w.node = NewNodeLease(timings["n"], "n", w.inc, stopping)
	dcs := map[string]*Detector{"x": NewDetector(timings["x"], "x", 7, clock("x"), "")}
	expect(dcs["x"])
	leader, valid := "x", true
	change := time.Duration(1+w.rng.IntN(3)) * time.Second
	deaf := time.Duration(1+w.rng.IntN(5)) * time.Second // from here on the node is cut off
	var commits []func()
	var next time.Duration // beat

	for ; w.now < 14*time.Second; w.now += ms {
		switch {
		case w.now == change-time.Duration(w.rng.IntN(300))*ms && leader == "x":
			valid = false // x lost its lease before y could be elected
		case w.now == change:
			leader, valid = "y", true
			delete(dcs, "x")
			dcs["y"] = NewDetector(timings["y"], "y", 8, clock("y"), "")
			expect(dcs["y"])
			w.send("n", Hello{DC: "y", Term: 8})
		}
		d, now := dcs[leader], clock("n")
		if w.now >= next {
			next = w.now + w.node.Pace()
			if w.rng.IntN(30) == 0 {
				w.node.Promise(Record{Policy: []Policy{PolicyStop, PolicyFreeze}[w.rng.IntN(2)], Restart: []time.Duration{0, time.Second}[w.rng.IntN(2)]})
			}
			if w.rng.IntN(12) == 0 {
				w.node.Request(rideOuts[w.rng.IntN(len(rideOuts))])
			}
			if w.rng.IntN(60) == 0 {
				rideOut := w.node.RideOut()
				w.inc++
				end, usual, act := w.node.End(), w.node.Usual(), w.node.Policy()
				timings["n"] = draw()
				w.node = NewNodeLease(timings["n"], "n", w.inc, stopping)
				w.node.Adopt(end, usual, act)
				w.node.AdoptRideOut(rideOut)
			}
			b := w.node.Beat(now, 1)
			w.send("x", b)
			w.send("y", b)
		}
		for i := 0; i < len(w.queue); i++ {
			f := w.queue[i]
			if f.at > w.now {
				continue
			}
			w.queue = append(w.queue[:i], w.queue[i+1:]...)
			i--
			switch m := f.m.(type) {
			case Beat:
				if f.to == leader && (w.now < deaf) {
					if a, ok := d.Beat(clock(leader), m, valid); ok {
						w.send("n", a)
					}
				}
			case Grant:
				w.node.Granted(now, m)
			case Hello:
				w.node.Hello(now, m)
			}
		}
		stalled := seed%3 == 0 && w.now > deaf-time.Second
		if w.rng.IntN(20) == 0 && len(commits) > 0 && !stalled {
			commits[0]()
			commits = commits[1:]
			expect(d)
		}
		for _, e := range d.Tick(clock(leader)) {
			seen[e.Kind]++
			switch e.Kind {
			case NodeLost:
				if e.Silent < w.cib.RideOut.Span {
					t.Fatalf("seed %d: lost after %v, but the ride-out is %v", seed, e.Silent, w.cib.RideOut.Span)
				}
			case NodeLapsed:
				if w.node.Remaining(now) > 0 {
					t.Fatalf("seed %d: lapsed at %v, but the lease lasts", seed, w.now)
				}
				for _, r := range rideOuts {
					if own := w.node.RideOut(); r.Quick.Digest() == w.cib.RideOut.Quick && own.Span > 0 && own.Quick.Union(r.Quick) != own.Quick {
						t.Fatalf("seed %d: %q may move at %v, but the node stops only %q", seed, r.Quick, w.now, own.Quick)
					}
				}
			case NodeRecord:
				commits = append(commits, func() { w.cib = e.Record })
			case NodeReady:
				commits = append(commits, func() { w.gone = false })
			case NodeProven:
				ended := time.Duration(float64(w.node.End()+w.node.RideOut().Span-hour) / rates["n"]) // real
				if w.now < ended+GuardGiveUp*10/11 {
					t.Fatalf("seed %d: proven at %v, the ride-out ended at %v", seed, w.now, ended)
				}
				if !w.node.Policy().StopsAll() {
					t.Fatalf("seed %d: proven at %v, but the node acts on %v", seed, w.now, w.node.Policy())
				}
				commits = append(commits, func() { w.gone = true })
			}
		}
	}
}

func ExampleCheck() {
	t, _ := Derive(500 * time.Millisecond)
	for _, v := range Check(t, Measured{Fsync: 120 * time.Millisecond, Voters: 4}) {
		fmt.Println(v)
	}
	// Output:
	// I6: the heartbeat timeout must be longer than the time needed for four disk writes (HB ≥ 4·f + h + w): 300ms is less than 530ms
	// I9: a disk write must take much less time than the hung-disk timeout (stall bound ≥ 10·f): 250ms is less than 1.2s
	// I11: a cluster of 4 voters stops when it loses 2 of them, whereas a cluster of 5 stops only when it loses 3: add a voter or a witness
	// I12: when the DC is lost, healthy nodes may stop their services for a moment (required: N ≥ HB + slot + h + r + 2f + w): 400ms is less than 610ms
}
