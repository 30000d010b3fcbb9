package pages

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/resources/servers"
	"systole/resources/visit"
)

var vip = netip.MustParseAddr("192.0.2.10")

// The answers that the tests' servers give.
var (
	ok          = visit.Result{Status: 200}
	hangs       = visit.Result{Fault: "no answer within 15s"}
	hangsUp     = visit.Result{Fault: "EOF", HungUp: true}
	maintenance = visit.Result{Fault: "HTTP status 503", Status: 503, RetryAfter: true}
	rush        = visit.Result{Fault: "HTTP status 503", Status: 503, Crowded: true}
)

func status(code int) visit.Result {
	if code == 401 {
		return visit.Result{Status: code}
	}
	return visit.Result{Fault: fmt.Sprint("HTTP status ", code), Status: code}
}

func siteAt(name string, port uint16) Site {
	return Site{Name: name, Listens: []Listen{{Port: port, TLS: port == 443}}}
}

// world is a pair with one address. It drives the holder's Watch as the daemon does, and moves the address by the marks.
type world struct {
	now     time.Time
	program string
	offers  map[string]*Offer // by node
	// answers has the results that are not ok, by node and site. The site "*" stands for all.
	answers            map[[2]string]visit.Result
	differs, unrouted  bool // the configurations differ; the node a has lost its route
	holder, absentNode string

	watch    *Watch
	last     Effects
	inFlight []flight
	surveyAt time.Time
	marks    map[string]bool
	findings map[readiness.Check]readiness.Finding
	moves    []time.Time
	requests map[string]int // by node
}

type flight struct {
	arrives time.Time
	event   Event
}

// newWorld returns a pair whose address has just arrived on a.
func newWorld(program string, sites ...Site) *world {
	w := &world{now: time.Unix(1e9, 0), program: program, answers: map[[2]string]visit.Result{}, marks: map[string]bool{},
		offers: map[string]*Offer{"a": {Sites: sites}, "b": {Sites: sites}}, requests: map[string]int{}}
	w.arrive("a", History{Address: vip})
	return w
}

func manySites(n int) (sites []Site) {
	for i := range n {
		sites = append(sites, siteAt(fmt.Sprint("s", i), 80))
	}
	return sites
}

func other(node string) string { return map[string]string{"a": "b", "b": "a"}[node] }

func (w *world) set(node, site string, r visit.Result) { w.answers[[2]string{node, site}] = r }

func (w *world) address() Address {
	a := readiness.Address{VirtualIP: readiness.VirtualIP{Resource: "vip", Node: w.holder, Address: vip}, FollowsPages: true}
	if standby := other(w.holder); standby != w.absentNode {
		a.Prober, a.Standbys = standby, []readiness.Standby{{Node: standby, Warm: true}}
	}
	return Address{Address: a}
}

func (w *world) arrive(node string, past History) {
	w.holder, w.inFlight, w.findings = node, nil, map[readiness.Check]readiness.Finding{}
	w.watch = New(w.now, w.address(), past, false)
	w.survey()
}

func (w *world) survey() {
	w.surveyAt = w.now.Add(10 * time.Second)
	port := readiness.Port{Number: 80, Certainty: readiness.Declared, Server: servers.Web, Program: w.program, Listens: true, Answered: true}
	accepted, own := readiness.Reply{Outcome: readiness.Accepted}, netip.MustParseAddr("192.0.2.11")
	w.step(Survey{Ports: []readiness.Observation{{Port: port, Remote: accepted}}, Offer: w.offers[w.holder], Own: own,
		HasRoute: !w.unrouted || w.holder != "a"})
	there := readiness.StandbyObservation{Port: port, Reply: accepted, Bound: []netip.Addr{netip.IPv4Unspecified()}, CoversAddress: true, CoversOwn: true}
	w.step(StandbySurvey{Node: other(w.holder), Ports: []readiness.StandbyObservation{there}, Offer: w.offers[other(w.holder)], Own: own.Next(),
		HasRoute: !w.unrouted || w.holder == "a"})
}

func (w *world) step(e Event) {
	w.last = w.watch.Step(w.now, e)
	for _, q := range w.last.Questions {
		w.requests[q.Node]++
		r, isSet := w.answers[[2]string{q.Node, q.Name}]
		if all, isSetForAll := w.answers[[2]string{q.Node, "*"}]; !isSet && isSetForAll {
			r = all
		} else if !isSet {
			r = ok
		}
		took := 5 * time.Millisecond
		if r == hangs {
			took = 15 * time.Second
		} else if r.Status == 503 { // the sender then watches for a crowd
			took = time.Second
		}
		w.inFlight = append(w.inFlight, flight{w.now.Add(took), Answer{Question: q, Result: &r}})
	}
	for _, node := range w.last.CompareWith {
		w.inFlight = append(w.inFlight, flight{w.now.Add(50 * time.Millisecond), Comparison{Node: node, IsSame: !w.differs}})
	}
	for _, f := range w.last.Findings {
		f.At = w.now
		w.findings[f.Check] = f
	}
	for node, mark := range w.last.Marks {
		w.marks[node] = mark
	}
	if w.last.WantsSurvey {
		w.surveyAt = w.now.Add(200 * time.Millisecond)
	}
}

// runUntil lets time pass until done is true, or limit has passed. It returns how long that took.
func (w *world) runUntil(limit time.Duration, done func() bool) time.Duration {
	began := w.now
	for end := began.Add(limit); !done() && w.now.Before(end); {
		slices.SortStableFunc(w.inFlight, func(a, b flight) int { return a.arrives.Compare(b.arrives) })
		times := []time.Time{end, w.surveyAt, w.last.WakeAt}
		if len(w.inFlight) > 0 {
			times = append(times, w.inFlight[0].arrives)
		}
		switch w.now = slices.MinFunc(times, time.Time.Compare); {
		case len(w.inFlight) > 0 && !w.inFlight[0].arrives.After(w.now):
			next := w.inFlight[0].event
			w.inFlight = w.inFlight[1:]
			w.step(next)
		case !w.surveyAt.After(w.now):
			w.survey()
		default:
			w.step(nil)
		}
		if standby := other(w.holder); w.marks[w.holder] && !w.marks[standby] && standby != w.absentNode {
			w.moves = append(w.moves, w.now)
			w.arrive(standby, w.watch.History())
		}
	}
	return w.now.Sub(began)
}

func (w *world) run(span time.Duration) { w.runUntil(span, func() bool { return false }) }

// demand asks for fresh findings, and returns how long they took.
func (w *world) demand() time.Duration {
	w.step(Demand{ByUser: true})
	w.survey()
	return w.runUntil(time.Minute, func() bool { return w.last.IsSettled })
}

// health is a word for the holder's finding.
func (w *world) health() string {
	switch f := w.findings[readiness.Reachable]; {
	case f.Verdict == readiness.Faulty:
		return "critical"
	case f.AnswerHasChanged:
		return "changed"
	default:
		return string(f.Verdict)
	}
}
