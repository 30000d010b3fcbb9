package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

// This file is the story of several services with slow operations, during which events keep coming. parts.go checks their constraints.

// strand is one service of several parts.
type strand struct {
	parts []string
	text  string // its groups, clones and constraints
	bonds []bond
}

const (
	// lonePart is tied to nothing, and is never slow.
	lonePart  = "lone"
	guestPart = "vm"
	// loneRecovers is its monitor interval, and the second that slow operations may add.
	loneRecovers = 2 * time.Second
	// loneRests keeps its crashes apart, because the DC delays the restart of a resource that fails again and again.
	loneRests = 12 * time.Second
)

var strands = []strand{
	{[]string{"volume", "sql", "web", "cron"}, "group stack volume sql\norder o1 Mandatory: sql web\ncolocation c1 inf: cron volume",
		[]bond{{"sql", "volume", running, true}, {"web", "sql", running, false}, {"cron", "volume", absent, true}}},
	{[]string{"proxy", "front"}, "clone proxies proxy meta interleave=true\norder o2 Mandatory: proxies front\ncolocation c2 inf: front proxies",
		[]bond{{"front", "proxy", running, true}}},
	{[]string{"host", guestPart}, "clone hosts host meta interleave=true\norder o3 Mandatory: hosts vm\ncolocation c3 inf: vm hosts",
		[]bond{{guestPart, "host", running, true}}},
	{[]string{"mirror", "app"}, "clone mirrors mirror meta promotable=true notify=true\nlocation l4 mirrors rule $role=Promoted 10: defined #uname\n" +
		"order o4 Mandatory: mirrors:promote app:start\ncolocation c4 inf: app mirrors:Promoted",
		[]bond{{"app", "mirror", promoted, true}}},
}

func isCloned(id string) bool { return id == "proxy" || id == "host" || id == "mirror" }

// tangle is one telling of the story.
type tangle struct {
	*cluster
	admin *admin
	ids   []string // without lonePart
	// guestDisturbed says that something has happened for which the guest may be restarted.
	guestDisturbed bool
	loneCrashed    time.Time
}

func slowServices(c *cluster, ctx context.Context) {
	t := &tangle{cluster: c, admin: newAdmin(c)}
	t.configure(ctx)
	t.settle()
	t.withParts(func(ps *parts) { ps.takes = t.sometimesSlow })
	for range 16 {
		if !c.failed() {
			t.causeReplan(ctx)
			time.Sleep(c.between(0, 2*time.Second))
		}
	}
	if c.fencing && c.rng.IntN(2) == 0 {
		t.cutPower()
	}
	t.withParts(func(ps *parts) { ps.takes = neverSlow })
	for _, id := range t.ids {
		t.setRole(ctx, id, "Started")
	}
	t.settle()
	t.withParts(func(ps *parts) {
		if ps.starts[guestPart] > 1 && !t.guestDisturbed {
			c.fail("the guest was restarted")
		}
	})
	c.world.note("stories with slow services")
}

func (t *tangle) withParts(use func(*parts)) {
	t.world.mu.Lock()
	defer t.world.mu.Unlock()
	use(t.world.parts)
}

func neverSlow(resources.Op) time.Duration { return 0 }

// sometimesSlow needs the world's lock.
func (t *tangle) sometimesSlow(op resources.Op) time.Duration {
	oneIn := 2
	if op.Action == resources.ActionMonitor || op.Action == resources.ActionNotify {
		oneIn = 12
	}
	if op.Instance == lonePart || op.Interval > 0 || t.world.rng.IntN(oneIn) > 0 {
		return 0
	}
	t.world.count["slow operations"]++
	return time.Duration(t.world.rng.IntN(8000)) * time.Millisecond
}

// configure adds one or two strands to the cluster's services.
func (t *tangle) configure(ctx context.Context) {
	ps := &parts{phases: map[place]phase{}, doing: map[place]resources.Action{}, starts: map[string]int{}, takes: neverSlow}
	var primitives, rest strings.Builder
	for _, i := range t.rng.Perm(len(strands))[:1+t.rng.IntN(2)] {
		t.ids = append(t.ids, strands[i].parts...)
		ps.bonds = append(ps.bonds, strands[i].bonds...)
		fmt.Fprintln(&rest, strands[i].text)
	}
	for _, id := range append([]string{lonePart}, t.ids...) {
		fmt.Fprintf(&primitives, "primitive %s ocf:sim:%s meta resource-stickiness=1 allow-migrate=%t op monitor interval=1s", id, part, id == guestPart)
		if id == "mirror" {
			primitives.WriteString(" op monitor interval=2s role=Promoted")
		}
		primitives.WriteString("\n")
	}
	t.world.mu.Lock()
	t.world.parts = ps
	t.world.mu.Unlock()
	t.load(ctx, primitives.String()+rest.String())
}

// insist repeats a change that meets an election.
func (t *tangle) insist(change func() error) {
	var err error
	if !t.until(time.Minute, func() bool { err = change(); return err == nil }) {
		t.fail("the configuration cannot be changed: %v", err)
	}
}

func (t *tangle) load(ctx context.Context, text string) {
	t.trace.add("", "configure: %s", text)
	t.insist(func() error {
		return t.admin.draft(ctx, func(d *clitext.Draft) error { return d.Load(text, clitext.LoadUpdate) })
	})
}

func (t *tangle) setRole(ctx context.Context, id, role string) {
	t.trace.add("", "target-role of %s: %s", id, role)
	t.insist(func() error {
		return t.admin.edit(ctx, func(root *cib.Element) *cib.Element {
			return setResource(root, id, "meta_attributes", "target-role", role)
		})
	})
}

// causeReplan gives the DC one reason for a new plan, or replaces it.
func (t *tangle) causeReplan(ctx context.Context) {
	id, m := draw(t.cluster, t.ids), t.machines[draw(t.cluster, t.names())]
	concernsGuest := id == guestPart || id == "host"
	switch t.rng.IntN(12) {
	case 0, 1:
		t.crashLone()
	case 2:
		t.guestDisturbed = t.guestDisturbed || concernsGuest
		t.crash(id)
	case 3:
		t.guestDisturbed = t.guestDisturbed || concernsGuest
		t.setRole(ctx, id, "Stopped")
		time.Sleep(t.between(0, 4*time.Second))
		t.setRole(ctx, id, "Started")
	case 4, 5:
		if dc := t.dc(); dc != nil {
			t.trace.add(dc.name, "hands over")
			dc.up().Store().HandOver(ctx)
		}
	case 6:
		t.reload(ctx, m)
	case 7:
		t.trace.add(m.name, "refresh of %s", id)
		_, _ = m.up().Backend().Resource(root(ctx), api.ResourceRequest{Verb: api.ResourceRefresh, Resource: id}) // it may meet an election
	default:
		if !isCloned(id) {
			t.load(ctx, fmt.Sprintf("location move-%[1]s %[1]s 1000: %s", id, m.name))
		}
	}
}

// crash ends one instance of a part that has no operation running.
func (t *tangle) crash(id string) (crashed bool) {
	t.withParts(func(ps *parts) {
		crashed = ps.some(id, func(p place) bool {
			idle := p.alive() && ps.phases[p] >= running && ps.doing[p] == ""
			if idle {
				t.trace.add(p.m.name, "%s crashes", id)
				ps.phases[p] = remnant
			}
			return idle
		})
	})
	return crashed
}

func (t *tangle) crashLone() {
	time.Sleep(time.Second) // for an election or a refused order
	if time.Since(t.loneCrashed) < loneRests {
		return
	}
	t.loneCrashed = time.Now()
	if t.crash(lonePart) && !t.until(loneRecovers, func() bool { return t.runs(lonePart) }) {
		t.fail("%s has waited for another service: %s", lonePart, t.describe())
	}
}

func (t *tangle) reload(ctx context.Context, m *machine) {
	t.trace.add(m.name, "reloads")
	if err := m.up().Restart(ctx, 5*time.Second); err != nil {
		t.fail("%s cannot reload: %v", m.name, err)
	}
	m.comeBack(time.Now())
	m.kill()
	t.until(10*time.Second, func() bool { return m.up() != nil })
	time.Sleep(time.Second)
}

func (t *tangle) cutPower() {
	m := t.machines[draw(t.cluster, t.names())]
	t.guestDisturbed = true
	m.comeBack(time.Now().Add(10 * time.Second))
	m.powerOff()
	time.Sleep(12 * time.Second)
}

func (t *tangle) runs(id string) (runs bool) {
	t.withParts(func(ps *parts) {
		runs = ps.some(id, func(p place) bool { return p.alive() && ps.phases[p] >= running })
	})
	return runs
}

// settle waits until all parts run and the cluster is at rest. No result is lost here, so no action may have to expire for that.
func (t *tangle) settle() {
	all := append([]string{lonePart}, t.ids...)
	done := func() bool {
		return t.failed() || t.atRest() && !slices.ContainsFunc(all, func(id string) bool { return !t.runs(id) })
	}
	if !t.until(45*time.Second, done) {
		t.fail("the services %v do not come to rest: %s", all, t.describe())
	}
}
