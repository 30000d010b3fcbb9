package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/support/footprint"
	"systole/crm/readiness/pages"
	"systole/resources/visit"
)

var (
	testVIP = netip.MustParseAddr("192.0.2.10")
	testOwn = netip.MustParseAddr("192.0.2.11")
)

// nginxWith returns a machine whose nginx listens at ports 80, 3306 and 8080.
func nginxWith(q PagesQuestion, sites ...pages.Site) pageSource {
	m := pageSource{own: testOwn, sites: sites}
	unit := Service{Name: "nginx"}
	for _, port := range []uint16{80, 3306, 8080} {
		at := netip.AddrPortFrom(netip.IPv4Unspecified(), port)
		m.listeners, unit.Listens = append(m.listeners, footprint.Listener{Addr: at, Program: "nginx"}), append(unit.Listens, at)
	}
	m.ports = q.ports(m.listeners, []Service{unit})
	return m
}

func siteAt(name string, port uint16) pages.Site {
	return pages.Site{Name: name, Listens: []pages.Listen{{Port: port}}, IsPattern: name == ""}
}

func TestPagesOfAPlan(t *testing.T) {
	bound := pages.Site{Name: "shop", Listens: []pages.Listen{{Addr: testVIP, Port: 80}}}
	for _, c := range []struct {
		check    string
		port     uint16
		onlyPort bool
		sites    []pages.Site
		want     string
	}{
		{"alive", 80, false, nil, "[{http://192.0.2.10/  }] 0"},
		{"alive", 80, false, []pages.Site{siteAt("shop", 80), siteAt("dead", 8080), siteAt("", 80)},
			"[{http://shop/  } {http://dead:8080/ HTTP status 502 }] 1"},
		{"none", 3306, true, []pages.Site{siteAt("shop", 80)}, "[] 0"},
		{"/health", 80, false, []pages.Site{siteAt("shop", 80)}, "[] 0"},
		{"alive", 80, false, []pages.Site{bound}, "[{http://shop/  the server is bound to an address}] 0"},
	} {
		q := PagesQuestion{At: netip.AddrPortFrom(testVIP, c.port), Check: c.check, HasOnlyThatPort: c.onlyPort, Units: []string{"nginx"}}
		m := nginxWith(q, c.sites...)
		m.try = func(_ context.Context, r visit.Request, to netip.Addr) visit.Result {
			if to != testOwn || r.Port == 3306 {
				t.Errorf("%+v was sent to %s", r, to)
			}
			if r.Name == "dead" {
				return visit.Result{Status: 502, Fault: "HTTP status 502"}
			}
			return visit.Result{Status: 200}
		}
		found := m.pages(t.Context(), q.address())
		if got := fmt.Sprint(found.Results, found.LeftOut); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestHangingSitesDoNotHoldUpAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sites []pages.Site
		for i := range 60 {
			sites = append(sites, siteAt(fmt.Sprint("site", i), 80))
		}
		q := PagesQuestion{At: netip.AddrPortFrom(testVIP, 80), Units: []string{"nginx"}}
		m := nginxWith(q, sites...)
		var mu sync.Mutex
		open, most := 0, 0
		count := func(change int) {
			mu.Lock()
			defer mu.Unlock()
			open += change
			most = max(most, open)
		}
		m.try = func(ctx context.Context, _ visit.Request, _ netip.Addr) visit.Result {
			count(1)
			defer count(-1)
			<-ctx.Done()
			return visit.Result{Fault: ctx.Err().Error()}
		}
		began := time.Now()
		got := m.pages(t.Context(), q.address()).Results
		if took := time.Since(began); took > allPagesTimeout+pageTimeout || most != parallelPages {
			t.Errorf("it took %v, with up to %d requests at once", took, most)
		}
		if len(got) != 60 || !strings.HasPrefix(got[0].Fault, "no answer") || got[59].Untried == "" {
			t.Errorf("got %v", got)
		}
	})
}
