package ipvs

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// slowSite has the check of the template lvs-pair.
	slowSite = "services=virtual tcp 10.99.0.100:8070 scheduler=rr forward=dr%s; check http path=/ interval=1s timeout=1s; real 10.99.0.4; real 10.99.0.5"
	pageSize = 60_000
	visits   = 300
)

// slowPages: servers whose pages take 0.4 to 1.3 s fail their checks now and then, and no answer is cut off. With on-failure=remove, some are.
func slowPages(s bench) {
	s.realServers()
	for _, w := range []string{"web1", "web2"} {
		_, err := s.node.Spawn(s.Context(), w+"-slow.log", "ip", "netns", "exec", w, s.program, "dawdle", ":8070")
		s.must(err)
		s.listens(w, "8070")
	}
	s.in("dir1", "ip", "addr", "replace", "10.99.0.100/24", "dev", "eth0")
	defer s.in("dir1", "ip", "addr", "del", "10.99.0.100/24", "dev", "eth0")
	s.in("client", "ip", "neigh", "flush", "all")
	for _, option := range []string{"", " on-failure=remove"} {
		services := fmt.Sprintf(slowSite, option)
		s.does(0, "dir1", "slow", "start", services)
		failures := lines(s.in("client", s.program, "crowd", "http://10.99.0.100:8070/"))
		s.does(0, "dir1", "slow", "stop", services)
		s.Logf("%d of %d answers were cut off%s", len(failures), visits, option)
		if (len(failures) == 0) != (option == "") {
			s.Errorf("with the options %q, the failures are %q", option, failures)
		}
	}
}

// upgraded: a monitor replaces a process whose program has been replaced, and the table stays.
func upgraded(s bench) {
	old := s
	old.program = "/run/old-release"
	s.sh("cp " + s.program + " " + old.program)
	old.does(0, "dir1", "upgraded", "start", site)
	defer s.does(0, "dir1", "upgraded", "stop", site)
	s.eventually("both servers are up", func() bool { return slices.Equal(s.table("dir1"), siteRules) })
	before := s.status("upgraded").PID
	s.sh("rm " + old.program)
	s.does(0, "dir1", "upgraded", "monitor", site)
	s.isTable("dir1", siteRules...)
	after := s.status("upgraded").PID
	s.does(0, "dir1", "upgraded", "monitor", site)
	if last := s.status("upgraded").PID; after == before || last != after {
		s.Errorf("the processes are %d, %d and %d; want one replacement", before, after, last)
	}
}

// dawdle serves slow pages. Three checks of every eight get the slowest, so that they are sure to fail.
func dawdle(addr string) error {
	var mu sync.Mutex
	checks := 0
	page := strings.Repeat("x", pageSize)
	return http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		takes := 400*time.Millisecond + rand.N(900*time.Millisecond)
		if r.UserAgent() == "systole-check" {
			mu.Lock()
			if checks++; checks%8 > 4 {
				takes = 1300 * time.Millisecond
			}
			mu.Unlock()
		}
		time.Sleep(takes)
		io.WriteString(w, page)
	}))
}

// crowd asks for ten pages a second, and prints a line for each that does not arrive whole.
func crowd(url string) error {
	client := http.Client{Timeout: waitTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	var all sync.WaitGroup
	for range visits {
		time.Sleep(100 * time.Millisecond)
		all.Go(func() {
			response, err := client.Get(url)
			if err == nil {
				_, err = io.CopyN(io.Discard, response.Body, pageSize)
				err = errors.Join(err, response.Body.Close())
			}
			if err != nil {
				fmt.Println(err)
			}
		})
	}
	all.Wait()
	return nil
}
