package pair

import (
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"systole/integration/lab"
)

// compareThroughput compares a farm of three with one of its machines. It limits each to four workers, which a page
// keeps for two seconds, and leaves that limit in place.
func (s *shopSite) compareThroughput(web *lab.Node) {
	began := time.Now()
	active, _ := s.roles()
	s.run(active, `printf '%s\n' 'MaxRequestWorkers 4' 'StartServers 4' 'MinSpareServers 4' \
			>/etc/apache2/conf-enabled/few.conf
		crm cluster copy --yes /etc/apache2/conf-enabled; crm resource reload web `+active.Name)
	s.whole()
	one, three := s.pagesPerSecond(web.Addr, 8), s.pagesPerSecond(address, 24)
	fmt.Printf("\none machine serves %.2f pages a second, and three serve %.2f: %.2f times as many\n\n",
		one, three, three/one)
	if one == 0 || three < 2*one {
		s.Lab.Missed(began, "three machines do not even serve twice as many pages as one")
	}
}

func (s *shopSite) pagesPerSecond(at netip.Addr, visitors int) float64 {
	const warmUp, span = 3 * time.Second, 12 * time.Second
	var pages atomic.Int64
	var all sync.WaitGroup
	warm := time.Now().Add(warmUp)
	end := warm.Add(span)
	for range visitors {
		all.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); time.Now().Before(end); <-tick {
				err := shopURL.FrontPageAt(s.Context(), at, 2*time.Second)
				if err == nil && time.Now().After(warm) && time.Now().Before(end) {
					pages.Add(1)
				}
			}
		})
	}
	all.Wait()
	return float64(pages.Load()) / span.Seconds()
}
