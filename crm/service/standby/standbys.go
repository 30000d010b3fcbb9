package standby

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/support/client"
	"systole/crm/readiness"
	"systole/crm/service/inspect"
	"systole/crm/view/lists"
)

// This file finds out whether the standbys of a virtual IP, the nodes that could take it over, would serve its clients.
// It runs on the holder, the node that has the address. The holder probes the client ports at each standby's own
// address, and asks the standby to send the clients' requests (visits.go) to its own servers.

// standbyState is what the last inspection has shown of a standby.
type standbyState struct {
	// passes is true if all pages that have ever worked were seen to work there. fails is true if one was seen to fail.
	passes, fails bool
	routed        bool // it has a default route
	// closed is the finding that its firewall would turn clients away, or "". It means nothing unless probed is true.
	closed string
	probed bool
}

// inspectStandbys inspects all standbys, and sends them the history of the address if that has changed.
func (h *localAddress) inspectStandbys(ctx context.Context, record func(readiness.Finding)) {
	before, states := h.recall(), make([]standbyState, len(h.Standbys))
	var running sync.WaitGroup
	for i, s := range h.Standbys {
		running.Go(func() {
			var f readiness.Finding
			f, states[i] = h.inspectStandby(ctx, s)
			record(h.checkSync(ctx, s, f))
		})
	}
	running.Wait()
	h.standbys = map[string]standbyState{}
	after := h.remember(func(past *addressHistory) {
		for i, s := range h.Standbys {
			h.standbys[s.Node] = states[i]
			if states[i].probed {
				past.setClosed(s.Node, states[i].closed)
			}
		}
	})
	if !reflect.DeepEqual(before, after) {
		h.handOver(ctx, after)
	}
}

// inspectStandby probes a standby at its own address, on the ports that clients use here, and has it send itself their requests.
func (h *localAddress) inspectStandby(ctx context.Context, s readiness.Standby) (_ readiness.Finding, state standbyState) {
	f := readiness.Finding{Key: h.id(readiness.Ports, "").Key, Node: h.Node, Peer: s.Node}
	there, err := h.standbyPorts(ctx, s)
	switch {
	case err != nil:
		return f.With(readiness.Unanswered, err.Error()), state
	case !there.Own.IsValid() && there.Ports != nil:
		return f.With(readiness.NotChecked, "the ports of "+s.Node+", which has no address of its own in that network"), state
	}
	if state, err = h.visitStandby(ctx, s, there.Ports); err != nil {
		return f.With(readiness.Unanswered, err.Error()), state
	}
	f = h.JudgeStandby(s, there.Ports)
	state.probed = f.Verdict.Concludes()
	if f.Verdict == readiness.Faulty && slices.ContainsFunc(there.Ports, readiness.StandbyObservation.IsClosed) {
		state.closed, state.passes = f.Detail, false
	}
	return f, state
}

// standbyPorts asks a standby what listens at the client ports, and probes those ports at the standby's own address.
func (h *localAddress) standbyPorts(ctx context.Context, s readiness.Standby) (standbyResponse, error) {
	req := standbyRequest{Resource: h.Resource, Config: clientConfig(h.Address)}
	req.Ports = lists.Filter(h.ports, func(p readiness.Port) bool {
		hasServed := p.Answered || p.Visited
		return p.Certainty == readiness.Declared || (p.Certainty == readiness.Likely && hasServed)
	})
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	there, err := standbyRoute.Local(h.cfg.Node, h.describeStandby).Ask(ctx, h.cfg.Peers, s.Node, req)
	if err != nil || !there.Own.IsValid() {
		return there, err
	}
	var running sync.WaitGroup
	for i := range there.Ports {
		if o := &there.Ports[i]; !o.UDP || o.CoversOwn {
			running.Go(func() {
				if o.Reply = h.pacedProbe(ctx, h.Address, probeTarget{s.Node, there.Own, there.Limited}, o.Port); o.IsClosed() {
					o.OpenCommand, _ = openRoute.Ask(ctx, h.cfg.Peers, s.Node, o.Port) // the finding is valid without it
				}
			})
		}
	}
	running.Wait()
	return there, nil
}

// visitStandby has a standby send the requests to its own servers, and notes their faults in ports.
func (h *localAddress) visitStandby(ctx context.Context, s readiness.Standby, ports []readiness.StandbyObservation) (state standbyState, _ error) {
	past := h.recall()
	portOf := func(v *visit) int {
		return slices.IndexFunc(ports, func(o readiness.StandbyObservation) bool {
			return o.Number == v.Port && !o.UDP && o.CoversOwn && o.CoversAddress
		})
	}
	req := tryRequest{Resource: h.Resource, Own: true, History: &past}
	state.passes = true
	var asked []*visit
	for _, v := range h.visits {
		hasWorked := slices.Contains(past.Worked, v.url)
		serverRunsThere := s.Warm && !v.viaProber && portOf(v) >= 0
		mayAnnoy := v.guessed && !hasWorked // the server may log it as an error
		if serverRunsThere && !mayAnnoy {
			asked, req.Requests = append(asked, v), append(req.Requests, v.Request)
		} else if hasWorked && v.IsPage() { // a page that cannot be tried there is not known to work
			state.passes = false
		}
	}
	got, err := h.tryFrom(ctx, s.Node, req)
	if err != nil || got.Results == nil {
		return standbyState{routed: got.Routed}, err
	}
	state.routed = got.Routed
	for i, result := range got.Results {
		v, o := asked[i], &ports[portOf(asked[i])]
		hasWorked := slices.Contains(past.Worked, v.url)
		c := result.Certificate
		clientsGetCertificate := c != nil && hasWorked && h.getsClientsCertificate(v.Request)
		switch {
		case clientsGetCertificate && !validityOf(v.Request, c, h.Address.Address).IsValidAt(time.Now()):
			o.Fault = "has a certificate that has expired or is not valid yet"
		case v.hasLostName(c, past.Worked):
			o.Fault = "has a certificate that is not for " + v.Name
		case v.Protocol == client.Handshake:
			continue
		case worksNow(v.Request, result):
			h.remember(func(past *addressHistory) { past.addWorked(v.url) })
			continue
		case !hasWorked:
			continue
		case !result.Busy:
			o.Fault = "fails at " + v.url + ": " + result.Fault
		}
		// A busy server has no fault, so it neither passes nor fails.
		state.passes, state.fails = false, state.fails || o.Fault != ""
	}
	return state, nil
}

// openCommand returns the command that opens a port in this node's firewall; "" if no known firewall is active.
func openCommand(ctx context.Context, p readiness.Port) (string, error) {
	return strings.Join(inspect.ActiveFirewall(ctx).OpenCommands([]string{p.Rule()}, netip.AddrPort{}), " && "), nil
}
