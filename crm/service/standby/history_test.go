package standby

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"systole/crm/api/problem"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
)

var shopAddress = netip.MustParseAddr("192.0.2.10")

func TestHistoryOutlivesTheDaemon(t *testing.T) {
	path := filepath.Join(t.TempDir(), "checks.json")
	var warnings int
	worked := func(address netip.Addr, urls ...string) []string {
		f := historyFile{path: path, warn: func(error) { warnings++ }}
		return f.updateAddress("vip", address, func(h *pages.History) { h.Worked = append(h.Worked, urls...) }).Worked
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

func TestUnannouncedOutageOutlastsAReload(t *testing.T) {
	cfg := Config{Node: "a", HistoryFile: filepath.Join(t.TempDir(), "checks.json"), Log: slog.New(slog.DiscardHandler),
		Gate: &Gate{}, Announced: func() []problem.Problem { return nil }}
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
