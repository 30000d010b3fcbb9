package standby

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/view/lists"
)

// This file surveys the virtual IPs that this node holds: whether their ports answer, and whether another machine answers too.
// Another node, the prober, plays the client. The results go to each address's watcher, which requests the pages and judges.

const (
	// parallelAddresses bounds the connections of a node with many addresses.
	parallelAddresses = 16
	// clientWait is how long to watch for a real client, after a probe has failed.
	clientWait = 2500 * time.Millisecond
	// retryDelay keeps one lost packet, or a server that is just opening its port, from being a fault.
	retryDelay = 500 * time.Millisecond
)

// routeMakers are the agents that may add or remove a default route as part of a service.
var routeMakers = []string{"Route", "notify", "script"}

// localAddress is a virtual IP of this node, with what its surveys have shown since it has arrived.
type localAddress struct {
	*Checker
	readiness.Address
	watcher *watcher
	arrived time.Time        // when this node began to check it
	ports   []readiness.Port // the client ports of the last inspection, with their history
	// polledPorts are the working TCP ports, which get a handshake between the full inspections.
	polledPorts []readiness.Port
	survey      pages.Survey // of the last inspection
	// firstAnswers has the MAC addresses of other machines that answered the first query for the address; nil before that.
	firstAnswers []string
}

// addressRound updates the set of this node's addresses from the CIB, and checks them in parallel.
func (c *Checker) addressRound(ctx context.Context, why trigger) {
	current, titles := map[string]*localAddress{}, map[checkID]string{}
	var all []*localAddress
	for _, a := range lists.Filter(c.layout().addresses, func(a readiness.Address) bool { return a.Node == c.cfg.Node }) {
		h := c.addresses[a.Resource]
		if h == nil || clientConfig(h.Address) != clientConfig(a) {
			h = &localAddress{Checker: c, arrived: time.Now(), ports: c.takeHandover(a)}
		}
		h.Address, current[a.Resource], all = a, h, append(all, h)
		for _, id := range h.checks() {
			titles[id] = a.Title
		}
	}
	for resource, h := range c.addresses {
		if current[resource] == nil { // keep the history of its ports: the address may only be restarting
			c.saveHandover(standbyRequest{Resource: resource, Config: clientConfig(h.Address), Ports: h.ports})
		}
		if current[resource] != h {
			h.watcher.stop()
		}
	}
	c.addresses = current
	c.forgetDeletedAddresses()
	c.assign(addressChecks, titles)
	watchers := map[string]*watcher{}
	for _, h := range all {
		if h.watcher == nil {
			h.watcher = c.newWatcher(ctx, h.Address)
		}
		watchers[h.Resource] = h.watcher
	}
	c.mu.Lock()
	c.watchers = watchers
	c.mu.Unlock()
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
	l := c.layout()
	if c.hasSeenServices = c.hasSeenServices || len(l.services) > 0; !c.hasSeenServices { // the log may not have been replayed yet
		return
	}
	c.history.update(func(h *history) {
		maps.DeleteFunc(h.Addresses, func(resource string, _ pages.History) bool {
			return !slices.ContainsFunc(l.services, func(s readiness.Outline) bool { return slices.Contains(s.Resources, resource) })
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

// round inspects the address if that is due. Otherwise a recheck only sends TCP handshakes, and inspects if one fails.
func (h *localAddress) round(ctx context.Context, why trigger) {
	h.watcher.observe(nil) // it may have been paused
	isWanted := h.watcher.needsInspection.Swap(false)
	if h.watcher.needsFreshResults.Swap(false) || why == userRequest {
		isWanted = true
		h.watcher.observe(pages.Demand{ByUser: why == userRequest})
	}
	isDue := slices.ContainsFunc(h.checks(), func(id checkID) bool { return h.results.get(id).isDue(why) })
	isNew := time.Since(h.arrived) < confirmAfter
	mayStillStart := isNew && h.results.get(h.id(readiness.Reachable, "")).finding.Verdict == readiness.NotChecked
	switch {
	case isDue, isWanted:
		h.inspect(ctx, why)
	case why != recheck, h.SkipReason() != "":
	case mayStillStart, !h.stillAnswers(ctx), h.hasRoute(ctx, h.Address.Address) != h.survey.HasRoute:
		h.inspect(ctx, why)
	case h.polledPorts != nil:
		h.survey.Offer = h.offerOf(ctx, h.Address, h.ports)
		h.watcher.observe(h.survey)
	}
}

func (h *localAddress) stillAnswers(ctx context.Context) bool {
	if h.polledPorts == nil {
		return true
	}
	got, err := h.probeFrom(ctx, cmp.Or(h.Prober, h.Node), h.polledPorts)
	return err == nil && !got.OnNIC && !slices.ContainsFunc(got.Replies, readiness.Reply.Failed)
}

// inspect surveys this node and the standbys.
func (h *localAddress) inspect(ctx context.Context, why trigger) {
	if duplicates := h.checkDuplicates(ctx); ctx.Err() == nil {
		h.results.record(duplicates, why)
	}
	if h.SkipReason() != "" {
		return
	}
	seen, err := h.observe(ctx)
	if err != nil {
		h.watcher.observe(pages.Survey{Error: err.Error()})
		return
	}
	h.ports, h.polledPorts = nil, nil
	for _, one := range seen {
		h.ports = append(h.ports, one.Port)
		if !one.UDP && !one.Remote.Failed() && h.Serves(one) {
			h.polledPorts = append(h.polledPorts, one.Port)
		}
	}
	h.surveyHolder(ctx, seen)
	var running sync.WaitGroup
	for _, s := range h.Standbys {
		running.Go(func() { h.watcher.observe(h.surveyStandby(ctx, s)) })
	}
	running.Wait()
}

// surveyHolder completes the survey of this node, given what has been seen of its ports.
func (h *localAddress) surveyHolder(ctx context.Context, seen []readiness.Observation) {
	s := pages.Survey{Ports: seen, Offer: h.offerOf(ctx, h.Address, h.ports), Own: ownAddress(ctx, h.Address.Address),
		HasRoute: h.hasRoute(ctx, h.Address.Address), RoutesMayChange: h.layout().makesRoutes}
	_, past, _ := h.watcher.snapshot()
	mayLackRoute, mayBeClosed := past.Routed && !s.HasRoute && !s.RoutesMayChange, h.Prober == "" && past.Closed[h.Node] != ""
	if mayLackRoute || mayBeClosed { // only a real client can refute these
		isUsed := func(p readiness.Port) bool { return p.Certainty >= readiness.Likely && h.hasClients(ctx, p) }
		s.HasClients = h.survey.HasClients && h.survey.HasRoute == s.HasRoute || slices.ContainsFunc(h.ports, isUsed)
	}
	h.survey = s
	h.watcher.observe(s)
}

// hasRoute reports whether this node has a default route for an address, with a router that answers.
func (c *Checker) hasRoute(ctx context.Context, address netip.Addr) bool {
	return footprint.HasDefaultRoute(address) && (c.cfg.SilentGateways == nil || !c.cfg.SilentGateways(ctx, address))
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
