package standby

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
)

// This file checks the virtual IPs that this node holds: whether clients get answers, whether another machine answers too, and
// whether the standbys would serve. Another node, the prober, plays the client. Package readiness judges the results.

const (
	// parallelAddresses bounds the connections of a node with many addresses.
	parallelAddresses = 16
	// clientWait is how long to watch for a real client, after a probe has failed.
	clientWait = 2500 * time.Millisecond
	// retryDelay keeps one lost packet, or a server that is just opening its port, from being a fault.
	retryDelay = 500 * time.Millisecond
)

// localAddress is a virtual IP of this node, with what has been learned since it has arrived.
type localAddress struct {
	*Checker
	readiness.Address
	arrived time.Time        // when this node began to check it
	ports   []readiness.Port // the client ports of the last inspection, with their history
	// polledPorts are the working TCP ports, which get a handshake between the full inspections.
	polledPorts []readiness.Port
	seen        []readiness.Observation // of the last inspection
	// offer is what the servers' configuration says. nextOffer is not nil while that is being read.
	offer      usage.Offer
	nextOffer  chan *usage.Offer
	visits     []*visit
	host       readiness.Host
	standbys   map[string]standbyState // by node
	hasChanged bool                    // the Address has, since the last inspection
	hasWorked  bool                    // it has served at some time since it arrived
	// failsWhileStarting is true if the last inspection has found a fault, but the server may not have been up yet.
	failsWhileStarting bool
	// firstAnswers has the MAC addresses of other machines that answered the first query for the address; nil before that.
	firstAnswers []string
}

// addressRound updates the set of this node's addresses from the CIB, and checks them in parallel.
func (c *Checker) addressRound(ctx context.Context, why trigger) {
	current, titles := map[string]*localAddress{}, map[checkID]string{}
	var all []*localAddress
	for _, a := range c.layout().addresses {
		if a.Node != c.cfg.Node {
			continue
		}
		h := c.addresses[a.Resource]
		if h == nil || clientConfig(h.Address) != clientConfig(a) {
			h = &localAddress{Checker: c, arrived: time.Now(), ports: c.takeHandover(a)}
		}
		if !reflect.DeepEqual(h.Address, a) {
			for _, s := range a.Standbys {
				hasNewDirector := s.Directs && !slices.Contains(h.Standbys, s) // if so, check that standby again
				c.results.with(h.id(readiness.Ports, s.Node), func(e *entry) { e.inconclusive = e.inconclusive || hasNewDirector })
			}
			h.Address, h.polledPorts, h.hasChanged = a, nil, true
		}
		current[a.Resource] = h
		all = append(all, h)
		for _, id := range h.checks() {
			titles[id] = a.Title
		}
	}
	for resource, h := range c.addresses {
		if current[resource] == nil { // keep the history of its ports: the address may only be restarting
			c.saveHandover(standbyRequest{Resource: resource, Config: clientConfig(h.Address), Ports: h.ports})
		}
	}
	c.addresses = current
	if len(c.layout().services) > 0 { // an empty CIB may only not have been read yet
		c.forgetDeletedAddresses()
	}
	c.assign(addressChecks, titles)
	for some := range slices.Chunk(all, parallelAddresses) {
		var running sync.WaitGroup
		for _, h := range some {
			running.Go(func() { c.recoverPanic(func() { h.round(ctx, why) }) })
		}
		running.Wait()
	}
}

// forgetDeletedAddresses drops the history of the resources that are no longer configured.
func (c *Checker) forgetDeletedAddresses() {
	services := c.layout().services
	c.history.update(func(h *history) {
		maps.DeleteFunc(h.Addresses, func(resource string, _ addressHistory) bool {
			return !slices.ContainsFunc(services, func(s readiness.Outline) bool { return slices.Contains(s.Resources, resource) })
		})
	})
}

// clientConfig returns a fingerprint of the settings that determine an address's ports. A change resets their history.
func clientConfig(a readiness.Address) string {
	return fmt.Sprint(a.Address, a.Ports, a.Behind, a.Checks)
}

func (h *localAddress) id(check readiness.Check, standby string) checkID {
	return checkID{readiness.Key{Check: check, Resource: h.Resource}, standby}
}

func (h *localAddress) checks() []checkID {
	ids := []checkID{h.id(readiness.Duplicate, "")}
	if h.SkipReason() != "" {
		return ids
	}
	for _, s := range h.Standbys {
		ids = append(ids, h.id(readiness.Ports, s.Node))
	}
	return append(ids, h.id(readiness.Reachable, ""), h.id(readiness.Certificate, ""))
}

// round runs all checks if one is due. Otherwise a recheck sends TCP handshakes and a few requests. If a handshake fails, all
// checks run at once; if a request does, they run with the next recheck.
func (h *localAddress) round(ctx context.Context, why trigger) {
	isDue := slices.ContainsFunc(h.checks(), func(id checkID) bool { return h.results.get(id).isDue(why) })
	isNew := time.Since(h.arrived) < confirmAfter
	mayStillStart := isNew && (h.polledPorts == nil || h.visits != nil && h.recheckVisits() == nil)
	switch {
	case isDue:
		h.inspect(ctx, why)
	case why != recheck, h.SkipReason() != "":
	case mayStillStart, h.hasChanged, !h.stillAnswers(ctx), h.checkRoute(ctx) != h.host.LacksRoute:
		h.inspect(ctx, why)
	case h.polledPorts != nil && h.send(ctx, h.recheckVisits()) == nil && ctx.Err() == nil:
		h.results.record(h.judge(), why)
		h.results.record(h.judgeCertificates(), why)
	}
}

func (h *localAddress) stillAnswers(ctx context.Context) bool {
	if h.polledPorts == nil {
		return true
	}
	got, err := h.probeFrom(ctx, cmp.Or(h.Prober, h.Node), h.polledPorts)
	return err == nil && !got.OnNIC && !slices.ContainsFunc(got.Replies, readiness.Reply.Failed)
}

// inspect runs all checks of the address, and records their findings.
func (h *localAddress) inspect(ctx context.Context, why trigger) {
	// A service that fails may restart or move again and again. Its outage gets one warm-up in all.
	isLongOutage := h.recall().unservedFor() >= warmUp
	mayBeStarting := why != userRequest && !h.hasWorked && time.Since(h.arrived) < warmUp && !isLongOutage
	failedWhileStarting := h.failsWhileStarting || isLongOutage && !h.hasWorked
	record := func(f readiness.Finding) {
		if _, faulty := f.Problem(); f.Check == readiness.Reachable {
			h.hasWorked = h.hasWorked || f.Verdict == readiness.Passed
			if f.Verdict != readiness.Unanswered {
				isUnserved := f.Verdict == readiness.Faulty || h.hasFailingVisit()
				h.remember(func(past *addressHistory) { past.noteResult(!isUnserved) })
			}
			h.failsWhileStarting = faulty && mayBeStarting && !f.Confirmed
			if h.failsWhileStarting {
				f = f.With(readiness.Unanswered, "its server may still be starting: "+f.Detail)
			} else if failedWhileStarting && !mayBeStarting { // the fault has lasted for the whole warm-up
				f.Confirmed = true
			}
		}
		if ctx.Err() == nil {
			h.results.record(f, why)
		}
	}
	record(h.checkDuplicates(ctx))
	if h.SkipReason() != "" {
		return
	}
	seen, err := h.observe(ctx)
	if err != nil {
		record(readiness.Finding{Key: h.id(readiness.Reachable, "").Key, Node: h.Node}.With(readiness.Unanswered, err.Error()))
		return
	}
	h.seen, h.ports, h.polledPorts, h.hasChanged = seen, nil, nil, false
	for _, one := range seen {
		h.ports = append(h.ports, one.Port)
		if !one.UDP && !one.Remote.Failed() && h.Serves(one) {
			h.polledPorts = append(h.polledPorts, one.Port)
		}
	}
	h.refreshOffer(ctx, h.ports)
	h.planVisits()
	if err := h.send(ctx, h.inspectionVisits(why)); err != nil {
		record(readiness.Finding{Key: h.id(readiness.Reachable, "").Key, Node: h.Node}.With(readiness.Unanswered, err.Error()))
		return
	}
	h.inspectHost(ctx)
	record(h.judge()) // record now, as a standby may be slow; what that shows is added below
	record(h.judgeCertificates())
	h.inspectStandbys(ctx, record)
	record(h.judge())
	h.steer(ctx)
}

// judge returns the [readiness.Reachable] finding from the last results.
func (h *localAddress) judge() readiness.Finding {
	return h.JudgeHost(h.Judge(h.withVisits(), h.openStandby()), h.host)
}

// openStandby returns a standby whose client ports have passed their last check; "" if there is none.
func (h *localAddress) openStandby() string {
	for _, s := range h.Standbys {
		if h.results.get(h.id(readiness.Ports, s.Node)).finding.Verdict == readiness.Passed {
			return s.Node
		}
	}
	return ""
}

// checkDuplicates asks the network whether another machine answers for the address. It sends nothing while another node
// may be taking the address, because that node would take the probe for a conflict.
func (h *localAddress) checkDuplicates(ctx context.Context) readiness.Finding {
	f := readiness.Finding{Key: h.id(readiness.Duplicate, "").Key, Node: h.Node}
	var holders []string
	for _, s := range h.Standbys {
		got, err := h.probeFrom(ctx, s.Node, nil)
		if err != nil {
			return f.With(readiness.Unanswered, err.Error())
		}
		if got.OnNIC {
			holders = append(holders, s.Node)
		}
	}
	if !h.layout().allOnline || !client.IsLocal(h.Address.Address) {
		return f.With(readiness.Passed, "")
	}
	macs, proxies := h.cfg.Responders(ctx, h.Params)
	return h.judgeDuplicates(f, macs, proxies, holders)
}

// judgeDuplicates judges the other machines that answer for the address. macs are certain conflicts. proxies may be routers doing
// proxy ARP, and are accepted if they have answered from the start. holders are the standbys that have the address.
func (h *localAddress) judgeDuplicates(f readiness.Finding, macs, proxies, holders []string) readiness.Finding {
	if h.firstAnswers == nil {
		h.firstAnswers = append([]string{}, slices.Concat(macs, proxies)...)
	}
	describe := func(macs []string) string {
		return fmt.Sprintf("The MAC address %s answers for %s", strings.Join(macs, " and "), h.Address.Address)
	}
	isNew := func(mac string) bool { return !slices.Contains(h.firstAnswers, mac) }
	switch {
	case macs != nil && holders != nil:
		return f.With(readiness.Faulty, describe(macs)+", which is also on "+strings.Join(holders, " and "))
	case macs != nil:
		return f.With(readiness.Faulty, describe(macs))
	case slices.ContainsFunc(proxies, isNew):
		f.Remedy = `If it is a router that answers by proxy, run "systemctl reload systoled" on ` + h.Node + "."
		return f.With(readiness.Faulty, describe(proxies))
	case proxies != nil:
		return f.With(readiness.Noted, describe(proxies)+" too, and is taken for a router")
	}
	return f.With(readiness.Passed, "")
}

// observe has the prober try all client ports, and examines further those that do not answer.
func (h *localAddress) observe(ctx context.Context) ([]readiness.Observation, error) {
	sockets := socketsOf(h.Address, h.layout())
	ports := withHistory(notTakenOver(h.ports, sockets), clientPorts(h.Address, sockets, time.Since(h.arrived)))
	replies := make([]readiness.Reply, len(ports))
	if h.Prober != "" {
		switch got, err := h.probeFrom(ctx, h.Prober, ports); {
		case err != nil:
			return nil, err
		default:
			replies = got.Replies
		}
	}
	var seen []readiness.Observation
	for i, p := range ports {
		seen = append(seen, readiness.Observation{Port: p, Remote: replies[i]})
	}
	var running sync.WaitGroup
	for i := range seen {
		running.Go(func() { h.examine(ctx, &seen[i]) })
	}
	running.Wait()
	return seen, ctx.Err()
}

// examine completes the observation of one port. If an important port has failed, it retries, probes from this node,
// and watches for real clients, to distinguish a dead server from a firewall that blocks only the prober.
func (h *localAddress) examine(ctx context.Context, o *readiness.Observation) {
	probeLocally := func() {
		if !o.Forwarded { // behind LVS this node may be a real server, and would only answer itself
			o.Local = h.probe(ctx, h.Address, h.Address.Address, o.Port)
		}
	}
	if o.Remote.Outcome == "" { // no remote probe could be sent
		probeLocally()
	}
	mayMatter := o.Certainty >= readiness.Likely || o.Answered
	if mayMatter && (o.Remote.Failed() || o.Local.Failed()) {
		watching, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { o.Clients = h.answersLastStandby(watching, o.Port) || h.hasClients(watching, o.Port) })
		time.Sleep(retryDelay)
		running.Go(probeLocally)
		if reply := h.probeAgain(ctx, *o); reply.Outcome == readiness.Accepted {
			o.Remote = reply
			stop()
		}
		running.Wait()
		stop()
		if o.Remote.Failed() && !o.Clients && !o.Visited {
			o.OpenCommand, _ = openCommand(ctx, o.Port)
		}
	}
	isAccepted := o.Remote.Outcome == readiness.Accepted || h.Prober == "" && o.Local.Outcome == readiness.Accepted
	o.Answered = o.Answered && !o.Clients || o.Remote.Outcome == readiness.Accepted // cleared if only the prober is shut out
	o.Visited = !isAccepted && (o.Visited || o.Clients)
}

// probeAgain repeats a failed probe. It returns the old reply if the probe had not failed, or cannot be repeated.
func (h *localAddress) probeAgain(ctx context.Context, o readiness.Observation) readiness.Reply {
	if o.Remote.Failed() {
		if got, err := h.probeFrom(ctx, h.Prober, []readiness.Port{o.Port}); err == nil {
			return got.Replies[0]
		}
	}
	return o.Remote
}

// answersLastStandby probes from a third node, which counts as a client, because the firewall may block only the prober.
func (h *localAddress) answersLastStandby(ctx context.Context, p readiness.Port) bool {
	if len(h.Standbys) < 2 {
		return false
	}
	got, err := h.probeFrom(ctx, h.Standbys[len(h.Standbys)-1].Node, []readiness.Port{p})
	return err == nil && got.Replies[0].Outcome == readiness.Accepted
}

func (h *localAddress) hasClients(ctx context.Context, p readiness.Port) bool {
	ports := footprint.Ports{TCP: []uint16{p.Number}}
	if p.UDP {
		ports = footprint.Ports{UDP: ports.TCP}
	}
	has, _ := footprint.AnswersOthers(ctx, h.Address.Address, ports, clientWait) // an error means that none was seen
	return has
}
