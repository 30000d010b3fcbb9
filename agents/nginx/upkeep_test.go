package nginx

import (
	"context"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

func TestUpkeep(t *testing.T) {
	s := newSite(t)
	conf, _ := os.ReadFile(s.params["configfile"])
	s.write(strings.Replace(string(conf), "location / {", "include *.inc; location / {", 1))
	include := func(text string) {
		if err := os.WriteFile(s.dir+"/site.inc", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	monitor := func(want resources.Code, says string) {
		t.Helper()
		op := s.op(resources.ActionMonitor)
		op.Interval = time.Second
		if res := (Agent{Dir: s.dir}).Execute(t.Context(), op); res.Code != want || !strings.Contains(res.Reason, says) {
			t.Errorf("monitor: %+v, want %d and %q", res, want, says)
		}
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	s.run(resources.ActionStart, resources.OK)
	monitor(resources.OK, "")
	for text, says := range map[string]string{"nonsense;": "[emerg] unknown directive", "listen " + taken.Addr().String() + ";": "in use by"} {
		include(text)
		monitor(resources.Degraded, says)
		s.run(resources.ActionReload, resources.ErrGeneric)
	}
	include("return 404 gone;")
	s.run(resources.ActionReload, resources.OK)
	if got := s.page(); got != "gone" {
		t.Errorf("right after the reload: %q", got)
	}
	monitor(resources.Degraded, "404")
	include("")
	s.run(resources.ActionReload, resources.OK)

	log := s.dir + "/error.log"
	if err := os.Rename(log, log+".old"); err != nil {
		t.Fatal(err)
	}
	monitor(resources.OK, "")
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	failure := retry.Until(ctx, 10*time.Millisecond, func(context.Context) error {
		_, err := os.Stat(log)
		return err
	})
	if failure != nil {
		t.Errorf("the log was not reopened: %v", failure)
	}
}
