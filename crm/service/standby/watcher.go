package standby

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/support/client"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/resources"
	"systole/resources/visit"
)

// This file drives the [pages.Watch] of each virtual IP of this node. It sends the requests, and carries out what the Watch decides.

const (
	// tryTimeout is how long another node may take for one request.
	tryTimeout = client.TryWithin + 3*time.Second
	// publishPause gathers the changes of the history, which come in bursts.
	publishPause = 200 * time.Millisecond
)

// watcher runs one Watch, until its context ends. It is safe for concurrent use.
type watcher struct {
	*Checker
	ctx  context.Context
	stop context.CancelFunc
	// needsInspection has the next address round inspect the address. needsFreshResults also has it request all pages.
	needsInspection, needsFreshResults atomic.Bool
	stepped                            chan struct{} // wakes publish

	state   sync.Mutex // guards the following
	watch   *pages.Watch
	address readiness.Address // as the Watch knows it
	last    pages.Effects
	why     trigger // userRequest while a user waits for the findings
	timer   *time.Timer
}

func (c *Checker) newWatcher(ctx context.Context, a readiness.Address) *watcher {
	isOutage := c.results.get(checkID{Key: readiness.Key{Check: readiness.Reachable, Resource: a.Resource}}).isOutage()
	past := c.history.updateAddress(a.Resource, a.Address, func(*pages.History) {})
	w := &watcher{Checker: c, address: a, stepped: make(chan struct{}, 1), watch: pages.New(time.Now(), withMonitors(a), past, isOutage)}
	w.ctx, w.stop = context.WithCancel(ctx)
	w.timer = time.AfterFunc(recheckInterval, func() { w.recoverPanic(func() { w.observe(nil) }) })
	c.attempts.Go(func() { w.publish(past) })
	return w
}

// observe gives the Watch an event, which may be nil.
func (w *watcher) observe(e pages.Event) {
	w.state.Lock()
	defer w.state.Unlock()
	if w.ctx.Err() != nil {
		return
	}
	if a := w.currentAddress(); !reflect.DeepEqual(a, w.address) {
		w.address = a
		w.step(withMonitors(a))
	}
	if demand, _ := e.(pages.Demand); demand.ByUser {
		w.why = userRequest
	}
	w.step(e)
}

// currentAddress returns the address as the CIB has it now. If it has left, or the CIB may be out of date, the checks pause.
func (w *watcher) currentAddress() readiness.Address {
	for _, a := range w.layout().addresses {
		if a.Resource == w.address.Resource && a.Node == w.cfg.Node && a.Address == w.address.Address && w.cfg.HasLease() {
			return a
		}
	}
	paused := w.address
	paused.Partial = true
	return paused
}

func (w *watcher) step(e pages.Event) {
	w.last = w.watch.Step(time.Now(), e)
	address := w.address
	for _, q := range w.last.Questions {
		w.inBackground(func() pages.Event { return w.send(address.Resource, q) })
	}
	for _, node := range w.last.CompareWith {
		w.inBackground(func() pages.Event {
			return pages.Comparison{Node: node, IsSame: w.hasSameConfiguration(w.ctx, address, node)}
		})
	}
	for _, f := range w.last.Findings {
		w.results.record(f, w.why)
	}
	if w.last.IsSettled {
		w.why = recheck
	}
	if w.last.WantsSurvey && address.SkipReason() == "" && !w.needsInspection.Swap(true) {
		requestRound(w.requests[addressChecks], cibChanged)
	}
	w.timer.Reset(time.Until(w.last.WakeAt))
	wake.Nudge(w.stepped)
}

func (w *watcher) inBackground(produce func() pages.Event) {
	go w.recoverPanic(func() { w.observe(produce()) })
}

func (w *watcher) send(resource string, q pages.Question) pages.Answer {
	ctx := w.ctx // a request of this node ends by itself, but takes longer on a starved machine, because pauses do not count
	if q.Sender != w.cfg.Node {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tryTimeout)
		defer cancel()
	}
	request := tryRequest{Resource: resource, Requests: []visit.Request{q.Request}, Own: q.ToOwnAddress}
	switch got, err := tryRoute.Local(w.cfg.Node, w.try).Ask(ctx, w.cfg.Peers, q.Sender, request); {
	case err != nil:
		return pages.Answer{Question: q, Error: err.Error()}
	case len(got.Results) == 0:
		return pages.Answer{Question: q}
	default:
		return pages.Answer{Question: q, Result: &got.Results[0]}
	}
}

// snapshot returns the address, the history and the effects of the last step.
func (w *watcher) snapshot() (readiness.Address, pages.History, pages.Effects) {
	w.state.Lock()
	defer w.state.Unlock()
	return w.address, w.watch.History(), w.last
}

// publish keeps the history on all nodes, and the marks in the CIB, as the Watch wants them. saved is the history on disk.
func (w *watcher) publish(saved pages.History) {
	for wake.Sleep(w.ctx, publishPause) {
		select {
		case <-w.ctx.Done():
			return
		case <-w.stepped:
		}
		a, past, last := w.snapshot()
		var nodes []string
		for _, s := range a.Standbys {
			nodes = append(nodes, s.Node)
		}
		if !reflect.DeepEqual(past, saved) {
			saved = w.history.updateAddress(a.Resource, a.Address, func(h *pages.History) { *h = past })
			ctx, cancel := context.WithTimeout(w.ctx, probeTimeout) // a standby that misses it gets it with its next survey
			tryRoute.AskAll(ctx, w.cfg.Peers, nodes, tryRequest{Resource: a.Resource, History: &past})
			cancel()
		}
		for _, node := range append(nodes, a.Node) { // the holder comes last, because its mark moves the address
			if mark, isDecided := last.Marks[node]; isDecided {
				w.setMark(a, node, mark)
			}
		}
	}
}

func (w *watcher) setMark(a readiness.Address, node string, mark bool) {
	name := readiness.PageAttribute(a.Resource)
	if isMarked := command.RecordOf(w.cfg.CIB(), node).Attribute(name) != ""; isMarked == mark {
		return
	}
	if mark && node == a.Node {
		w.cfg.Log.Warn("the site fails on this node and works on another, so its address moves", "rsc", a.Resource)
	}
	w.cfg.setAttribute(w.ctx, node, command.AttrChange{Name: name, Value: string(resources.Failing), Delete: !mark})
}

// watchersOf returns the watchers of some addresses of this node, or of all if resources is nil.
func (c *Checker) watchersOf(resources []string) (some []*watcher) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for resource, w := range c.watchers {
		if resources == nil || slices.Contains(resources, resource) {
			some = append(some, w)
		}
	}
	return some
}

// awaitPages waits until the pages of some addresses have fresh results, or ctx is done.
func (c *Checker) awaitPages(ctx context.Context, resources []string) {
	for _, w := range c.watchersOf(resources) {
		wake.Until(ctx, 20*time.Millisecond, func() bool {
			w.state.Lock()
			defer w.state.Unlock()
			return w.last.IsSettled || w.ctx.Err() != nil
		})
	}
}

// tryRequest asks a node to send some requests to a virtual IP.
type tryRequest struct {
	Resource string
	Requests []visit.Request
	// Own replaces the virtual IP with the node's own address in that network.
	Own bool
	// History is set by the holder for a standby, which keeps it for a failover.
	History *pages.History `json:",omitempty"`
}

type tryResponse struct {
	// Results has one for each request. It is nil if the node cannot send them.
	Results []visit.Result
	// Routed is true if the node has a default route for the address. It is set only in reply to a History.
	Routed bool
}

// try answers a tryRequest.
func (c *Checker) try(ctx context.Context, req tryRequest) (got tryResponse, _ error) {
	a, err := c.address(ctx, req.Resource)
	if err != nil {
		return got, err
	}
	if req.History != nil {
		got.Routed = c.hasRoute(ctx, a.Address)
		c.history.updateAddress(a.Resource, a.Address, func(own *pages.History) { *own = own.Adopt(*req.History) })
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
	got.Results = []visit.Result{}
	for _, request := range req.Requests {
		got.Results = append(got.Results, client.Try(ctx, request, to))
	}
	return got, ctx.Err()
}
