package standby

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"systole/agents/support/client"
	"systole/crm/readiness"
	"systole/crm/service/previous"
	"systole/crm/view/lists"
)

// This file sends the real requests for a virtual IP, on its node and on the standbys, and keeps their results.

const (
	// visitsPerRound is how many working requests a recheck sends. More sites take turns.
	visitsPerRound = 4
	// parallelVisits keeps a round from taking all workers of a small server.
	parallelVisits = 4
	// outageAfter is how long a request must have failed. Two commands in quick succession are not two failures in a row.
	outageAfter = recheckInterval * 2 / 3
	// guessInterval is how often a request is repeated that the server may not understand, and has never answered.
	guessInterval = time.Hour
	// handshakeInterval is how often a certificate is fetched from a server whose pages a monitor requests.
	handshakeInterval = 25 * time.Second
	visitsTimeout     = client.TryWithin + 3*time.Second
)

// visit is a request with its last result.
type visit struct {
	request
	client.Result
	url                 string
	asked, failingSince time.Time
	// viaProber is true if only another node can send it. own is true if it goes to this node's own address, as a real server.
	viaProber, own bool
	closed         bool // its port is, on this node
}

// nameMark is the entry in the history which says that the certificate has been for the site's name. Many never are.
func (v *visit) nameMark() string { return v.url + " by name" }

// hasLostName reports whether a certificate is not for the site, although an earlier one was.
func (v *visit) hasLostName(c *client.Certificate, worked []string) bool {
	return c != nil && !c.Covers(v.Name) && slices.Contains(worked, v.nameMark())
}

// planVisits updates the requests from the ports that are open, and keeps the results of those that remain.
func (h *localAddress) planVisits() {
	var all []*visit
	offer := h.offer
	offer.Sites = h.recall().allSites()
	for _, o := range h.seen {
		if isOpen := o.Remote.Outcome == readiness.Accepted || o.Local.Outcome == readiness.Accepted || o.Clients; !isOpen {
			all = append(all, h.closedVisits(o.Port)...)
			continue
		}
		for _, r := range requestsAt(h.Address, o.Port, offer) {
			v := &visit{url: r.URL(h.Address.Address)}
			if i := slices.IndexFunc(h.visits, func(old *visit) bool { return old.url == v.url }); i >= 0 {
				v = h.visits[i]
			}
			v.request, v.viaProber, v.own, v.closed = r, o.Forwarded && !o.Listens, o.Forwarded && o.Listens, false
			all = append(all, v)
		}
	}
	h.visits = all
}

// closedVisits returns the earlier requests at a port that has closed. Only the standbys still get them.
func (h *localAddress) closedVisits(p readiness.Port) []*visit {
	closed := lists.Filter(h.visits, func(v *visit) bool { return v.Port == p.Number && !p.UDP })
	for _, v := range closed {
		*v = visit{request: v.request, url: v.url, viaProber: v.viaProber, closed: true}
	}
	return closed
}

// dueVisits returns the requests for an inspection.
func (h *localAddress) dueVisits(why trigger) []*visit {
	worked := h.recall().Worked
	return lists.Filter(h.visits, func(v *visit) bool {
		mayAnnoy := v.guessed && !slices.Contains(worked, v.url) && time.Since(h.arrived) > confirmAfter
		isDue := why == userRequest || !mayAnnoy || time.Since(v.asked) > guessInterval
		return isDue && !v.closed
	})
}

// nextVisits returns the requests for a recheck: those of the working ones that have waited longest.
func (h *localAddress) nextVisits() []*visit {
	worked := h.recall().Worked
	due := lists.Filter(h.visits, func(v *visit) bool {
		canWait := v.Protocol == client.Handshake && time.Since(v.asked) < handshakeInterval
		return !canWait && !v.closed && slices.Contains(worked, v.url)
	})
	slices.SortStableFunc(due, func(a, b *visit) int { return a.asked.Compare(b.asked) })
	return due[:min(len(due), visitsPerRound)]
}

// send sends some requests, and stores their results. It returns an error if one could not be sent.
func (h *localAddress) send(ctx context.Context, visits []*visit) error {
	errs := make([]error, len(visits))
	inParallel(len(visits), func(i int) {
		v, node := visits[i], h.Node
		if v.viaProber {
			node = h.Prober
		}
		got, err := h.tryFrom(ctx, node, tryRequest{Resource: h.Resource, Requests: []client.Request{v.Request}, Own: v.own})
		if errs[i] = err; err != nil || got.Results == nil {
			return
		}
		v.Result, v.asked = got.Results[0], time.Now()
		if v.Fault == "" {
			v.failingSince = time.Time{}
		} else if v.failingSince.IsZero() {
			v.failingSince = v.asked
		}
	})
	h.remember(func(past *addressHistory) {
		for _, v := range visits {
			if !v.asked.IsZero() && worksNow(v.Request, v.Result) {
				past.addWorked(v.url)
			}
			if v.Certificate != nil && v.Certificate.Covers(v.Name) {
				past.addWorked(v.nameMark())
			}
		}
	})
	return errors.Join(errs...)
}

// worksNow reports whether a result is worth remembering. A certificate that clients reject is not.
func worksNow(r client.Request, result client.Result) bool {
	return result.Works() && (result.Certificate == nil || r.Name == "" || validityOf(r, result.Certificate, netip.Addr{}).IsValidAt(time.Now()))
}

func inParallel(count int, do func(i int)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, parallelVisits)
	for i := range count {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			do(i)
		})
	}
	running.Wait()
}

// withVisits returns the last observations of the ports, with the last results of their requests.
func (h *localAddress) withVisits() []readiness.Observation {
	seen, worked := slices.Clone(h.seen), h.recall().Worked
	// An outage that is open has had its two failures, perhaps before the daemon was reloaded.
	isDown := h.results.get(h.id(readiness.Reachable, "")).isOutage()
	hasLasted := isDown || h.recall().unservedFor() >= warmUp
	for i := range seen {
		o := &seen[i]
		o.Monitored = isMonitored(h.Address, o.Port)
		for _, v := range h.visits {
			if v.Port == o.Number && !o.UDP && v.Protocol != client.Handshake && !v.asked.IsZero() {
				fault := v.Fault
				if isDown && v.Busy { // a server that is busy with failing has not recovered
					fault = "no answer in time"
				}
				o.Visits = append(o.Visits, readiness.Visit{URL: v.url, Named: v.Name != "", IsPage: v.IsPage(), Fault: fault,
					HasWorked: slices.Contains(worked, v.url), Lasts: hasLasted || v.asked.Sub(v.failingSince) >= outageAfter})
			}
		}
	}
	return seen
}

func (h *localAddress) hasFailingVisit() bool {
	return slices.ContainsFunc(h.withVisits(), func(o readiness.Observation) bool { return slices.ContainsFunc(o.Visits, readiness.Visit.Fails) })
}

// judgeCertificates judges those that the requests have got, and those that the configuration names.
func (h *localAddress) judgeCertificates() readiness.Finding {
	var offered []readiness.Validity
	var unnamed []readiness.Port
	worked := h.recall().Worked
	for _, v := range h.visits {
		switch {
		case v.Certificate == nil:
		case h.isEvidence(v.Request):
			one := validityOf(v.Request, v.Certificate, h.Address.Address)
			one.ClientsGetIt = v.declared || len(h.offer.Certificates) == 1 || slices.Contains(worked, v.url)
			if v.hasLostName(v.Certificate, worked) {
				one.OtherName = v.Certificate.Names[0]
			}
			offered = append(offered, one)
		default:
			unnamed = append(unnamed, readiness.Port{Number: v.Port})
		}
	}
	return h.JudgeCertificates(append(offered, h.offer.Certificates...), slices.Compact(unnamed), time.Now())
}

// isEvidence reports whether clients get the same certificate as a request. Without a name, that is certain only if there is one.
func (h *localAddress) isEvidence(r client.Request) bool {
	return r.Name != "" || len(h.offer.Certificates) == 1
}

func validityOf(r client.Request, c *client.Certificate, address netip.Addr) readiness.Validity {
	name := r.Name
	if name == "" {
		name = c.Names[0]
	}
	return readiness.Validity{Subject: fmt.Sprintf("of %s at %s", name, netip.AddrPortFrom(address, r.Port)), From: c.NotBefore, Till: c.NotAfter}
}

func (h *localAddress) recall() addressHistory { return h.remember(func(*addressHistory) {}) }

func (h *localAddress) remember(change func(*addressHistory)) addressHistory {
	return h.history.updateAddress(h.Resource, h.Address.Address, change)
}

// tryRequest asks a node to send some requests to a virtual IP.
type tryRequest struct {
	Resource string
	Requests []client.Request
	// Own replaces the virtual IP with the node's own address in that network.
	Own bool
	// History is set by the holder for a standby, which keeps it for a failover.
	History *addressHistory `json:",omitempty"`
}

type tryResponse struct {
	// Results has one for each request. It is nil if the node cannot send them.
	Results []client.Result
	// Routed is true if the node has a default route for the address.
	Routed bool
}

func (h *localAddress) tryFrom(ctx context.Context, node string, req tryRequest) (tryResponse, error) {
	if node == "" {
		return tryResponse{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, visitsTimeout*time.Duration(1+len(req.Requests)/parallelVisits))
	defer cancel()
	got, err := tryRoute.Local(h.cfg.Node, h.try).Ask(ctx, h.cfg.Peers, node, req)
	if previous.LacksRequest(err) {
		return tryResponse{}, nil
	}
	return got, err
}

// try answers a tryRequest.
func (c *Checker) try(ctx context.Context, req tryRequest) (got tryResponse, _ error) {
	a, err := c.address(ctx, req.Resource)
	if err != nil {
		return got, err
	}
	if req.History != nil {
		got.Routed = c.hasRoute(ctx, a.Address)
		c.history.updateAddress(a.Resource, a.Address, func(own *addressHistory) {
			worked := own.Worked // the holder may be a new machine, which knows less
			*own = req.History.clone()
			own.addWorked(worked...)
		})
	}
	to := a.Address
	if req.Own {
		to = ownAddress(ctx, a.Address)
	}
	if answersItself := !req.Own && a.Node != c.cfg.Node && client.IsLocal(to); answersItself || !to.IsValid() {
		return got, nil
	}
	got.Results = make([]client.Result, len(req.Requests))
	inParallel(len(req.Requests), func(i int) { got.Results[i] = req.Requests[i].Try(ctx, to) })
	return got, ctx.Err()
}
