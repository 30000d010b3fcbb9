package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/readiness/pages"
	"systole/resources/visit"
)

// This file simulates the web servers whose pages are watched (pages.go): their sites, applications and answers.

// webServers are the servers of all machines. They have the same sites, which are known by their numbers.
type webServers struct {
	program    string
	limitsRate bool
	names      []string
	appOf      []int // several sites may share an application

	apps   map[onNode]appState
	closed map[onNode]visit.Result // by site: the answer that the owner has configured
	ruined map[int]bool            // the sites that are broken on all machines, for good
	// rushEnds is when the crowd leaves the holder. overloaded is the application that fails on whichever machine has had the
	// clients for overloadAfter, until overloadEnds.
	rushEnds, overloadEnds time.Time
	overloaded             int

	holder  string
	arrived time.Time
}

// onNode is a site or an application on one machine.
type onNode struct {
	node   string
	number int
}

type appState string

const (
	appRuns  appState = ""
	appDead  appState = "dies"
	appHangs appState = "hangs"
)

const (
	overloadAfter = 5 * time.Second
	// answerTimeout is how long a request waits for an application that hangs.
	answerTimeout = 15 * time.Second
)

var (
	pageWorks = visit.Result{Status: 200}
	pageHangs = visit.Result{Fault: fmt.Sprint("no answer within ", answerTimeout)}
	// closures are the ways in which an owner closes a site.
	closures = []visit.Result{
		withStatus(403), withStatus(410), withStatus(503), {Fault: "HTTP status 503", Status: 503, RetryAfter: true},
	}
)

func withStatus(status int) visit.Result {
	return visit.Result{Fault: fmt.Sprint("HTTP status ", status), Status: status}
}

func drawWebServers(c *cluster) *webServers {
	s := &webServers{
		program: draw(c, []string{"nginx", "apache2", "haproxy"}),
		apps:    map[onNode]appState{}, closed: map[onNode]visit.Result{}, ruined: map[int]bool{},
	}
	s.limitsRate = s.program == "nginx" && c.rng.IntN(2) == 0
	sites := draw(c, []int{1, 2, 3, 1 + c.rng.IntN(60), 60})
	apps := draw(c, []int{1, 3, sites})
	for i := range sites {
		s.names, s.appOf = append(s.names, fmt.Sprint("site", i)), append(s.appOf, i%apps)
	}
	return s
}

func (s *webServers) String() string {
	return fmt.Sprintf("%s with %d sites, rate limit %v", s.program, len(s.names), s.limitsRate)
}

func (s *webServers) offer() *pages.Offer {
	o := &pages.Offer{LimitsRate: s.limitsRate}
	for _, name := range s.names {
		o.Sites = append(o.Sites, pages.Site{Name: name, Listens: []pages.Listen{{Port: 80}}})
	}
	return o
}

// state returns what a site answers on a machine, apart from a rush.
func (s *webServers) state(node string, site int) visit.Result {
	app := s.apps[onNode{node, s.appOf[site]}]
	isOverloaded := node == s.holder && s.appOf[site] == s.overloaded && time.Now().Before(s.overloadEnds) &&
		time.Since(s.arrived) >= overloadAfter
	switch closure, isClosed := s.closed[onNode{node, site}]; {
	case isClosed:
		return closure
	case app == appHangs:
		return pageHangs
	case app == appDead && s.program == "nginx":
		return withStatus(502)
	case app == appDead:
		return withStatus(503)
	case s.ruined[site], isOverloaded:
		return withStatus(500)
	}
	return pageWorks
}

func (s *webServers) serves(node string, site int) bool { return s.state(node, site) == pageWorks }

func (s *webServers) isClosed(node string, site int) bool {
	_, isClosed := s.closed[onNode{node, site}]
	return isClosed
}

// answer returns what a request gets now.
func (s *webServers) answer(node string, site int) visit.Result {
	switch {
	case node != s.holder, !time.Now().Before(s.rushEnds), s.isClosed(node, site):
		return s.state(node, site)
	case s.limitsRate:
		return visit.Result{Fault: "HTTP status 503", Status: 503, Crowded: true}
	}
	return visit.Result{Status: 429, Busy: true}
}

// isConfiguredAlike reports whether the owner has closed the same sites on two machines, in the same way.
func (s *webServers) isConfiguredAlike(a, b string) bool {
	on := func(node string) map[int]visit.Result {
		all := map[int]visit.Result{}
		for site, closure := range s.closed {
			if site.node == node {
				all[site.number] = closure
			}
		}
		return all
	}
	return maps.Equal(on(a), on(b))
}

// hanging returns the sites that hang on any of some machines.
func (s *webServers) hanging(nodes []string) (sites []int) {
	for site := range s.names {
		if slices.ContainsFunc(nodes, func(node string) bool { return s.state(node, site) == pageHangs }) {
			sites = append(sites, site)
		}
	}
	return sites
}
