package sim

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/resources"
	"systole/resources/servers"
)

// This file drives a [pages.Watch] as crm/service/standby does. The address comes from the holder's CIB, and the marks go into it.

// pageWatcher is one Watch on one machine. Only publish uses another goroutine.
type pageWatcher struct {
	*pageRun
	node    string
	watch   *pages.Watch
	address readiness.Address
	read    *cib.CIB // the CIB that has that address

	last                pages.Effects
	finding             readiness.Finding // the last one about the holder's clients
	underWay            []delivery        // in the order of their times
	surveyAt, publishAt time.Time
	demanded            time.Time // zero unless a demand is open
	isPublishing        atomic.Bool
}

// delivery is an event that the Watch will get.
type delivery struct {
	at    time.Time
	event pages.Event
}

// These are the daemon's times.
const (
	surveyInterval = 10 * time.Second
	publishPause   = 200 * time.Millisecond
)

// addressIn returns the address as a CIB has it. It is zero if the address runs nowhere.
func addressIn(doc *cib.CIB) readiness.Address {
	if all := readiness.Read(doc.Root(), time.Now()).Addresses(); len(all) > 0 {
		return all[0]
	}
	return readiness.Address{}
}

func (r *pageRun) newWatcher(a readiness.Address, isOutage bool) *pageWatcher {
	w := &pageWatcher{pageRun: r, node: a.Node, address: a}
	w.watch = pages.New(time.Now(), pages.Address{Address: a}, r.histories[a.Node], isOutage)
	return w
}

// advance gives the Watch all that is due. It returns false if the address has left the machine.
func (w *pageWatcher) advance(ctx context.Context) bool {
	d := w.machines[w.node].up()
	if d == nil {
		return false
	}
	if doc := d.CIB(); doc != w.read {
		a := addressIn(doc)
		if w.read = doc; a.Node != w.node {
			return false
		}
		if !reflect.DeepEqual(a, w.address) {
			w.address = a
			w.step(pages.Address{Address: a})
		}
	}
	now := time.Now()
	if !w.surveyAt.After(now) {
		w.survey()
	}
	for len(w.underWay) > 0 && !w.underWay[0].at.After(now) {
		next := w.underWay[0]
		w.underWay = w.underWay[1:]
		w.step(next.event)
	}
	if !w.last.WakeAt.After(now) {
		w.step(nil)
	}
	if !w.publishAt.After(now) && !w.isPublishing.Load() {
		w.publishAt = now.Add(publishPause)
		w.publish(ctx, d)
	}
	return true
}

// nextAt returns when advance has something to do, unless the CIB changes.
func (w *pageWatcher) nextAt() time.Time {
	times := []time.Time{w.surveyAt, w.last.WakeAt}
	if len(w.underWay) > 0 {
		times = append(times, w.underWay[0].at)
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func (w *pageWatcher) deliver(after time.Duration, e pages.Event) {
	w.underWay = append(w.underWay, delivery{time.Now().Add(after), e})
	slices.SortStableFunc(w.underWay, func(a, b delivery) int { return a.at.Compare(b.at) })
}

func (w *pageWatcher) step(e pages.Event) {
	w.last = w.watch.Step(time.Now(), e)
	for _, q := range w.last.Questions {
		w.send(q)
	}
	for _, node := range w.last.CompareWith {
		w.deliver(50*time.Millisecond, pages.Comparison{Node: node, IsSame: w.isOn(node) && w.web.isConfiguredAlike(w.node, node)})
	}
	for _, f := range w.last.Findings {
		if f.Check != readiness.Reachable {
			continue
		}
		if f.Verdict != w.finding.Verdict {
			w.trace.add(w.node, "finding %s: %s", f.Verdict, f.Detail)
		}
		w.finding = f
	}
	if w.last.IsSettled {
		w.demanded = time.Time{}
	}
	if soon := time.Now().Add(100 * time.Millisecond); w.last.WantsSurvey && soon.Before(w.surveyAt) {
		w.surveyAt = soon
	}
}

func (w *pageWatcher) send(q pages.Question) {
	result := w.web.answer(q.Node, slices.Index(w.web.names, q.Name))
	switch {
	case !w.isOn(q.Node):
		w.deliver(time.Second, pages.Answer{Question: q, Error: "it does not answer"})
	case result == pageHangs:
		w.deliver(answerTimeout, pages.Answer{Question: q, Result: &result})
	default:
		w.deliver(time.Duration(2+w.latency.IntN(10))*time.Millisecond, pages.Answer{Question: q, Result: &result})
	}
	open := 0
	for _, d := range w.underWay {
		if a, isAnswer := d.event.(pages.Answer); isAnswer && a.Node == q.Node {
			open++
		}
	}
	if open > maxOpenRequests {
		w.fail("%d requests are open on %s", open, q.Node)
	}
}

// survey finds port 80 open on each machine that is on.
func (w *pageWatcher) survey() {
	w.surveyAt = time.Now().Add(surveyInterval)
	if w.address.SkipReason() != "" {
		return
	}
	port := readiness.Port{Number: 80, Certainty: readiness.Likely, Server: servers.Web, Program: w.web.program, Listens: true, Answered: true}
	accepted, own := readiness.Reply{Outcome: readiness.Accepted}, netip.MustParseAddr("10.0.0.11")
	seen := readiness.Observation{Port: port, Remote: accepted}
	if w.address.Prober == "" {
		seen = readiness.Observation{Port: port, Local: accepted}
	}
	w.deliver(0, pages.Survey{Ports: []readiness.Observation{seen}, Offer: w.web.offer(), Own: own, HasRoute: true})
	for _, s := range w.address.Standbys {
		if !w.isOn(s.Node) {
			w.deliver(time.Second, pages.StandbySurvey{Node: s.Node, Error: "it does not answer"})
			continue
		}
		w.histories[s.Node] = w.histories[s.Node].Adopt(w.histories[w.node])
		there := readiness.StandbyObservation{
			Port: port, Reply: accepted, Bound: []netip.Addr{netip.IPv4Unspecified()}, CoversAddress: true, CoversOwn: true,
		}
		w.deliver(10*time.Millisecond, pages.StandbySurvey{
			Node: s.Node, Ports: []readiness.StandbyObservation{there}, Offer: w.web.offer(), Own: own.Next(), HasRoute: true,
		})
	}
}

// demand asks for fresh findings, as crm health --check does.
func (w *pageWatcher) demand() {
	w.step(pages.Demand{ByUser: true})
	w.demanded, w.surveyAt = time.Now(), time.Now()
}

// publish saves the history on the machines, and then sets the marks. The holder's comes last, because it moves the address.
func (w *pageWatcher) publish(ctx context.Context, d *daemon) {
	past := w.watch.History()
	isNew := !reflect.DeepEqual(past, w.histories[w.node])
	w.histories[w.node] = past
	var nodes []string
	for _, s := range w.address.Standbys {
		nodes = append(nodes, s.Node)
		if isNew && w.isOn(s.Node) { // a standby that misses it gets it with its next survey
			w.histories[s.Node] = w.histories[s.Node].Adopt(past)
		}
	}
	name := readiness.PageAttribute(w.address.Resource)
	var entries []command.Entry
	for _, node := range append(nodes, w.node) {
		mark, isDecided := w.last.Marks[node]
		if isDecided && mark != (command.RecordOf(w.read, node).Attribute(name) != "") {
			w.trace.add(w.node, "sets the mark of %s to %v", node, mark)
			e := command.OwnEntry(command.KindAttrs, w.node, time.Now())
			e.Attrs = &command.Attrs{Node: node, Changes: []command.AttrChange{{Name: name, Value: string(resources.Failing), Delete: !mark}}}
			entries = append(entries, e)
		}
	}
	if entries == nil {
		return
	}
	w.isPublishing.Store(true)
	w.beside.Go(func() {
		defer w.isPublishing.Store(false)
		ctx, cancel := context.WithTimeout(ctx, waitTimeout)
		defer cancel()
		for _, e := range entries {
			_, _ = d.Propose(ctx, e) // the next call finds what is still to do
		}
	})
}
