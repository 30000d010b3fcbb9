package oracle

import (
	"errors"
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
	seedEnv  = "SYSTOLE_SEED"
	countEnv = "SYSTOLE_COUNT"
)

const (
	// alarmDelay is the time within which the client must be served again, or crm health be critical.
	alarmDelay = time.Minute
	// reactionTime lets the cluster restart or move what has failed.
	reactionTime = 10 * time.Second
	// failoverTime is how long the client waits after a power cut. Most failovers take a fifth of it.
	failoverTime = 25 * time.Second
	// drawsPerSite and maxSites decide how many sites of each kind run at once. A draw mostly waits.
	drawsPerSite, maxSites = 10, 3
)

// outcome is what a draw has shown.
type outcome string

const (
	survived   outcome = "survived"    // the client was served again by itself, also after the power cut
	critical   outcome = "critical"    // the client was not served, and health was critical in time
	declined   outcome = "declined"    // the server turned the client away, and health warned of that in time
	warned     outcome = "warned"      // the failover did not work, and health had not been OK
	missed     outcome = "missed"      // a rule was broken
	falseAlarm outcome = "false alarm" // the client was served throughout, and health was critical
	repaired   outcome = "OK after repair"
)

// TestOracle breaks sites at random, one draw after the other on the same pair. A draw has one fault, or a second on top of it, and may
// reload the daemons during an outage. If the client is still served, it ends with a power cut of the active machine.
//
// These are the rules:
//   - After each of those steps, the client is served or plain crm health is critical, within alarmDelay. A reload gets no such time.
//     If the client gets a status from 400 to 499, which the owner may have configured, a warning of that is enough.
//   - If the power cut leaves the client unserved, crm health --check has not been OK before it. Plain health hears of a standby's
//     fault only in a round that comes every few minutes.
//   - Health is OK again after the repair, and after crm resource cleanup if it asks for that.
//   - A false alarm is counted, but fails nothing: an expired certificate may be on its way out.
func TestOracle(t *testing.T) {
	t.Parallel()
	dir, draws := built(t), map[siteKind][]draw{}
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
		for _, o := range []outcome{survived, critical, declined, warned, missed, falseAlarm, repaired} {
			counts[o] += strings.Count(output, "["+string(o)+"]")
		}
	}
	t.Logf("%d draws: %d survived, %d critical, %d declined with a warning, %d warned of a failover that failed, "+
		"%d missed, %d false alarms; %d OK after repair", count, counts[survived], counts[critical], counts[declined],
		counts[warned], counts[missed], counts[falseAlarm], counts[repaired])
}

// defaultCount leaves the third seed, whose lvs-pair needs a slow kernel of its own, to a long test.
func defaultCount() string {
	if isLong() {
		return "8"
	}
	return "2"
}

// draw is everything that a seed decides.
type draw struct {
	seed    int
	site    siteKind
	strikes []strike
	reloads bool
	asked   int // which machine of the pair is asked for the health
}

// strike is a fault on some machines.
type strike struct {
	kind string
	fault
	on victims
}

func newDraw(seed int) draw {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	turns := []siteKind{vip, shop, service, lvsPair, database, shop, service, shop} // by the number of their faults
	d := draw{seed: seed, site: turns[seed%len(turns)], reloads: r.IntN(2) == 0, asked: r.IntN(2)}
	for count := pick(r, []int{1, 1, 2}); len(d.strikes) < count; {
		kind := pick(r, slices.Sorted(maps.Keys(faults)))
		f := pick(r, faults[kind])
		isNewKind := d.strikes == nil || d.strikes[0].kind != kind
		if isNewKind && slices.Contains(f.sites, d.site) {
			d.strikes = append(d.strikes, strike{kind, f, pick(r, f.on)})
		}
	}
	return d
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (d draw) String() string {
	var steps []string
	for _, s := range d.strikes {
		steps = append(steps, fmt.Sprintf("%s %s on %s", s.kind, s.name, s.on))
	}
	return fmt.Sprintf("make oracle SEED=%d COUNT=1 (%s: %s)", d.seed, d.site, strings.Join(steps, ", then "))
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
	var repairs []func()
	var last observation
	for i, strike := range d.strikes {
		struck := s.machines(strike.on)
		for _, m := range struck {
			if out, err := m.try(strike.cause); err != nil && i == 0 { // the first fault may have removed what the second would break
				s.t.Fatalf("%s# %s\n%s", m.Name, strike.cause, describe(out, err))
			}
		}
		if strike.kind == "database" { // its settings move with it
			struck = s.pair
		}
		repairs = append(repairs, func() {
			for _, m := range struck {
				m.run("set +e\n" + strike.repair + "\ntrue")
			}
		})
		time.Sleep(reactionTime)
		if last = s.awaitAlarm(s.pair[d.asked], alarmDelay-reactionTime); last.isSilentOutage() {
			break
		}
	}
	result, evidence := s.judge(d, last)
	if result == missed {
		s.t.Fail()
	}
	s.t.Logf("[%s] %v\n%s", result, d, evidence)

	for _, repair := range slices.Backward(repairs) {
		repair()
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

// judge takes the last step of a draw: a reload during an outage, or else a power cut. It returns the outcome and its evidence.
func (s *site) judge(d draw, now observation) (outcome, string) {
	asked := s.pair[d.asked]
	if now.outage != nil && now.critical && d.reloads && s.kind != lvsPair {
		for _, m := range s.pair {
			m.run("systemctl reload systoled")
			s.awaitPair()
		}
		now = s.observe(asked, plain)
	}
	switch {
	case now.isSilentOutage():
		return missed, now.String()
	case now.outage != nil && !now.critical:
		return declined, now.headline()
	case now.outage != nil:
		return critical, now.headline()
	}
	before := s.observe(asked, check)
	after := s.cutPower()
	switch {
	case after.isSilentOutage():
		return missed, "after the power cut, " + after.String()
	case after.outage != nil && before.ok:
		return missed, "after the power cut, " + after.String() + "\nbefore it, " + before.text
	case after.outage != nil:
		return warned, before.headline()
	case before.critical && before.outage == nil:
		return falseAlarm, before.text
	}
	return survived, before.headline()
}

// observation is an answer of crm health, with the truth at that time.
type observation struct {
	answer
	outage error // why the client was not served
}

func (o observation) isSilentOutage() bool {
	isWarnedOf := errors.Is(o.outage, errDeclined) && strings.Contains(o.text, "HTTP status 4")
	return o.outage != nil && !o.critical && !isWarnedOf
}

func (o observation) String() string { return fmt.Sprintf("client: %v\n%s", o.outage, o.text) }

// observe counts the client as not served if its visits fail both before and after the command. The cluster may be repairing something.
func (s *site) observe(m *machine, command string) (o observation) {
	servedBefore := s.served()
	o.answer = m.health(command)
	if !servedBefore {
		o.outage = s.visit()
	}
	return o
}

// awaitAlarm repeats plain crm health until the client is served or the answer is critical, or a limit has passed.
func (s *site) awaitAlarm(m *machine, limit time.Duration) observation {
	for end := time.Now().Add(limit); ; time.Sleep(min(reactionTime/2, time.Until(end))) {
		isLast := time.Now().After(end)
		if o := s.observe(m, plain); !o.isSilentOutage() || isLast {
			return o
		}
	}
}

// cutPower cuts the power of the active machine, and boots it again. It returns what was seen in between.
func (s *site) cutPower() observation {
	holder, other := s.roles()
	holder.PowerCut()
	defer holder.boot()
	if s.kind == service || s.kind == database { // without fencing, data waits for an administrator
		within(alarmDelay, func() bool { _, err := other.try("stonith_admin --confirm " + holder.Name); return err == nil })
	}
	within(failoverTime, s.served) // health is rightly critical until then
	return s.awaitAlarm(other, alarmDelay-failoverTime)
}
