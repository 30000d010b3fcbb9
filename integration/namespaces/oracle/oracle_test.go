package oracle

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// The environment variables with the first seed and the number of draws.
const (
	seedEnv  = "SYSTOLE_ORACLE_SEED"
	countEnv = "SYSTOLE_ORACLE_COUNT"
)

const (
	// quickDelay is the time within which crm health must know the quick evidence, without --check.
	quickDelay = time.Minute
	// reactionTime lets the cluster restart or move what has failed.
	reactionTime = 10 * time.Second
	// failoverTimeout is how long the client waits after a power cut. Most failovers take a fifth of it.
	failoverTimeout = 25 * time.Second
	// drawsPerSite and maxSites decide how many sites of each template run at once. A draw mostly waits.
	drawsPerSite, maxSites = 7, 6
)

// outcome is what a draw has shown.
type outcome string

const (
	caught     outcome = "caught"      // harmful, and health was not OK
	missed     outcome = "missed"      // harmful, and health was OK
	falseAlarm outcome = "false alarm" // harmless to this client and this failover, and health was not OK
	harmless   outcome = "harmless"    // harmless, and health was OK
	repaired   outcome = "OK after repair"
)

// TestOracle breaks sites at random. Health must never be OK while the client is not served, or would not be after a power cut of the
// active machine. It must be OK again after the repair, and after crm resource cleanup if it asks for that.
//
// These are the rules:
//   - crm health --check must know of a fault at once, and again after reactionTime. Then the other machine must know too.
//   - In some draws, plain crm health comes first instead. Within quickDelay it must know of an outage that a handshake or a monitor shows.
//     It learns of the rest, and of the standby, only in a round that comes every few minutes.
//   - A full or read-only disk other than /run is always drawn so, because the standby checks do not measure it.
//   - A client counts as not served if its visits fail both before and after the command. The cluster may be repairing something.
//   - An OK is held to the failover only if the address has not moved since.
//   - A false alarm is counted, but fails nothing: a typo on the active machine deserves a warning, although this failover works.
func TestOracle(t *testing.T) {
	t.Parallel()
	dir, draws := built(t), map[template][]draw{}
	first, count := setting(t, seedEnv, "1"), setting(t, countEnv, defaultCount())
	for seed := first; seed < first+count; seed++ {
		d := newDraw(seed)
		draws[d.site] = append(draws[d.site], d)
	}
	var sites sync.WaitGroup
	outputs := make(chan string, len(draws)*maxSites)
	for k, all := range draws {
		n := min(1+(len(all)-1)/drawsPerSite, maxSites)
		for i := range n {
			share := all[i*len(all)/n : (i+1)*len(all)/n]
			sites.Go(func() { outputs <- isolate(t, fmt.Sprint(k, "-", i), dir, k, func(t *testing.T) { playAll(t, share) }) })
		}
	}
	sites.Wait()
	close(outputs)
	if inLab() {
		return
	}
	counts := map[outcome]int{}
	for output := range outputs {
		for _, o := range []outcome{caught, missed, falseAlarm, harmless, repaired} {
			counts[o] += strings.Count(output, "["+string(o)+"]")
		}
	}
	t.Logf("%d draws: %d harmful (%d caught, %d missed), %d harmless (%d false alarms), %d OK after repair", count,
		counts[caught]+counts[missed], counts[caught], counts[missed], counts[harmless]+counts[falseAlarm], counts[falseAlarm], counts[repaired])
}

// defaultCount leaves the third seed, whose lvs-pair needs a slow kernel of its own, to a long test.
func defaultCount() string {
	if isLong() {
		return "5"
	}
	return "2"
}

// draw is everything that a seed decides.
type draw struct {
	seed    int
	site    template
	kind    string
	fault   fault
	on      victims
	command string // plain or check
	asked   int    // which machine of the pair runs it
}

func newDraw(seed int) draw {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	turns := []template{service, vip, service, lvsPair, vip} // directors have the fewest faults
	d := draw{seed: seed, site: turns[seed%len(turns)], command: check, asked: r.IntN(2)}
	for !slices.Contains(d.fault.sites, d.site) {
		d.kind = pick(r, slices.Sorted(maps.Keys(faults)))
		d.fault = pick(r, faults[d.kind])
	}
	d.on = pick(r, d.fault.on)
	mayWait := d.fault.evidence == quick && d.on != standby
	if d.fault.evidence == monitored || mayWait && r.IntN(2) == 0 {
		d.command = plain
	}
	return d
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (d draw) String() string {
	return fmt.Sprintf("make oracle SEED=%d COUNT=1 (%s: %s %s on %s; %s)", d.seed, d.site, d.kind, d.fault.name, d.on, d.command)
}

// playAll uses one site for as long as it can be repaired.
func playAll(t *testing.T, draws []draw) {
	for len(draws) > 0 {
		left := len(draws)
		t.Run("site", func(t *testing.T) {
			s := newSite(t, draws[0].site, "")
			for intact := true; intact && len(draws) > 0; {
				d := draws[0]
				draws = draws[1:]
				intact = s.play(d)
			}
		})
		if len(draws) == left {
			return // the site could not be made
		}
	}
}

// play breaks the site, judges its health, and reports whether the repair has worked.
func (s *site) play(d draw) bool {
	s.t.Log(d)
	struck := s.machines(d.on)
	for _, m := range struck {
		m.run(d.fault.cause)
	}
	var seen []observation
	asked := s.pair[d.asked]
	if d.command == check {
		seen = append(seen, s.observe(asked, check))
		time.Sleep(reactionTime)
	} else if o := s.awaitAlarm(asked); o.outage != nil {
		seen = append(seen, o)
	}
	seen = append(seen, s.observe(asked, check), s.observe(s.pair[1-d.asked], plain))
	var failover error
	if seen[len(seen)-1].outage == nil {
		failover = s.cutPower()
	}
	s.judge(d, seen, failover)

	for _, m := range struck {
		m.run("set +e\n" + d.fault.repair + "\ntrue")
	}
	began := time.Now()
	a := s.awaitOK()
	if err := s.visit(); err != nil || !a.ok {
		s.t.Errorf("not repaired: %v\nclient: %v\n%s", d, err, a.text)
		return false
	}
	s.t.Logf("[%s] within %v", repaired, time.Since(began).Round(time.Second))
	return true
}

func (s *site) machines(on victims) []*machine {
	holder, other := s.roles()
	return map[victims][]*machine{
		active: {holder}, standby: {other}, both: {holder, other},
		oneServer: s.servers[:len(s.servers)/2], bothServers: s.servers,
	}[on]
}

// observation is an answer of crm health, with the truth at that time.
type observation struct {
	answer
	outage error // why the client was not served
	holder *machine
}

func (s *site) observe(m *machine, command string) (o observation) {
	o.holder, _ = s.roles()
	servedBefore := s.served()
	o.answer = m.health(command)
	if !servedBefore {
		o.outage = s.visit()
	}
	return o
}

// awaitAlarm repeats plain crm health while it says OK during an outage, for at most quickDelay.
func (s *site) awaitAlarm(m *machine) observation {
	for end := time.Now().Add(quickDelay); ; {
		time.Sleep(min(reactionTime, time.Until(end)))
		isLast := time.Now().After(end)
		if o := s.observe(m, plain); o.outage == nil || !o.ok || isLast {
			return o
		}
	}
}

// cutPower cuts the power of the active machine, and boots it again. It returns why the client was not served in between.
func (s *site) cutPower() (outage error) {
	holder, other := s.roles()
	holder.PowerCut()
	if s.template == service { // without fencing, data waits for an administrator
		within(failoverTimeout, func() bool { _, err := other.try("stonith_admin --confirm " + holder.Name); return err == nil })
	}
	within(failoverTimeout, func() bool { outage = s.visit(); return outage == nil })
	if a := other.health(plain); outage != nil && a.ok {
		s.t.Errorf("OK after a failed failover: %v\n%s", outage, a.text)
	}
	holder.boot()
	return outage
}

// judge logs the outcome of a draw, and fails the test if it is a miss.
func (s *site) judge(d draw, seen []observation, failover error) {
	last, result := seen[len(seen)-1], harmless
	if !last.ok {
		result = falseAlarm
	}
	for i, o := range seen {
		harm := o.outage
		if harm == nil && failover != nil && o.holder == last.holder {
			harm = fmt.Errorf("after the power cut: %w", failover)
		}
		switch {
		case harm != nil && o.ok:
			s.t.Errorf("[%s] %v\nclient: %v\nanswer %d of %d: %s", missed, d, harm, i+1, len(seen), o.text)
			return
		case harm != nil:
			result = caught
		}
	}
	s.t.Logf("[%s] %v\n%s", result, d, last.headline())
}
