package pairloop

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/resources"
	"systole/resources/executor"
)

// This file has the network probes of a two-node cluster, from which survey.go and precheck.go build their rounds: it
// lists the virtual IPs, finds their devices, and asks for hosts by ARP and ping. [Wire] sends the packets.
//
// A tie-breaker is a configured third host, such as the router, whose answer shows that this machine's network works. A
// neighbour is a tie-breaker or router that a device reaches directly.

// Wire is this machine's access to its networks. params are those of a virtual IP's resource (IPaddr2).
type Wire interface {
	// Responders returns all MAC addresses that answer for the address. With testRelay it also tests whether a switch
	// or router gave each answer on a host's behalf. An error means that no request could be sent.
	Responders(ctx context.Context, params map[string]string, testRelay bool) ([]pair.Responder, error)
	// MACs are those of this machine's devices.
	MACs() []string
	// SetProxies sets, for each virtual IP, whose ARP answers the agent ignores when it starts it. It never waits.
	SetProxies(macs map[string][]string)
	// SetSilences sets the devices that the agent must avoid, because nobody answers on them. It never waits.
	SetSilences(byDevice map[string]pair.Silence)
	// AwaitLinkLoss returns when one of some devices goes down, or when ctx ends.
	AwaitLinkLoss(ctx context.Context, devices []string)
	// Attachment describes the address's device, or the default route's if params is nil. hosts are possible
	// neighbours.
	Attachment(params map[string]string, hosts []string) pair.Attachment
	// Resolve reports whether a neighbour answers ARP or a neighbour solicitation before ctx ends.
	Resolve(ctx context.Context, n pair.Neighbour) bool
	// Announce sends gratuitous ARP for the address, if it is on this machine.
	Announce(params map[string]string)
	// Ping reports whether a host answers before ctx ends.
	Ping(ctx context.Context, host string) bool
	// Has reports whether a host's address is on this machine.
	Has(host string) bool
	// Cabling says which physical cable a device uses, and which addresses it has.
	Cabling(device string) pair.Cabling
	// Broadcast sends a beacon (see beacon.go) to all hosts that a device reaches directly.
	Broadcast(device string, beacon []byte) error
	// Listen calls take with each beacon that arrives on any device, and with its sender's MAC address, until ctx ends.
	Listen(ctx context.Context, take func(mac string, beacon []byte)) error
}

// address is a virtual IP of the cluster.
type address struct {
	id     string // of its resource
	params map[string]string

	activeHere       bool // according to the executor
	recordedOnPeer   bool // according to the replicated status
	recordedOnEither bool // the status has it on the peer or on this machine
}

func (a address) ip() string { return a.params["ip"] }

// checksLink reports whether the address must move when its NIC fails.
func (a address) checksLink() bool { return effective.TruthOr(a.params["link_check"], true) }

func isAddress(agent resources.AgentID) bool { return risk.Of(agent) == risk.Address }

// addresses lists the enabled, uncloned virtual IPs of the two machines, in the order of the configuration.
func (p *Loop) addresses(peer string) (all []address) {
	newest := p.Known(p.cfg.Store.Snapshot()).CIB
	view := effective.Read(newest.Root(), time.Now())
	onPeer := command.RecordOf(newest, peer).MayRun()
	onSelf := command.RecordOf(newest, p.cfg.Name).MayRun()
	onAuxiliaries := p.onAuxiliaries(newest) // on further nodes, which have no vote
	for _, resource := range view.Resources() {
		if !isSingleEnabledAddress(view, resource) {
			continue
		}
		id := resource.ID
		a := address{id: id, activeHere: p.isActive(id), recordedOnPeer: slices.Contains(onPeer, id)}
		// An answer for an address that another node runs says nothing about the peer.
		onEitherMachine := a.activeHere || a.recordedOnPeer
		if !onEitherMachine && slices.Contains(onAuxiliaries, id) {
			continue
		}
		a.recordedOnEither = a.recordedOnPeer || slices.Contains(onSelf, id)
		a.params = view.Params(resource, view.Node(p.cfg.Name))
		all = append(all, a)
	}
	return all
}

func isSingleEnabledAddress(view *effective.View, r effective.Resource) bool {
	if _, cloned := view.Cloned(r); cloned || r.Kind != model.Primitive {
		return false
	}
	return isAddress(r.Agent()) && effective.TargetRole(view.Meta(r)) != effective.RoleStopped
}

func (p *Loop) isActive(id string) bool {
	return slices.ContainsFunc(p.cfg.Executor.Active(), func(active *executor.Active) bool { return active.ID == id })
}

// onAuxiliaries lists the resources that may be running on the further nodes of the cluster, which have no vote.
func (p *Loop) onAuxiliaries(c *cib.CIB) (ids []string) {
	for _, server := range p.cfg.Store.Servers() {
		if server.Auxiliary {
			ids = append(ids, command.RecordOf(c, server.Node).MayRun()...)
		}
	}
	return ids
}

// attachments is how this machine is connected to the networks of the virtual IPs.
type attachments struct {
	addresses    []address
	nics         []pair.Attachment // nics[i] is the device of addresses[i]
	defaultRoute pair.Attachment
}

// findAttachments finds the device of each address, and which tie-breakers are its neighbours. It sends nothing.
func (p *Loop) findAttachments(addresses []address, tieBreakers []string) attachments {
	at := attachments{addresses: addresses, defaultRoute: p.cfg.Wire.Attachment(nil, tieBreakers)}
	for _, a := range addresses {
		at.nics = append(at.nics, p.cfg.Wire.Attachment(a.params, tieBreakers))
	}
	return at
}

// uplinks returns the devices by which this machine serves its clients.
func (at attachments) uplinks() pair.Uplinks { return pair.ChooseUplinks(at.nics, at.defaultRoute) }

func (at attachments) neighbours() []pair.Neighbour { return at.uplinks().Neighbours(at.virtualIPs()) }

func (at attachments) virtualIPs() (ips []string) {
	for _, a := range at.addresses {
		ips = append(ips, a.ip())
	}
	return ips
}

// resolve asks the neighbours by ARP, and waits up to detect-within for the first answer.
func (p *Loop) resolve(ctx context.Context, neighbours []pair.Neighbour) pair.Answer {
	awaitAnswer := p.startResolving(ctx, neighbours, p.cfg.Timing.DetectWithin)
	return awaitAnswer()
}

// startResolving asks the neighbours by ARP in the background. The caller must call awaitAnswer. That returns when one
// has answered, or else when minWait has passed since the start.
func (p *Loop) startResolving(
	ctx context.Context, neighbours []pair.Neighbour, minWait time.Duration,
) (awaitAnswer func() pair.Answer) {
	if len(neighbours) == 0 {
		return func() pair.Answer { return pair.Unasked }
	}
	ctx, cancel := context.WithCancel(ctx)
	waitUntil := time.Now().Add(minWait)
	var answered atomic.Bool
	var requests sync.WaitGroup
	for _, neighbour := range neighbours {
		requests.Go(func() {
			if p.cfg.Wire.Resolve(ctx, neighbour) {
				answered.Store(true)
				cancel()
			}
		})
	}
	return func() pair.Answer {
		wake.Sleep(ctx, time.Until(waitUntil))
		cancel()
		requests.Wait()
		return answerOf(answered.Load())
	}
}

// pingRounds is how often each host is pinged before it counts as silent.
const pingRounds = 3

// ping returns as soon as one of the hosts answers, and after the timeout at the latest.
func (p *Loop) ping(ctx context.Context, hosts []string, timeout time.Duration) pair.Answer {
	if len(hosts) == 0 {
		return pair.Unasked
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answered atomic.Bool
	var requests sync.WaitGroup
	for round := range pingRounds {
		delay := timeout * time.Duration(round) / pingRounds // spreads the rounds evenly
		for _, host := range hosts {
			requests.Go(func() {
				if wake.Sleep(ctx, delay) && p.cfg.Wire.Ping(ctx, host) {
					answered.Store(true)
					cancel()
				}
			})
		}
	}
	requests.Wait()
	return answerOf(answered.Load())
}

func answerOf(answered bool) pair.Answer {
	if answered {
		return pair.Answered
	}
	return pair.Unanswered
}

// These are the values of testRelay; see [Wire.Responders].
const (
	withRelayTest    = true
	withoutRelayTest = false
)

// probeARP asks the network who has a virtual IP.
func (p *Loop) probeARP(ctx context.Context, a address, testRelay bool) pair.Probe {
	responders, err := p.cfg.Wire.Responders(ctx, a.params, testRelay)
	if err != nil {
		p.cfg.Log.Debug("cannot check whether an address is in use on the network", "err", err)
	}
	return pair.Probe{
		ID:                a.id,
		IP:                a.ip(),
		RunsHere:          a.activeHere,
		RunsOnPeer:        a.recordedOnPeer,
		DuplicateCheckOff: a.params["duplicate_check"] == "off",
		Asked:             err == nil,
		Responders:        responders,
	}
}

// announceAddresses sends gratuitous ARP for this machine's virtual IPs, for which the peer may have answered too.
func (p *Loop) announceAddresses() {
	for _, active := range p.cfg.Executor.Active() {
		if isAddress(active.Op.Agent) {
			p.cfg.Wire.Announce(active.Op.Params)
		}
	}
}
