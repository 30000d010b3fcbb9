package lease

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// This checks the last part of claim 1 of DESIGN.md: x leads, is cut off from some voters before others, and y is elected.
// Clocks have different rates, requests and answers are late or lost, and voters
// restart. When y says that x is proved silent, the lease of x's own services must have ended G before, in real time.
// Without any one of the rules this must fail sometimes.
func TestFormerDCIsSilentWhenProven(t *testing.T) {
	const seeds = 200
	sooner := 0
	early := map[string]int{}
	for seed := range uint64(seeds) {
		for _, without := range []string{"", oneWord, noStart, notItself} {
			late, gain := former(seed, without)
			if late > 0 {
				early[without]++
			}
			if without == "" && gain > 0 {
				sooner++
			}
		}
	}
	if early[""] > 0 {
		t.Errorf("%d of %d times the loss was proven before the services of the former DC had lost their right", early[""], seeds)
	}
	for _, rule := range []string{oneWord, noStart, notItself} {
		if early[rule] == 0 {
			t.Errorf("nothing was wrong when %s", rule)
		}
	}
	if sooner < seeds/2 {
		t.Errorf("what voters told shortened %d of %d waits", sooner, seeds)
	}
}

// The rules that former can leave out.
const (
	oneWord   = "the word of one voter was enough"
	noStart   = "a voter that had started did not know that it may have answered before"
	notItself = "the former DC, as a voter, did not tell what its own lease was counted from"
)

// former simulates one election. late is by how much the proof came too early; gain is how much time the
// voters' answers saved.
func former(seed uint64, without string) (late, gain time.Duration) {
	rng := rand.New(rand.NewPCG(seed, 5))
	timing := derive([]time.Duration{100 * ms, 350 * ms}[rng.IntN(2)])
	voters := []string{"x", "y", "a", "b", "c"}[:3+2*rng.IntN(2)]
	var now time.Duration // real
	rates, clocks := map[string]float64{}, map[string]func() time.Duration{}
	conscience, cut, started := map[string]*Voter{}, map[string]time.Duration{}, map[string]time.Duration{}
	for _, v := range voters {
		rates[v] = 0.9 + 0.2*rng.Float64()
		clocks[v] = func() time.Duration { return hour + time.Duration(float64(now)*rates[v]) }
		conscience[v] = NewVoter(timing.Promise, 6, clocks[v]())
		cut[v] = 3*timing.DetectWithin + time.Duration(rng.Int64N(int64(timing.Promise)))
	}
	x, y := NewLeader(timing, "x"), NewLeader(timing, "y")
	var right time.Duration // of x's services, real
	var flying []flight
	fly := func(to string, do func()) {
		if rng.IntN(6) > 0 {
			flying = append(flying, flight{now + time.Duration(rng.Int64N(int64(timing.Beat))), do})
		}
	}
	ask := func(leader *Leader, name string, term uint64) {
		sent := clocks[name]()
		for _, v := range voters {
			if v == name {
				continue
			}
			fly(v, func() {
				if term == 7 && now >= cut[v] || !conscience[v].Heard(clocks[v](), name, term, timing.Promise) {
					return
				}
				last := conscience[v].LastAnswerBefore(term)
				if without == noStart && last == started[v] {
					last = 0
				}
				if v == "x" && without != notItself {
					last = max(last, x.Bound(0))
				}
				since := clocks[v]() - last
				fly(name, func() {
					leader.Granted(v, term, sent)
					leader.NoteOlderAnswer(v, term, clocks[name]()-since)
				})
			})
		}
	}
	var dc *Detector
	for elected, beat := false, time.Duration(0); now < time.Minute; now += ms {
		for i := 0; i < len(flying); i++ {
			if f := flying[i]; f.at <= now {
				flying = append(flying[:i], flying[i+1:]...)
				i--
				f.do()
			}
		}
		if v := voters[rng.IntN(len(voters))]; v != "x" && v != "y" && rng.IntN(300) == 0 {
			started[v] = clocks[v]()
			conscience[v] = NewVoter(timing.Promise, conscience[v].Floor(), clocks[v]())
		}
		if now >= beat {
			beat += timing.Beat
			ask(x, "x", 7)
			if elected {
				ask(y, "y", 8)
			}
		}
		if end, ok := x.End(clocks["x"](), 7, voters); ok && end > clocks["x"]() {
			right = time.Duration(float64(end-timing.DCLease+timing.NodeLease-hour) / rates["x"])
		}
		if !elected && now > 2*timing.DetectWithin && elect(conscience, clocks, len(voters)/2+1) {
			elected = true
			dc = NewDetector(timing, "y", 8, clocks["y"](), "x")
			dc.Expect("x", stopping, false)
		}
		if !elected {
			continue
		}
		y.NoteOlderAnswer("y", 8, conscience["y"].LastAnswerBefore(8))
		at, ok := y.LastOlderAnswer(8, voters)
		if without == oneWord {
			at, ok = conscience["y"].LastAnswerBefore(8), true
		}
		if ok {
			dc.SetLastOlderAnswer(at)
		}
		for _, e := range dc.Tick(clocks["y"]()) {
			if e.Kind == NodeProven {
				usual := dc.electedAt + timing.FormerDC + timing.GiveUp
				return right + timing.GiveUp*10/11 - now, usual - clocks["y"]()
			}
		}
	}
	panic(fmt.Sprintf("seed %d: never proven", seed))
}

type flight struct {
	at time.Duration
	do func()
}

// elect has y ask for votes when a majority, itself included, may give them.
func elect(voters map[string]*Voter, clocks map[string]func() time.Duration, majority int) bool {
	willing := 0
	for name, v := range voters {
		if name != "x" && v.MayCampaign(clocks[name](), "y") {
			willing++
		}
	}
	if willing < majority || !voters["y"].MayCampaign(clocks["y"](), "y") {
		return false
	}
	for name, v := range voters {
		if name != "x" && v.Vote(clocks[name](), "y", 8) {
			v.EndVote(8, true)
		}
	}
	return true
}
