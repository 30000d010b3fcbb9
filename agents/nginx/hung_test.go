package nginx

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/resources"
)

func TestHungServerFails(t *testing.T) {
	s := newSite(t)
	s.run(resources.ActionStart, resources.OK)
	running, _ := read(t.Context(), s.params)
	master := running.daemon(t.Context()).PID(t.Context())
	if master == 0 || unix.Kill(-master, unix.SIGSTOP) != nil {
		t.Fatal("cannot suspend the server")
	}
	s.params["check_timeout"] = "1s"
	s.params["graceful"] = "1h"
	agent := Agent{Dir: s.dir}
	op := s.op(resources.ActionMonitor)
	op.Interval = time.Second
	if res := agent.Execute(t.Context(), op); res.Code != resources.ErrGeneric || !strings.Contains(res.Reason, "suspended") {
		t.Fatalf("monitor: %+v", res)
	}
	if res := agent.Execute(t.Context(), s.op(resources.ActionStop)); res.Code != resources.OK {
		t.Errorf("stop: %+v", res)
	}
}

func TestNoProbeAtAStreamPort(t *testing.T) {
	file := t.TempDir() + "/nginx.conf"
	if err := os.WriteFile(file, []byte("stream { server { listen 3306-3307; } } http { server { listen 8080; } }"), 0o644); err != nil {
		t.Fatal(err)
	}
	held := []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:3307"), netip.MustParseAddrPort("0.0.0.0:8080")}
	if got := (server{configfile: file}).needs().httpAddress(held); got != "0.0.0.0:8080" {
		t.Errorf("it knocks at %q", got)
	}
}
