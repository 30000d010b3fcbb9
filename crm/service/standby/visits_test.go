package standby

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/support/client"
	"systole/crm/api/problem"
	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
	"systole/resources/servers"
)

var shopAddress = netip.MustParseAddr("192.0.2.10")

func siteAt(name string, port uint16) usage.Site {
	return usage.Site{Name: name, Listens: []usage.Listen{{Port: port, TLS: port == 443}}}
}

func TestRequestsAt(t *testing.T) {
	offer := usage.Offer{Sites: []usage.Site{siteAt("", 80), siteAt("shop.example.org", 80), siteAt("shop.example.org", 443)}}
	web := func(number uint16) readiness.Port {
		return readiness.Port{Number: number, Certainty: readiness.Likely, Server: servers.Web}
	}
	for name, row := range map[string]struct {
		port  readiness.Port
		pages []url.URL
		site  string
		want  []string
	}{
		"each site":           {web(80), nil, "", []string{"http://192.0.2.10/", "http://shop.example.org/"}},
		"with TLS":            {web(443), nil, "", []string{"https://shop.example.org/"}},
		"client-page=/up":     {web(443), []url.URL{{Path: "/up"}}, "", []string{"https://shop.example.org/up"}},
		"client-page=none":    {web(443), []url.URL{}, "", []string{"tls://shop.example.org:443"}},
		"a site with monitor": {web(80), nil, "www.example.org", nil},
		"a database":          {readiness.Port{Number: 5432, Certainty: readiness.Likely, Program: "postgres"}, nil, "", []string{"postgresql://192.0.2.10:5432"}},
		"an unknown protocol": {readiness.Port{Number: 25, Certainty: readiness.Likely}, nil, "", nil},
		"not a client's port": {readiness.Port{Number: 80, Server: servers.Web}, nil, "", nil},
	} {
		a := readiness.Address{VirtualIP: readiness.VirtualIP{Address: shopAddress, Pages: row.pages}, Site: row.site}
		var got []string
		for _, r := range requestsAt(a, row.port, offer) {
			got = append(got, r.URL(shopAddress))
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestMarks(t *testing.T) {
	passes, fails := standbyState{passes: true}, standbyState{fails: true}
	moves := map[string]bool{"a": true, "b": false}
	for name, row := range map[string]struct {
		holder  steering
		standby standbyState
		want    map[string]bool
	}{
		"both work":                     {steering{works: true}, passes, map[string]bool{"a": false, "b": false}},
		"the holder fails":              {steering{isDown: true}, passes, moves},
		"it has failed only once":       {steering{}, passes, nil},
		"both fail":                     {steering{isDown: true}, fails, nil},
		"the standby was not asked":     {steering{isDown: true}, standbyState{}, nil},
		"the standby fails":             {steering{works: true}, fails, map[string]bool{"a": false, "b": true}},
		"the fault follows the address": {steering{isDown: true, recentMoves: maxMoves}, passes, nil},
		"a new fault after some moves":  {steering{isDown: true, recentMoves: maxMoves, hasWorked: true}, passes, moves},
	} {
		s := row.holder
		s.holder, s.standbys = "a", map[string]standbyState{"b": row.standby}
		if got := s.marks(); !maps.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}

func TestHistoryOutlivesTheDaemon(t *testing.T) {
	path := filepath.Join(t.TempDir(), "checks.json")
	var warnings int
	worked := func(address netip.Addr, urls ...string) []string {
		f := historyFile{path: path, warn: func(error) { warnings++ }}
		return f.updateAddress("vip", address, func(h *addressHistory) { h.addWorked(urls...) }).Worked
	}
	worked(shopAddress, "http://shop/")
	if got := worked(shopAddress); !slices.Equal(got, []string{"http://shop/"}) || warnings > 0 {
		t.Errorf("after a restart, it has %q, with %d warnings", got, warnings)
	}
	if got := worked(shopAddress.Next()); got != nil {
		t.Errorf("another address has inherited %q", got)
	}
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := worked(shopAddress, "http://new/"); len(got) != 1 || warnings != 1 {
		t.Errorf("with a damaged file, it has %q, with %d warnings", got, warnings)
	}
}

func TestOnlyTheHolderRetiresASite(t *testing.T) {
	shop, blog := siteAt("shop", 80), siteAt("blog", 80)
	var h addressHistory
	hasShop := func() bool {
		return slices.ContainsFunc(h.allSites(), func(s usage.Site) bool { return s.Name == "shop" })
	}
	h.setSites("a", []usage.Site{shop, blog})
	if h.setSites("b", []usage.Site{blog}); !hasShop() {
		t.Error("a failover to a node without the site has retired it")
	}
	h.setSites("b", []usage.Site{shop, blog})
	if h.setSites("b", []usage.Site{blog}); hasShop() {
		t.Error("the site is still asked for after it was removed")
	}
}

func TestCertificateMustKeepItsName(t *testing.T) {
	v := visit{request: request{Request: client.Request{Name: "www.example.org"}}, url: "https://www.example.org/"}
	right, wrong := &client.Certificate{Names: []string{"*.example.org"}}, &client.Certificate{Names: []string{"example.net"}}
	if v.hasLostName(wrong, []string{v.url}) {
		t.Error("a certificate that was never for the site has lost its name")
	}
	matched := []string{v.url, v.nameMatchedEntry()}
	if !v.hasLostName(wrong, matched) || v.hasLostName(right, matched) {
		t.Error("only the certificate for another name must count")
	}
}

func TestOutageOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h addressHistory
		for range 3 {
			h.noteResult(false)
			time.Sleep(warmUp / 2)
		}
		if got := h.unservedFor(); got != warmUp*3/2 {
			t.Errorf("unserved for %v", got)
		}
		if time.Sleep(calmPeriod); h.unservedFor() != 0 {
			t.Error("an old outage denies a start its warm-up")
		}
		h.noteResult(false)
		time.Sleep(warmUp)
		if h.noteResult(true); h.unservedFor() != 0 {
			t.Error("the outage goes on although clients are served")
		}
	})
}

func TestUnannouncedOutageOutlastsAReload(t *testing.T) {
	cfg := Config{Node: "a", HistoryFile: filepath.Join(t.TempDir(), "checks.json"), Log: slog.New(slog.DiscardHandler),
		Announced: func() []problem.Problem { return nil }}
	before, id := New(cfg), checkID{Key: readiness.Key{Check: readiness.Reachable, Resource: "vip"}}
	before.assign(addressChecks, map[checkID]string{id: "vip"})
	before.results.record(readiness.Finding{Key: id.Key, Node: "a"}.With(readiness.Faulty, "status 502"), userRequest)
	ended, end := context.WithCancel(t.Context())
	end()
	before.Run(ended)

	after := New(cfg)
	if open := after.Problems(); len(open) != 1 || open[0].Severity != problem.Critical {
		t.Errorf("before the first round: %v", open)
	}
	after.assign(addressChecks, nil) // on a CIB that has not been replayed yet
	if after.assign(addressChecks, map[checkID]string{id: "vip"}); !after.results.get(id).isOutage() {
		t.Error("the first round has ended the outage without a result")
	}
}
