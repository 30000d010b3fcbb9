package pairloop

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/resources/executor"
)

// This file probes the network. While the peer is silent, a "survey" finds out whether a tie-breaker (a configured host, such as
// the router) answers, and who has the virtual IPs (rule P7). While both machines are in contact, a "precheck" tests the same
// hosts.

// Wire is this machine's view of its networks. params are those of an IPaddr2 resource.
type Wire interface {
	// Responders returns all MAC addresses that answer for the address. With verify it also tests whether each answer is
	// relayed. An error means that no request could be sent.
	Responders(ctx context.Context, params map[string]string, verify bool) ([]pair.Responder, error)
	// MACs are those of this machine's devices.
	MACs() []string
	// SetProxies sets whose answers the agent ignores when it starts an address. It never waits.
	SetProxies(macs map[string][]string)
	// SetSilences sets the devices that the agent must avoid. It never waits.
	SetSilences(byDevice map[string]pair.Silence)
	// AwaitLinkLoss returns when one of some devices goes down, or when ctx ends.
	AwaitLinkLoss(ctx context.Context, devices []string)
	// Attachment describes the address's device, or the default route's if params is nil. hosts are possible neighbours.
	Attachment(params map[string]string, hosts []string) pair.Attachment
	// Resolve reports whether a neighbour answers ARP or a neighbour solicitation before ctx ends.
	Resolve(ctx context.Context, n pair.Neighbour) bool
	// Announce sends gratuitous ARP for the address, if it is on this machine.
	Announce(params map[string]string)
	// Ping reports whether a host answers before ctx ends.
	Ping(ctx context.Context, host string) bool
	// Has reports whether a host's address is on this machine.
	Has(host string) bool
	// Cabling describes a device.
	Cabling(device string) pair.Cabling
	// Broadcast sends a beacon to all hosts that a device reaches directly.
	Broadcast(device string, beacon []byte) error
	// Listen calls take with each beacon that arrives on any device, and with its sender's MAC address, until ctx ends.
	Listen(ctx context.Context, take func(mac string, beacon []byte)) error
}

// address is an address resource of the cluster.
type address struct {
	id          string
	params      map[string]string
	here, peers bool // here: it is active on this machine; peers: the CIB has it on the peer
	recorded    bool // the CIB has it on either machine
}

// addresses lists the enabled, uncloned virtual IPs of the two machines, in the order of the configuration.
func (p *Loop) addresses(peer string) (all []address) {
	c := p.Known(p.cfg.Store.Snapshot()).CIB
	v, there := effective.Read(c.Root(), time.Now()), command.RecordOf(c, peer).MayRun()
	own, onAuxiliaries := command.RecordOf(c, p.cfg.Name).MayRun(), p.onAuxiliaries(c)
	for _, r := range v.Resources() {
		_, cloned := v.Cloned(r)
		if r.Kind == model.Primitive && risk.Of(r.Agent()) == risk.Address && !cloned && effective.TargetRole(v.Meta(r)) != effective.RoleStopped {
			here := slices.ContainsFunc(p.cfg.Executor.Active(), func(a *executor.Active) bool { return a.ID == r.ID })
			peers := slices.Contains(there, r.ID)
			if here || peers || !slices.Contains(onAuxiliaries, r.ID) {
				recorded := peers || slices.Contains(own, r.ID)
				all = append(all, address{r.ID, v.Params(r, v.Node(p.cfg.Name)), here, peers, recorded})
			}
		}
	}
	return all
}

// onAuxiliaries lists the resources that may be running on nodes without a vote. An answer for those says nothing about the peer.
func (p *Loop) onAuxiliaries(c *cib.CIB) (ids []string) {
	for _, s := range p.cfg.Store.Servers() {
		if s.Auxiliary {
			ids = append(ids, command.RecordOf(c, s.Node).MayRun()...)
		}
	}
	return ids
}

// keepSurveying repeats the survey, quickly at first: the addresses of a dead daemon fall silent soon after its heartbeats.
func (p *Loop) keepSurveying(ctx context.Context, peer string, settings pair.Settings) {
	t := p.cfg.Timing
	tieBreakers := settings.TieBreakers
	grace, used := firstGrace, map[string]bool{}
	for pause := t.Beat / 2; ; pause = min(2*pause, t.DetectWithin) {
		before := p.attach(p.addresses(peer), tieBreakers)
		resolved := p.resolve(ctx, before.neighbours(), grace)
		tieBreaker := p.ping(ctx, tieBreakers) // first, because silence for an address means nothing without a network
		addresses := p.addresses(peer)
		g := p.segment()
		probes := p.ask(ctx, addresses, g, settings.Takeover)
		beacon := p.peerBeacon()
		for i, a := range addresses {
			used[a.id] = used[a.id] || a.recorded
			probes[i].Used, probes[i].InBeacon = used[a.id], beacon.Runs(i)
		}
		s := g.Summarize(probes, settings.Takeover)
		s.TieBreaker = tieBreaker
		s.Neighbour = resolved()
		after := p.attach(addresses, nil)
		s.NoCarrier = before.uplinks().NoCarrier() || after.uplinks().NoCarrier()
		s.Received = after.uplinks().Received()
		s.Lacks, s.Holds = after.lacksAndHolds()
		if s.Lacks != 0 {
			s.Movable = p.movable(addresses, pair.Taker{Name: peer, Reach: settings.Takeover})
		}
		grace = t.DetectWithin / 2
		p.changeIfActive(ctx, func() {
			p.cfg.Wire.SetProxies(g.IgnoredMACs(probes, settings.Takeover))
			p.survey = s
			if s.PeerMayServe(p.lastPrecheck()) {
				p.peerMayHaveServed = time.Now()
			}
			p.beacons = after.beaconConfig(p.cfg.Name, peer)
		})
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

// firstGrace is how long the first survey waits for a neighbour's ARP answer. It is short, so that it does not delay a takeover.
const firstGrace = 20 * time.Millisecond

// attachments is how this machine is connected to the networks of the cluster's addresses.
type attachments struct {
	addresses    []address
	each         []pair.Attachment // in the same order
	defaultRoute pair.Attachment
}

// attach finds the device of each address. It sends nothing.
func (p *Loop) attach(addresses []address, tieBreakers []string) attachments {
	at := attachments{addresses: addresses, defaultRoute: p.cfg.Wire.Attachment(nil, tieBreakers)}
	for _, a := range addresses {
		at.each = append(at.each, p.cfg.Wire.Attachment(a.params, tieBreakers))
	}
	return at
}

func (at attachments) uplinks() pair.Uplinks { return pair.ChooseUplinks(at.each, at.defaultRoute) }

func (at attachments) neighbours() []pair.Neighbour { return at.uplinks().Neighbours(at.virtual()) }

func (at attachments) virtual() (ips []string) {
	for _, a := range at.addresses {
		ips = append(ips, a.params["ip"])
	}
	return ips
}

// resolve asks the neighbours in the background until result is called, and at least for grace. The first answer ends it.
func (p *Loop) resolve(ctx context.Context, neighbours []pair.Neighbour, grace time.Duration) (result func() pair.Answer) {
	if len(neighbours) == 0 {
		return func() pair.Answer { return pair.Unasked }
	}
	ctx, cancel := context.WithCancel(ctx)
	until := time.Now().Add(grace)
	answered := make(chan struct{}, 1)
	var all sync.WaitGroup
	for _, n := range neighbours {
		all.Go(func() {
			if p.cfg.Wire.Resolve(ctx, n) {
				wake.Nudge(answered)
				cancel()
			}
		})
	}
	return func() pair.Answer {
		wake.Sleep(ctx, time.Until(until))
		cancel()
		all.Wait()
		if len(answered) > 0 {
			return pair.Answered
		}
		return pair.Unanswered
	}
}

// precheckEvery is the pause between two checks of the tie-breakers while the two are together.
const precheckEvery = 5 * time.Second

// prechecked is what precheck has found.
type prechecked struct {
	silent    []string // the tie-breakers, if none has answered
	own       string   // one that is an address of this machine
	neighbour pair.Answer
}

// lastPrecheck returns the result of the last precheck as a Survey. The caller holds p.mu.
func (p *Loop) lastPrecheck() (s pair.Survey) {
	s.Neighbour = p.prechecked.neighbour
	if len(p.tieBreakers) > 0 && slices.Equal(p.prechecked.silent, p.tieBreakers) {
		s.TieBreaker = pair.Unanswered
	}
	return s
}

// precheck repeatedly tests the NICs. It also tests the tie-breakers, for a warning if all are silent twice in a row, or if one is
// this machine itself.
func (p *Loop) precheck(ctx context.Context) {
	defer p.cfg.Wire.SetSilences(nil) // without the peer, the survey judges the network
	var missed []string               // those that were silent at the last check
	var nics map[string]pair.Silence
	var completed time.Time // when more than the NICs was last checked
	for {
		p.mu.Lock()
		hosts, peer := p.tieBreakers, p.peer
		p.mu.Unlock()
		attached := p.attach(p.addresses(peer), hosts)
		silentLinks := p.silentLinks(peer)
		var anySilentNIC bool
		if nics, anySilentNIC = p.checkNICs(ctx, peer, attached, nics); anySilentNIC && time.Since(completed) < precheckEvery {
			if !wake.Sleep(ctx, linkCheckEvery) {
				return
			}
			continue
		}
		p.checkCables(ctx, peer, attached)
		resolved := p.resolve(ctx, attached.neighbours(), p.cfg.Timing.DetectWithin)
		answer, own := p.ping(ctx, hosts), ""
		if i := slices.IndexFunc(hosts, p.cfg.Wire.Has); i >= 0 {
			own = hosts[i]
		}
		neighbour := resolved()
		p.changeIfActive(ctx, func() { p.prechecked.neighbour = neighbour })
		p.mu.Lock()
		p.prechecked.own = own
		switch {
		case answer == pair.Answered:
			missed, p.prechecked.silent = nil, nil
		case !slices.Equal(missed, hosts):
			missed = hosts
		case ctx.Err() == nil:
			p.prechecked.silent = hosts
		}
		p.mu.Unlock()
		completed = time.Now()
		if !anySilentNIC {
			p.awaitPrecheck(ctx, peer, silentLinks, nics)
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// pings is how often each tie-breaker is asked before it counts as silent.
const pings = 3

// ping returns as soon as one of the hosts answers.
func (p *Loop) ping(ctx context.Context, hosts []string) pair.Answer {
	if len(hosts) == 0 {
		return pair.Unasked
	}
	span := p.cfg.Timing.DetectWithin
	ctx, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	answered := make(chan struct{}, 1)
	var all sync.WaitGroup
	for i := range pings * len(hosts) {
		all.Go(func() {
			round, host := i/len(hosts), hosts[i%len(hosts)] // the rounds are spread evenly over span
			if wake.Sleep(ctx, span*time.Duration(round)/pings) && p.cfg.Wire.Ping(ctx, host) {
				wake.Nudge(answered)
				cancel()
			}
		})
	}
	all.Wait()
	if len(answered) > 0 {
		return pair.Answered
	}
	return pair.Unanswered
}

// keepPinging notes when the newest ping was sent that a tie-breaker has answered (rule P22).
func (p *Loop) keepPinging(ctx context.Context, hosts []string) {
	var all sync.WaitGroup
	defer all.Wait()
	for ctx.Err() == nil {
		for _, host := range hosts {
			all.Go(func() {
				asking, cancel := context.WithTimeout(ctx, p.cfg.Timing.DetectWithin)
				defer cancel()
				sent := p.cfg.Clock()
				if p.cfg.Wire.Ping(asking, host) {
					p.changeIfActive(ctx, func() { p.pinged = max(p.pinged, sent) })
				}
			})
		}
		wake.Sleep(ctx, pair.PingEvery(p.cfg.Timing))
	}
}

// askAtOnce is how many addresses are asked for at the same time.
const askAtOnce = 64

// ask probes all addresses with ARP. Where the ARP answer alone does not show that the address is in use, it also pings it.
func (p *Loop) ask(ctx context.Context, addresses []address, g pair.Segment, reach pair.Reach) (probes []pair.Probe) {
	for some := range slices.Chunk(addresses, askAtOnce) {
		found := make([]pair.Probe, len(some))
		var all sync.WaitGroup
		for i, a := range some {
			all.Go(func() {
				probe := p.probe(ctx, a, true)
				if g.NeedsPing(probe, reach) && !p.cfg.Wire.Has(probe.IP) { // a load balancer's backend has the address on lo
					ctx, cancel := context.WithTimeout(ctx, addressPingWait)
					defer cancel()
					probe.AnswersPing = p.ping(ctx, []string{probe.IP}) == pair.Answered
				}
				found[i] = probe
			})
		}
		all.Wait()
		probes = append(probes, found...)
	}
	return probes
}

// addressPingWait is the timeout of that ping. It delays a takeover on a network that answers for a dead peer.
const addressPingWait = 300 * time.Millisecond

func (p *Loop) probe(ctx context.Context, a address, verify bool) pair.Probe {
	responders, err := p.cfg.Wire.Responders(ctx, a.params, verify)
	if err != nil {
		p.cfg.Log.Debug("cannot check whether an address is in use on the network", "err", err)
	}
	unchecked := a.params["duplicate_check"] == "off"
	return pair.Probe{
		ID: a.id, IP: a.params["ip"], RunsHere: a.here, RunsOnPeer: a.peers, DuplicateCheckOff: unchecked,
		Asked: err == nil, Responders: responders,
	}
}

// announceAll sends gratuitous ARP for this machine's addresses, after another host has answered for them.
func (p *Loop) announceAll() {
	for _, a := range p.cfg.Executor.Active() {
		if risk.Of(a.Op.Agent) == risk.Address {
			p.cfg.Wire.Announce(a.Op.Params)
		}
	}
}
