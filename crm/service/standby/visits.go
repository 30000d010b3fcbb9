package standby

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"systole/agents/support/client"
	"systole/crm/readiness"
	"systole/crm/view/lists"
)

// This file sends real requests to a virtual IP, such as for a web page, and keeps their results; a request with its
// result is a visit. requests.go chooses the requests. A full inspection of the address sends nearly all of them, and
// the frequent rechecks between two inspections send a few in turn. The certificates that they fetch are judged too.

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
	// batchTimeout is how long a node may take for parallelVisits requests.
	batchTimeout = client.TryWithin + 3*time.Second
)

// visit is a request with its last result.
type visit struct {
	request
	client.Result
	url                 string
	asked, failingSince time.Time
	// viaProber is true if only the prober, the other node that plays the client, can send it: a director (an LVS load
	// balancer) forwards the port, and nothing listens here.
	viaProber bool
	// own is true if it goes to this node's own address, because this node is also a real server of its director.
	own    bool
	closed bool // its port is closed on this node
}

// nameMatchedEntry is the entry in [addressHistory.Worked] which says that the certificate has once matched the site's
// name. Many never do, so a mismatch is a fault only after that.
func (v *visit) nameMatchedEntry() string { return v.url + " by name" }

// hasLostName reports whether a certificate is not for the site, although an earlier one was.
func (v *visit) hasLostName(c *client.Certificate, worked []string) bool {
	return c != nil && !c.Covers(v.Name) && slices.Contains(worked, v.nameMatchedEntry())
}

// planVisits updates the requests from the ports that are open, and keeps the results of those that remain.
func (h *localAddress) planVisits() {
	var all []*visit
	offer := h.offer
	offer.Sites = h.recall().allSites()
	for _, o := range h.seen {
		isOpen := o.Remote.Outcome == readiness.Accepted || o.Local.Outcome == readiness.Accepted || o.Clients
		if !isOpen {
			all = append(all, h.closeVisits(o.Port)...)
			continue
		}
		for _, r := range requestsAt(h.Address, o.Port, offer) {
			v := &visit{url: r.URL(h.Address.Address)}
			if i := slices.IndexFunc(h.visits, func(old *visit) bool { return old.url == v.url }); i >= 0 {
				v = h.visits[i]
			}
			v.request, v.closed = r, false
			v.viaProber = o.Forwarded && !o.Listens
			v.own = o.Forwarded && o.Listens
			all = append(all, v)
		}
	}
	h.visits = all
}

// closeVisits marks the visits at a port as closed, drops their results, and returns them. Only the standbys still get
// these requests.
func (h *localAddress) closeVisits(p readiness.Port) []*visit {
	closed := lists.Filter(h.visits, func(v *visit) bool { return v.Port == p.Number && !p.UDP })
	for _, v := range closed {
		*v = visit{request: v.request, url: v.url, viaProber: v.viaProber, closed: true}
	}
	return closed
}

// inspectionVisits returns the requests for a full inspection. A guessed request that has never worked may fill the
// server's log, so once the address has settled here, it is sent only every guessInterval, or when a user asks.
func (h *localAddress) inspectionVisits(why trigger) []*visit {
	worked := h.recall().Worked
	return lists.Filter(h.visits, func(v *visit) bool {
		mayAnnoy := v.guessed && !slices.Contains(worked, v.url) && time.Since(h.arrived) > confirmAfter
		isDue := why == userRequest || !mayAnnoy || time.Since(v.asked) > guessInterval
		return isDue && !v.closed
	})
}

// recheckVisits returns the requests for a recheck: those of the working ones that have waited longest.
func (h *localAddress) recheckVisits() []*visit {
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
	var sending errgroup.Group
	sending.SetLimit(parallelVisits)
	for _, v := range visits {
		sending.Go(func() error { return h.sendOne(ctx, v) })
	}
	err := sending.Wait()
	h.remember(func(past *addressHistory) {
		for _, v := range visits {
			if !v.asked.IsZero() && worksNow(v.Request, v.Result) {
				past.addWorked(v.url)
			}
			if v.Certificate != nil && v.Certificate.Covers(v.Name) {
				past.addWorked(v.nameMatchedEntry())
			}
		}
	})
	return err
}

func (h *localAddress) sendOne(ctx context.Context, v *visit) error {
	node := h.Node
	if v.viaProber {
		node = h.Prober
	}
	got, err := h.tryFrom(ctx, node, tryRequest{Resource: h.Resource, Requests: []client.Request{v.Request}, Own: v.own})
	if err != nil || got.Results == nil {
		return err
	}
	v.Result, v.asked = got.Results[0], time.Now()
	if v.Fault == "" {
		v.failingSince = time.Time{}
	} else if v.failingSince.IsZero() {
		v.failingSince = v.asked
	}
	return nil
}

// worksNow reports whether a result is worth remembering. A certificate that clients reject is not.
func worksNow(r client.Request, result client.Result) bool {
	if !result.Works() {
		return false
	}
	hasNamedCertificate := result.Certificate != nil && r.Name != ""
	return !hasNamedCertificate || validityOf(r, result.Certificate, netip.Addr{}).IsValidAt(time.Now())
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
			isAtPort := v.Port == o.Number && !o.UDP
			if isAtPort && v.Protocol != client.Handshake && !v.asked.IsZero() {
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

// judgeCertificates judges the certificates that the requests have fetched, and those that the configuration names.
func (h *localAddress) judgeCertificates() readiness.Finding {
	var offered []readiness.Validity
	var unnamed []readiness.Port
	worked := h.recall().Worked
	for _, v := range h.visits {
		switch {
		case v.Certificate == nil:
		case h.getsClientsCertificate(v.Request):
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

// getsClientsCertificate reports whether a request gets the same certificate as the clients. For a request without a
// host name, that is certain only if the server has just one certificate.
func (h *localAddress) getsClientsCertificate(r client.Request) bool {
	return r.Name != "" || len(h.offer.Certificates) == 1
}

func validityOf(r client.Request, c *client.Certificate, address netip.Addr) readiness.Validity {
	name := r.Name
	if name == "" {
		name = c.Names[0]
	}
	return readiness.Validity{Subject: fmt.Sprintf("of %s at %s", name, netip.AddrPortFrom(address, r.Port)), From: c.NotBefore, Till: c.NotAfter}
}

// recall returns the history of this address. It begins an empty one if there is none, or if the address has changed.
func (h *localAddress) recall() addressHistory { return h.remember(func(*addressHistory) {}) }

// remember changes the history of this address, saves it, and returns the result.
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

// tryFrom has a node send the requests. The response is empty if node is "".
func (h *localAddress) tryFrom(ctx context.Context, node string, req tryRequest) (tryResponse, error) {
	if node == "" {
		return tryResponse{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, batchTimeout*time.Duration(1+len(req.Requests)/parallelVisits))
	defer cancel()
	return tryRoute.Local(h.cfg.Node, h.try).Ask(ctx, h.cfg.Peers, node, req)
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
	// A node that has the virtual IP without being its holder, as a real server may, would only reach itself.
	answersItself := !req.Own && a.Node != c.cfg.Node && client.IsLocal(to)
	if answersItself || !to.IsValid() {
		return got, nil
	}
	got.Results = make([]client.Result, len(req.Requests))
	var trying errgroup.Group
	trying.SetLimit(parallelVisits)
	for i, request := range req.Requests {
		trying.Go(func() error {
			got.Results[i] = request.Try(ctx, to)
			return ctx.Err()
		})
	}
	err = trying.Wait()
	return got, err
}
