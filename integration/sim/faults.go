package sim

import (
	"context"

	"slices"
	"time"

	"systole/crm/control/pair"
	"systole/integration/sim/fabric"
)

// fault is one kind of fault. Its value is its name in the trace and in the totals.
type fault string

// The faults, and how often each is drawn.
const (
	powerCut      fault = "power cut"
	blackout      fault = "power cut of all"
	daemonKill    fault = "daemon killed"
	longKill      fault = "daemon killed for long"
	quickKill     fault = "daemon killed, back at once"
	planned       fault = "planned restart"
	isolation     fault = "isolated"
	oneWay        fault = "one-way cut"
	partition     fault = "partition"
	healing       fault = "healed"
	weather       fault = "bad network"
	hungDisk      fault = "hung disk"
	slowDisk      fault = "slow disk"
	agents        fault = "agents slow or failing"
	devices       fault = "fencing devices slow or failing"
	handOver      fault = "hand-over"
	restartVoters fault = "voter restarted while the DC is cut from another"
	lateAnswer    fault = "answers to the DC held back over a vote"
	slowVote      fault = "the DC heard again while voters write their votes"
	lostSilence   fault = "DC cut off at once"
	lateOrder     fault = "an order held back until its node is lost and back"
	lostMove      fault = "a guest deleted while it moves live"
	lostSource    fault = "daemon killed while its guest moves live"
	halfNetwork   fault = "half-broken network"
	halfDisk      fault = "half-broken disk"
	halfBoot      fault = "boots half-broken"
	oneLink       fault = "one link of two broken"
	allDisks      fault = "all disks broken"
	cloned        fault = "a copy of a member"
	stricter      fault = "a stricter policy after the end of a lease"
	lanPulled     fault = "LAN cable pulled"
	offside       fault = "cut off from the clients"
	deadCard      fault = "cut off from the peer and the clients"
	clientsBack   fault = "the clients' network healed"
	orderly       fault = "orderly reboot"
	cablesPulled  fault = "no carrier"
	switchReboot  fault = "the switch reboots"
	divided       fault = "both reach only the gateway"
	pingsDropped  fault = "the gateway drops pings"
	deafness      fault = "deaf on all networks"
	deviceLag     fault = "fencing cannot be called back"
	deviceDelay   fault = "a delay of the fencing device"
	nodeWork      fault = "node maintenance begins or ends"
	hiccup        fault = "a hiccup"
	hiccupOfAll   fault = "a hiccup of all"
	flapping      fault = "a flapping link"
	slowStops     fault = "slow stops"
	falseStatus   fault = "fencing devices report a false status"
	staysOff      fault = "a machine dies, and no device can switch it on"
	hibernation   fault = "hibernated"
	badHandover   fault = "a handover of the database"
)

var faultWeights = []struct {
	fault  fault
	weight int
}{
	{powerCut, 4}, {blackout, 1}, {daemonKill, 2}, {longKill, 1}, {quickKill, 4}, {planned, 2}, {isolation, 4}, {oneWay, 4}, {partition, 3}, {healing, 10},
	{weather, 4}, {hungDisk, 3}, {slowDisk, 2}, {agents, 2}, {devices, 2}, {handOver, 2}, {restartVoters, 4}, {lateAnswer, 2}, {slowVote, 2}, {lostSilence, 3}, {lateOrder, 2}, {lostMove, 2}, {lostSource, 2},
	{halfNetwork, 3}, {halfDisk, 1}, {halfBoot, 2}, {oneLink, 8}, {allDisks, 1}, {cloned, 2}, {stricter, 1},
	{offside, 2}, {deadCard, 4}, {clientsBack, 3}, {orderly, 4}, {lanPulled, 6},
	{cablesPulled, 3}, {switchReboot, 2}, {divided, 3}, {pingsDropped, 2}, {deafness, 2}, {deviceLag, 6}, {deviceDelay, 3}, {nodeWork, 2},
	{hiccup, 12}, {hiccupOfAll, 3}, {flapping, 2}, {slowStops, 2}, {falseStatus, 2},
	{staysOff, 2}, {hibernation, 3}, {badHandover, 8},
}

// injectFaults injects one fault after the other until Options.Time is over. It returns how many.
func (c *cluster) injectFaults(ctx context.Context) (faults int) {
	weights := make([]int, len(faultWeights))
	total := 0
	for i, d := range faultWeights {
		if c.opts.only != nil && !c.opts.only(d.fault) || !c.knows(d.fault) {
			continue
		}
		weights[i] = d.weight * c.rng.IntN(3) // the seed decides which faults are frequent
		if d.fault == healing || d.fault == oneLink || c.opts.only != nil {
			weights[i] = d.weight
		}
		total += weights[i]
	}
	for end := time.Now().Add(c.opts.Time); time.Now().Before(end) && !c.failed(); {
		lot := c.rng.IntN(total)
		i := 0
		for lot >= weights[i] {
			lot -= weights[i]
			i++
		}
		if c.inject(ctx, faultWeights[i].fault) {
			c.world.note(string(faultWeights[i].fault))
			faults++
		}
		time.Sleep(time.Duration(200+c.rng.IntN(2500)) * time.Millisecond)
	}
	return faults
}

// knows says whether a fault can happen to this cluster.
func (c *cluster) knows(f fault) bool {
	switch f {
	case oneLink:
		return c.links > 1
	case cloned: // a copy hears no peer, so it would take what it may without proof
		return c.links > 1 && c.takeover == pair.Nothing
	case offside, deadCard, clientsBack, orderly, cablesPulled, switchReboot, divided, pingsDropped, deafness, nodeWork:
		return c.paired()
	case lanPulled:
		return c.paired() && c.world.hasLAN
	case hibernation:
		return c.fencing && c.device() == hypervisor
	case deviceDelay, falseStatus, staysOff:
		return c.fencing
	case deviceLag:
		return c.paired() && c.fencing
	case restartVoters, lateAnswer, slowVote, lateOrder, stricter:
		return !c.paired()
	}
	return true
}

// inject makes one fault happen. It returns false if the fault does not apply now.
func (c *cluster) inject(ctx context.Context, f fault) bool {
	up := c.upNames()
	if len(up) == 0 {
		return false
	}
	victim := c.machines[up[c.rng.IntN(len(up))]]
	if dc := c.dc(); dc != nil && c.rng.IntN(3) == 0 {
		victim = dc
	}
	other := c.machines[draw(c, c.names())]
	if c.isFarm() && slices.Contains(hitsAuxiliaries, f) && c.rng.IntN(3) == 0 {
		victim = c.anyAuxiliary(victim)
	}
	later := func(most time.Duration) time.Time { return time.Now().Add(time.Duration(c.rng.Int64N(int64(most)))) }
	c.trace.add(victim.name, "fault: %s (%s)", f, other.name)
	switch f {
	case hiccup:
		c.beginHiccup(ctx, victim)
	case flapping:
		c.beginFlapping(ctx, victim)
	case hiccupOfAll:
		c.beginHiccup(ctx, c.everybody()...)
	case slowStops:
		c.world.setAgents(agentFaults{stops: c.between(0, 800*time.Millisecond)})
	case falseStatus:
		c.world.setDevices(deviceFaults{fails: float64(c.rng.IntN(2)) / 2, status: draw(c, []powerStatus{alwaysOn, alwaysOff})})
	case hibernation:
		return victim.hibernate(later(15 * time.Second))
	case staysOff:
		c.world.setDevices(deviceFaults{start: draw(c, []startFault{refusesToStart, waitsInVain})})
		victim.comeBack(later(15 * time.Second))
		victim.powerOff()
	case powerCut:
		victim.comeBack(later(8 * time.Second))
		victim.powerOff()
	case blackout:
		for _, n := range c.members() {
			m := c.machines[n]
			m.comeBack(later(4 * time.Second))
			m.powerOff()
		}
	case daemonKill:
		victim.comeBack(later(4 * time.Second))
		victim.kill()
	case longKill:
		if len(up) < len(c.names()) { // the others must have a quorum to take over
			return false
		}
		victim.comeBack(time.Now().Add(12*time.Second + victim.rideOut()))
		victim.kill()
	case quickKill:
		victim.comeBack(later(300 * time.Millisecond))
		victim.kill()
	case planned:
		go c.restart(ctx, victim)
	case isolation:
		c.net.Isolate(victim.addr())
	case offside:
		victim.plug(false)
	case deadCard:
		victim.cutOff()
	case cablesPulled:
		victim.pullCables()
	case lanPulled:
		victim.pullLAN()
	case switchReboot:
		c.rebootSwitch(time.Duration(c.rng.IntN(7000))*time.Millisecond, c.rng.IntN(2) == 0)
	case divided:
		c.divideClients()
		c.net.Isolate(victim.addr())
	case pingsDropped:
		c.dropPings()
	case deafness:
		victim.deafen()
	case deviceLag:
		c.world.setDevices(deviceFaults{fails: float64(c.rng.IntN(2)) / 2, lag: time.Duration(500+c.rng.IntN(2000)) * time.Millisecond})
	case deviceDelay:
		return c.delayFencing(ctx, other, time.Duration(c.rng.IntN(6))*time.Second) == nil
	case nodeWork:
		return c.setMaintenance(ctx, other, c.rng.IntN(3) > 0) == nil
	case clientsBack:
		c.plugAll()
	case orderly:
		back := later(8 * time.Second)
		go victim.shutDown(ctx, back)
	case oneWay:
		if victim == other {
			return false
		}
		c.net.Cut(victim.addr(), other.addr())
	case partition:
		var left, right []string
		for _, n := range c.members() {
			if c.machines[n].isAuxiliary() && c.rng.IntN(2) == 0 {
				continue // it reaches both sides
			}
			if c.rng.IntN(2) == 0 {
				left = append(left, n+":1")
			} else {
				right = append(right, n+":1")
			}
		}
		c.net.Partition(left, right)
	case healing:
		c.net.HealAll()
		c.repair()
	case halfNetwork:
		victim.impair(draw(c, networkDefects), fabric.AllLinks)
	case halfDisk:
		victim.impair(draw(c, diskDefects), fabric.AllLinks)
	case halfBoot:
		c.reboot(victim.name)
		victim.impair(draw(c, defects), fabric.AllLinks)
	case oneLink:
		victim.impair(draw(c, networkDefects), c.anyLink())
	case allDisks:
		d := draw(c, diskDefects)
		for _, n := range c.names() {
			c.machines[n].impair(d, fabric.AllLinks)
		}
		time.Sleep(time.Duration(c.rng.IntN(4000)) * time.Millisecond)
		c.repair()
	case cloned:
		return c.briefCopy(victim)
	case stricter:
		return c.stricterPolicy(ctx)
	case weather:
		c.net.SetFaults(fabric.Faults{
			Delay: time.Duration(c.rng.IntN(15)) * time.Millisecond, Jitter: time.Duration(1+c.rng.IntN(25)) * time.Millisecond,
			Loss: float64(c.rng.IntN(8)) / 100, Duplicate: float64(c.rng.IntN(10)) / 100,
		})
	case hungDisk:
		c.hang(victim, 0, time.Duration(c.rng.IntN(4000))*time.Millisecond)
	case slowDisk:
		for i := range 10 {
			c.hang(victim, time.Duration(i*200)*time.Millisecond, time.Duration(c.rng.IntN(120))*time.Millisecond)
		}
	case agents:
		c.world.mu.Lock()
		c.world.agentFaults = agentFaults{slow: time.Duration(c.rng.IntN(800)) * time.Millisecond, flaky: float64(c.rng.IntN(20)) / 100, hangs: float64(c.rng.IntN(5)) / 100}
		c.world.mu.Unlock()
	case devices:
		c.world.mu.Lock()
		c.world.fence = deviceFaults{fails: float64(c.rng.IntN(80)) / 100, slow: time.Duration(c.rng.IntN(2000)) * time.Millisecond,
			late: time.Duration(c.rng.IntN(2)*c.rng.IntN(4000)) * time.Millisecond}
		c.world.mu.Unlock()
	case handOver:
		return c.resign(ctx)
	case restartVoters:
		return c.restartVoters()
	case lateAnswer:
		return c.lateAnswer(false)
	case slowVote:
		return c.lateAnswer(true)
	case lateOrder:
		return c.lateOrder(ctx)
	case lostMove:
		return c.deletedMove(ctx)
	case badHandover:
		return c.handOver(ctx, c.drawHandover())
	case lostSource:
		return c.lostSource(ctx)
	case lostSilence:
		dc := c.dc()
		if dc == nil {
			return false
		}
		c.net.Isolate(dc.addr())
	}
	return true
}

// The next two faults aim at the moment between two leaders. The DC is cut off from all
// voters except those it needs. The others try to be elected after the heartbeat time-out (HB).
// They can win until the detection time (D), if nothing is written meanwhile: so the clients pause.

// restartVoters restarts the voters that the DC needs, again and again around that moment.
func (c *cluster) restartVoters() bool {
	dc, kept, away := c.split()
	if dc == nil {
		return false
	}
	defer c.pauseClients()()
	began := time.Now()
	c.part(dc, away)
	time.Sleep(c.timing.Heartbeat - time.Duration(c.rng.IntN(60))*time.Millisecond)
	for time.Since(began) < c.timing.DetectWithin {
		for _, k := range kept {
			k.comeBack(time.Now())
			k.kill()
		}
		time.Sleep(time.Duration(10+c.rng.IntN(50)) * time.Millisecond)
	}
	time.Sleep(time.Duration(300+c.rng.IntN(500)) * time.Millisecond)
	c.net.HealAll()
	return true
}

// lateAnswer delays the voters' answers to the DC, and soon the DC's requests too. The answers
// arrive when the DC is about to step down. With slow, the voters' disks are slow and the
// DC's requests arrive again as well.
func (c *cluster) lateAnswer(slow bool) bool {
	dc, kept, away := c.split()
	if dc == nil {
		return false
	}
	defer c.pauseClients()()
	hb := c.timing.Heartbeat
	began := time.Now()
	c.part(dc, away)
	time.Sleep(time.Duration(c.rng.IntN(40)) * time.Millisecond)
	for _, k := range kept {
		c.net.Cut(k.addr(), dc.addr())
		if slow {
			c.hang(k, time.Until(began.Add(hb)), time.Duration(100+c.rng.IntN(100))*time.Millisecond)
		}
	}
	time.Sleep(time.Duration(c.rng.IntN(40)) * time.Millisecond) // asked again, once or twice
	c.part(dc, kept)
	time.Sleep(time.Until(began.Add(hb - time.Duration(c.rng.IntN(50))*time.Millisecond)))
	for _, k := range kept {
		c.net.Heal(k.addr(), dc.addr())
	}
	if slow {
		time.Sleep(time.Until(began.Add(hb + time.Duration(20+c.rng.IntN(100))*time.Millisecond)))
		for _, k := range kept {
			c.net.Heal(dc.addr(), k.addr())
		}
	}
	time.Sleep(time.Duration(400+c.rng.IntN(300)) * time.Millisecond)
	c.net.HealAll()
	return true
}

// pauseClients pauses the clients and makes the network fast. The function that it returns lets the clients go on.
func (c *cluster) pauseClients() func() {
	c.quiet.Store(true)
	c.net.SetFaults(fabric.Faults{Delay: 300 * time.Microsecond})
	time.Sleep(500 * time.Millisecond)
	return func() { c.quiet.Store(false) }
}

// part cuts the connection between one machine and others.
func (c *cluster) part(m *machine, from []*machine) {
	for _, f := range from {
		c.net.Partition([]string{m.addr()}, []string{f.addr()})
	}
}

// split divides the other machines: kept are just enough for the DC to remain DC, away are the rest.
// dc is nil unless all machines are up.
func (c *cluster) split() (dc *machine, kept, away []*machine) {
	dc = c.dc()
	if dc == nil || len(c.upNames()) < len(c.names()) {
		return nil, nil, nil
	}
	c.net.HealAll()
	c.repair()
	order := c.rng.Perm(len(c.names()))
	for _, i := range order {
		m := c.machines[c.names()[i]]
		switch {
		case m == dc:
		case len(kept) < len(c.names())/2:
			kept = append(kept, m)
		default:
			away = append(away, m)
		}
	}
	if len(away) == 0 {
		return nil, nil, nil
	}
	return dc, kept, away
}

// hang makes a machine's disk hang for a while.
func (c *cluster) hang(m *machine, from, span time.Duration) {
	disk := m.drive()
	time.AfterFunc(from, func() { disk.Hang(true) })
	time.AfterFunc(from+span, func() { disk.Hang(false) })
}

// restart restarts a daemon as an administrator does: it asks the cluster for a restart grant first.
func (c *cluster) restart(ctx context.Context, m *machine) {
	d := m.up()
	if d == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if err := d.Restart(ctx, 5*time.Second); err != nil || m.up() != d {
		return
	}
	c.world.note("restart grants used")
	m.comeBack(time.Now().Add(time.Duration(c.clientRand()%6000) * time.Millisecond))
	m.kill()
}

func (c *cluster) clientRand() int64 {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	return c.world.rng.Int64N(1 << 40)
}

func (m *machine) comeBack(at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.due = at
}

// revive switches on machines, and starts daemons, when their time to come back has come.
func (c *cluster) revive(ctx context.Context) {
	for ctx.Err() == nil {
		for _, n := range c.members() {
			m := c.machines[n]
			m.mu.Lock()
			due := m.daemon == nil && m.ending == 0 && !m.held && !m.due.IsZero() && !time.Now().Before(m.due)
			m.mu.Unlock()
			if due && !m.paused() {
				c.wake(m)
			}
		}
		time.Sleep(c.pace)
	}
}

// wake starts the machine if it is off, and its daemon.
func (c *cluster) wake(m *machine) {
	c.world.mu.Lock()
	on := m.on
	c.world.mu.Unlock()
	c.trace.add(m.name, "comes back (was on: %v)", on)
	if on {
		m.start(nil)
	} else {
		m.powerOn(nil)
	}
}

// heal ends all faults.
func (c *cluster) heal(ctx context.Context) {
	c.hiccups.Wait()
	c.trace.add("", "all faults end")
	c.net.HealAll()
	c.repair()
	c.net.SetFaults(fabric.Faults{Delay: 200 * time.Microsecond})
	c.world.mu.Lock()
	c.world.agentFaults, c.world.fence = agentFaults{}, deviceFaults{}
	c.world.mu.Unlock()
	for _, n := range c.members() {
		m := c.machines[n]
		if m.nextTiming() != c.timing { // in the end all nodes must have the same
			m.setTiming(c.timing)
			m.kill()
		}
		if m.up() == nil {
			m.comeBack(time.Now())
		}
	}
}

// upNames returns the machines whose daemon runs.
func (c *cluster) upNames() []string {
	return slices.DeleteFunc(slices.Clone(c.names()), func(n string) bool { return c.machines[n].responsive() == nil })
}

// resign makes the DC pass its role on. It returns false if there is no DC.
func (c *cluster) resign(ctx context.Context) bool {
	dc := c.dc()
	if dc == nil {
		return false
	}
	if d := dc.up(); d != nil {
		go d.Store().HandOver(ctx)
	}
	return true
}
