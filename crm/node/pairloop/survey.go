package pairloop

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file surveys the network while the peer of a two-node cluster is silent. The peer may be dead, or this machine
// may be the one that is cut off. So each survey asks two questions:
//
//   - Does this machine's own network work? It pings the tie-breakers (configured third hosts, such as the router),
//     asks its direct neighbours by ARP, and reads the carrier of its NICs.
//   - Does anybody still answer for the peer's virtual IPs?
//
// Without proof that the peer is off, a takeover needs yes to the first and no to the second (rule P7).
// crm/control/pair decides that from the [pair.Survey].

// firstNeighbourWait is how long the first survey waits for a neighbour's ARP answer. It is short, so that it does not
// delay a takeover.
const firstNeighbourWait = 20 * time.Millisecond

// surveyTimeouts says how long a survey waits for the answers of the third hosts.
type surveyTimeouts struct{ neighbours, tieBreakers time.Duration }

// keepSurveying repeats the survey, quickly at first: the addresses of a dead daemon fall silent soon after its
// heartbeats.
func (p *Loop) keepSurveying(ctx context.Context, peer string, settings pair.Settings) {
	timing := p.cfg.Timing
	timeouts := surveyTimeouts{neighbours: firstNeighbourWait, tieBreakers: timing.DetectWithin}
	everUsed := map[string]bool{}
	for pause := timing.Beat / 2; ; pause = min(2*pause, timing.DetectWithin) {
		found := p.surveyOnce(ctx, peer, settings, timeouts, everUsed)
		p.setUnlessCancelled(ctx, func() {
			// The answers that the survey has ignored must not keep the agent from starting the address either.
			p.cfg.Wire.SetProxies(found.ignoredMACs)
			p.survey = found.Survey
			p.noteIfPeerMayServe(found.Survey)
			p.beacons = found.attached.beaconConfig(p.cfg.Name, peer)
		})
		timeouts.neighbours = timing.DetectWithin / 2
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

// surveyResult is a survey, with what else was learned while it was made.
type surveyResult struct {
	pair.Survey
	ignoredMACs map[string][]string // by virtual IP: who answers for it only on another host's behalf
	attached    attachments         // as they were at the end
}

// surveyOnce makes one survey. It adds to everUsed the virtual IPs that either machine runs; that set lasts for as long
// as the peer is silent.
func (p *Loop) surveyOnce(
	ctx context.Context, peer string, settings pair.Settings, timeouts surveyTimeouts, everUsed map[string]bool,
) surveyResult {
	// The own network comes first, because without one, silence for a virtual IP means nothing.
	attachedBefore := p.findAttachments(p.addresses(peer), settings.TieBreakers)
	awaitNeighbour := p.startResolving(ctx, attachedBefore.neighbours(), timeouts.neighbours)
	tieBreaker := p.ping(ctx, settings.TieBreakers, timeouts.tieBreakers)

	addresses := p.addresses(peer) // again, because the pings may have taken a while
	// segment has the MAC addresses of the peer, and of the routers that answer for other hosts.
	segment := p.segment()
	probes := p.probeAddresses(ctx, addresses, segment, settings.Takeover)
	beacon := p.peerBeacon() // the peer's last broadcast, which may arrive although the cluster links are down
	for i, address := range addresses {
		// Silence for an address shows that it is free to take only if it has been in use, and the peer does not
		// claim it in its beacon (rule P25).
		everUsed[address.id] = everUsed[address.id] || address.recordedOnEither
		probes[i].Used = everUsed[address.id]
		probes[i].InBeacon = beacon.Runs(i)
	}

	survey := segment.Summarize(probes, settings.Takeover)
	survey.TieBreaker = tieBreaker
	survey.Neighbour = awaitNeighbour()
	// The probes count only if the carrier was there both before and after them.
	attachedAfter := p.findAttachments(addresses, nil)
	survey.NoCarrier = attachedBefore.uplinks().NoCarrier() || attachedAfter.uplinks().NoCarrier()
	survey.Received = attachedAfter.uplinks().Received() // counts the incoming packets
	// These go into this machine's beacon: the virtual IPs whose network is down here, and those that run here.
	survey.Lacks, survey.Holds = attachedAfter.lacksAndHolds()
	if lostSomeNetwork := survey.Lacks != 0; lostSomeNetwork {
		// Giving those addresses up helps only if the peer could start them.
		survey.Movable = p.movableAddresses(addresses, pair.Taker{Name: peer, Reach: settings.Takeover})
	}
	return surveyResult{survey, segment.IgnoredMACs(probes, settings.Takeover), attachedAfter}
}

// maxParallelProbes is how many addresses are asked for at the same time.
const maxParallelProbes = 64

// probeAddresses finds out who answers for each virtual IP. takeover says what this machine would take over if the peer
// does not answer: only addresses, or data too. With data at risk, more kinds of answers count as the peer's.
func (p *Loop) probeAddresses(
	ctx context.Context, addresses []address, segment pair.Segment, takeover pair.Reach,
) (probes []pair.Probe) {
	for batch := range slices.Chunk(addresses, maxParallelProbes) {
		results := make([]pair.Probe, len(batch))
		var requests sync.WaitGroup
		for i, address := range batch {
			requests.Go(func() { results[i] = p.probeAddress(ctx, address, segment, takeover) })
		}
		requests.Wait()
		probes = append(probes, results...)
	}
	return probes
}

// addressPingWait is the timeout of a ping to a virtual IP. It delays a takeover on a network that answers ARP for a
// dead peer.
const addressPingWait = 300 * time.Millisecond

// probeAddress asks for a virtual IP by ARP. Where that answer alone does not show that the address is in use, it also
// pings it.
func (p *Loop) probeAddress(ctx context.Context, a address, segment pair.Segment, takeover pair.Reach) pair.Probe {
	probe := p.probeARP(ctx, a, withRelayTest)
	// A load balancer's backend has the address on its loopback device, and would answer its own ping.
	if segment.NeedsPing(probe, takeover) && !p.cfg.Wire.Has(probe.IP) {
		ctx, cancel := context.WithTimeout(ctx, addressPingWait)
		defer cancel()
		probe.AnswersPing = p.ping(ctx, []string{probe.IP}, p.cfg.Timing.DetectWithin) == pair.Answered
	}
	return probe
}

// keepPinging notes when the newest ping was sent that a tie-breaker has answered. A machine whose peer is gone may
// keep its resources through a short outage of its network. That grace period counts from the last moment at which the
// network is known to have worked, which is this one (rule P22).
func (p *Loop) keepPinging(ctx context.Context, tieBreakers []string) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for ctx.Err() == nil {
		for _, host := range tieBreakers {
			requests.Go(func() {
				pinging, cancel := context.WithTimeout(ctx, p.cfg.Timing.DetectWithin)
				defer cancel()
				sentAt := p.cfg.Clock()
				if p.cfg.Wire.Ping(pinging, host) {
					p.setUnlessCancelled(ctx, func() { p.pingSentAt = max(p.pingSentAt, sentAt) })
				}
			})
		}
		wake.Sleep(ctx, pair.PingEvery(p.cfg.Timing))
	}
}
