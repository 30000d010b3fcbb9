package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file draws a year from a seed. It is pure.

const (
	stepsPerYear = 16
	// ownerDelay is how long an edit may stay on one machine before it is copied, and rushTime is how long a rush lasts.
	// Both leave the cluster the time to check a page twice, and to react.
	ownerDelay, rushTime = 30 * time.Second, 40 * time.Second
)

// layout is a template with the web server behind it.
type layout struct{ template, server string }

var (
	vipNginx     = layout{"vip", "nginx"}
	vipHAProxy   = layout{"vip", "haproxy"}
	serviceNginx = layout{"service", "nginx"}
	lampApache   = layout{"lamp-pair", "apache"}
)

// hasData reports whether the application's files are on a storage that moves.
func (l layout) hasData() bool { return l.template != "vip" }

// year is everything that a seed decides.
type year struct {
	seed   int
	layout layout
	sites  []string // those that exist from the beginning
	past   []step   // the work on the first machine, from before there was a pair
	steps  []step
}

// step is either a piece of work or an event.
type step struct {
	work    *work
	event   event
	subject string        // a site or an account, if the work needs one
	number  int           // unique in the year: it numbers the release, the certificate or the job that the step makes
	pause   time.Duration // between the step and the comparison
	state   pairState     // after the step
}

// pairState is what the standby is doing.
type pairState string

const (
	together    pairState = "together"
	standbyDead pairState = "dead standby"
	failedOver  pairState = "failed over" // the standby is dead, and was the active machine
	returning   pairState = "returning"   // the standby has just booted; this lasts for one piece of work
)

// event is something that happens only to the pair. The twin just goes on.
type event string

const (
	patchDay             event = "patch day moves the service"
	scriptedStandby      event = "a script puts the active machine in standby"
	resourceMove         event = "the service is moved"
	standbyAfterAppDeath event = "the standby's application dies, and a script puts the active machine in standby"
	standbyDies          event = "the standby dies"
	activeDies           event = "the active machine dies"
	standbyReturns       event = "the standby returns"
)

func drawYear(seed int) year {
	layouts := []layout{lampApache, vipNginx, serviceNginx, lampApache, vipHAProxy, serviceNginx}
	d := drawer{
		random: rand.New(rand.NewPCG(uint64(seed), 1)), layout: layouts[seed%len(layouts)], state: together,
		subjects: []subject{{mainSite, open}, {"forgotten", broken}},
	}
	if !d.layout.hasData() {
		d.subjects = append(d.subjects, subject{"staging", open})
	}
	for range pick(d.random, []int{1, 2, 4, 14}) {
		d.subjects = append(d.subjects, subject{d.newName("site"), open})
	}
	y := year{seed: seed, layout: d.layout}
	for _, s := range d.subjects {
		y.sites = append(y.sites, s.name)
	}
	for _, w := range works {
		if w.when != afterSetup && d.layout == serviceNginx && d.allows(w) && d.random.IntN(4) > 0 {
			y.past = append(y.past, d.drawWork(w))
		}
	}
	for len(y.steps) < stepsPerYear {
		y.steps = append(y.steps, d.drawStep())
	}
	return y
}

// drawer has what the steps so far have left behind.
type drawer struct {
	random   *rand.Rand
	layout   layout
	state    pairState
	subjects []subject
	numbers  int
}

// subject is a site or an account.
type subject struct {
	name      string
	condition condition
}

func (d *drawer) newName(prefix string) string { return fmt.Sprint(prefix, len(d.subjects)) }

func (d *drawer) drawStep() step {
	if d.state != returning && d.random.IntN(3) == 0 {
		return d.drawEvent()
	}
	var possible []*work
	for _, w := range works {
		if w.when != beforeSetup && d.allows(w) {
			possible = append(possible, slices.Repeat([]*work{w}, w.weight)...)
		}
	}
	s := d.drawWork(pick(d.random, possible))
	if d.state == returning {
		d.state = together
	}
	return s
}

func (d *drawer) drawEvent() step {
	possible := []event{patchDay, scriptedStandby, resourceMove, standbyDies, activeDies}
	switch {
	case d.state != together:
		possible = []event{standbyReturns}
	case !d.layout.hasData():
		possible = append(possible, standbyAfterAppDeath)
	}
	e := pick(d.random, possible)
	switch e {
	case standbyDies:
		d.state = standbyDead
	case activeDies:
		d.state = failedOver
	case standbyReturns:
		d.state = returning
	}
	return step{event: e, state: d.state}
}

func (d *drawer) allows(w *work) bool {
	hasSubject := w.from == nil || len(d.candidates(w)) > 0
	changesCluster := w.inCluster[d.layout] != ""
	return slices.Contains(w.layouts, d.layout) && hasSubject && (d.state == together || !changesCluster)
}

// candidates returns the indexes of the subjects to which a piece of work can be done.
func (d *drawer) candidates(w *work) (indexes []int) {
	for i, s := range d.subjects {
		if slices.Contains(w.from, s.condition) && strings.HasPrefix(s.name, w.prefix) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func (d *drawer) drawWork(w *work) step {
	d.numbers++
	s := step{work: w, number: d.numbers, state: d.state}
	switch {
	case w.from != nil:
		chosen := &d.subjects[pick(d.random, d.candidates(w))]
		s.subject, chosen.condition = chosen.name, w.to
	case w.prefix != "":
		s.subject = d.newName(w.prefix)
		d.subjects = append(d.subjects, subject{s.subject, w.to})
	}
	switch {
	case w == limitRate:
		s.pause = rushTime
	case w.place == inSettings && d.random.IntN(2) == 0:
		s.pause = ownerDelay
	}
	return s
}

func (s step) String() string {
	if s.work == nil {
		return string(s.event)
	}
	text := strings.TrimSpace(s.work.name + " " + s.subject)
	if s.pause > 0 {
		text += fmt.Sprintf(", then %v pass", s.pause)
	}
	return fmt.Sprintf("%s (%s)", text, s.state)
}

func (y year) String() string {
	lines := []string{fmt.Sprintf("seed %d: %s with %s, %d sites", y.seed, y.layout.template, y.layout.server, len(y.sites))}
	for _, s := range y.past {
		lines = append(lines, "  earlier: "+strings.TrimSpace(s.work.name+" "+s.subject))
	}
	for i, s := range y.steps {
		lines = append(lines, fmt.Sprintf("  %d: %v", i+1, s))
	}
	return strings.Join(lines, "\n")
}
