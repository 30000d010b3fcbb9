package sim

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/consensus/command"
	"systole/integration/atrest"
)

// chainFault is a fault of a chain. It lasts until the end of the round (chain.round).
type chainFault struct {
	name   string
	strike func(*chain, context.Context)
}

var chainFaults = []chainFault{
	{"a service crashes", (*chain).crashOnce},
	{"a service crashes on each machine", (*chain).crashEverywhere},
	{"a service crashes as its last failure expires", (*chain).crashAtExpiry},
	{"a service cannot start", (*chain).breakService},
	{"a recipient does not answer", (*chain).silenceRecipient},
	{"a machine is cut off", (*chain).cutMachineOff},
	{"a machine loses its power", (*chain).cutPower},
	{"a daemon is killed", (*chain).killDaemon},
	{"a daemon is reloaded", (*chain).reloadDaemon},
	{"a restart is cut off", (*chain).cutRestartOff},
	{"a cleanup is cut off", (*chain).cutCleanupOff},
	{"a service is stopped on purpose", (*chain).stopOnPurpose},
}

func (ch *chain) anyMachine() *machine { return draw(ch.cluster, ch.everybody()) }

// instances returns a resource's instance on each machine, whether or not it runs there.
func (ch *chain) instances(resource string) (all []atrest.Instance) {
	for _, n := range ch.names() {
		all = append(all, atrest.Instance{Resource: resource, Node: n})
	}
	return all
}

// anyRunning draws a running instance of one of the resources.
func (ch *chain) anyRunning(resources ...string) (i atrest.Instance, found bool) {
	running := ch.world.running()
	candidates := slices.DeleteFunc(ch.instances(draw(ch.cluster, resources)), func(i atrest.Instance) bool { return running[i] == "" })
	if len(candidates) == 0 {
		return i, false
	}
	return draw(ch.cluster, candidates), true
}

func (ch *chain) crash(i atrest.Instance) {
	ch.world.mu.Lock()
	defer ch.world.mu.Unlock()
	ch.world.crashInstance(i)
}

func (ch *chain) crashOnce(context.Context) {
	if i, found := ch.anyRunning("www", "app", "ip1", "ip2"); found {
		ch.crash(i)
	}
}

func (ch *chain) crashEverywhere(context.Context) {
	for _, i := range ch.instances(draw(ch.cluster, []string{"www", "www", "app"})) {
		ch.crash(i)
		time.Sleep(ch.between(0, 5*time.Second))
	}
}

// crashAtExpiry aims at the moment between the DC's decision to forget a failure and its commit.
func (ch *chain) crashAtExpiry(context.Context) {
	i, found := ch.anyRunning("www", "app")
	if !found {
		return
	}
	if ch.lastFailure(i).IsZero() {
		ch.crash(i)
		time.Sleep(5 * time.Second)
	}
	at := ch.lastFailure(i).Add(atrest.FailureTimeout + time.Second - ch.between(0, 6*time.Millisecond))
	if at.Before(time.Now()) {
		return
	}
	ch.world.mu.Lock()
	ch.world.doomed = map[atrest.Instance]time.Time{i: at}
	ch.world.mu.Unlock()
	time.Sleep(time.Until(at) + time.Second)
	ch.world.mu.Lock()
	ch.world.doomed = nil
	ch.world.mu.Unlock()
}

// lastFailure returns the time of the last failure that an instance's node knows of, or zero.
func (ch *chain) lastFailure(i atrest.Instance) (last time.Time) {
	d := ch.machines[i.Node].up()
	if d == nil {
		return last
	}
	for name, value := range command.RecordOf(d.CIB(), i.Node).Attributes() {
		seconds, err := strconv.ParseInt(value, 10, 64)
		if err == nil && strings.HasPrefix(name, "last-failure-"+i.Resource+"#") && seconds > last.Unix() {
			last = time.Unix(seconds, 0)
		}
	}
	return last
}

// breakService keeps a problem open beyond the other faults, so that there is something to tell the recipients.
func (ch *chain) breakService(context.Context) {
	resource := draw(ch.cluster, []string{"www", "app"})
	setBroken := func(broken bool) {
		ch.world.mu.Lock()
		defer ch.world.mu.Unlock()
		ch.world.broken[resource] = broken
	}
	setBroken(true)
	for _, i := range ch.instances(resource) {
		ch.crash(i)
	}
	ch.excused, ch.lasting = append(ch.excused, resource), append(ch.lasting, func() { setBroken(false) })
}

func (ch *chain) silenceRecipient(context.Context) {
	ch.recipients[draw(ch.cluster, recipientNames)].SetDown(true)
}

// drawVictim returns the one machine that a round takes away.
func (ch *chain) drawVictim() *machine {
	if ch.victim == nil {
		ch.victim = ch.anyMachine()
	}
	ch.trace.add(ch.victim.name, "is the victim")
	return ch.victim
}

func (ch *chain) cutMachineOff(context.Context) {
	draw(ch.cluster, []func(*machine){(*machine).cutOff, (*machine).pullCables})(ch.drawVictim())
}

func (ch *chain) cutPower(context.Context) {
	m := ch.drawVictim()
	m.hold(true)
	m.comeBack(time.Now())
	m.powerOff()
}

func (ch *chain) killDaemon(context.Context) {
	if m := ch.anyMachine(); m.up() != nil {
		m.comeBack(time.Now().Add(ch.between(0, 2*time.Second)))
		m.kill()
	}
}

func (ch *chain) reloadDaemon(ctx context.Context) {
	if dc := ch.dc(); dc != nil && ch.rng.IntN(2) == 0 {
		ch.restart(ctx, dc)
	} else {
		ch.restart(ctx, ch.anyMachine())
	}
}

func (ch *chain) cutRestartOff(ctx context.Context) {
	ch.beginCommand(ctx, 2*time.Second, "resource restart "+draw(ch.cluster, []string{"site", "app", "servers", "ip1"}))
}

func (ch *chain) cutCleanupOff(ctx context.Context) {
	verb := draw(ch.cluster, []string{"cleanup", "refresh"})
	ch.beginCommand(ctx, 50*time.Millisecond, "resource "+verb+" "+draw(ch.cluster, []string{"site", "servers"}))
}

// beginCommand runs a command beside the next faults, and cuts it off at a random point within its usual duration.
func (ch *chain) beginCommand(ctx context.Context, usual time.Duration, line string) {
	m, limit, end := ch.anyMachine(), ch.between(0, usual), draw(ch.cluster, []ending{interrupted, killed})
	ch.commands.Go(func() { m.crm(ctx, limit, end, line) })
}

func (ch *chain) stopOnPurpose(ctx context.Context) {
	ch.beginCommand(ctx, 100*time.Millisecond, "resource stop site")
	ch.stopped = []string{"ip2", "app"}
	ch.excused, ch.lasting = append(ch.excused, "app"), append(ch.lasting, func() {
		if !ch.anyMachine().crm(ctx, runsWithin, interrupted, "resource start site") {
			ch.fail("the cluster is at rest, and refuses to start a service: %s", ch.describe())
		}
	})
}
