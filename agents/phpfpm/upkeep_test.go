package phpfpm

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
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	closed := "[closed]\nuser = nobody\npm = static\npm.max_children = 1\nlisten.allowed_clients = 127.0.0.9\nlisten = " + taken.Addr().String()
	s.run(resources.ActionStart, resources.OK)
	spoil := func(pool, says string) {
		s.write("pool.d/x.conf", pool)
		if res := s.monitor(0, resources.Degraded); !strings.Contains(res.Reason, says) {
			t.Errorf("%q lacks %q", res.Reason, says)
		}
		s.run(resources.ActionReload, resources.ErrGeneric)
	}
	spoil("nonsense = 1", "exit 78: ERROR:")
	spoil(closed, "in use by")
	taken.Close()
	s.run(resources.ActionReload, resources.OK)
	s.monitor(0, resources.OK)
	s.run(resources.ActionStop, resources.OK)
	s.run(resources.ActionStart, resources.OK)

	log := s.dir + "/log"
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	s.monitor(0, resources.OK)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	failure := retry.Until(ctx, 10*time.Millisecond, func(context.Context) error {
		if text, _ := os.ReadFile(log); !strings.Contains(string(text), "re-opened") {
			return os.ErrNotExist
		}
		return nil
	})
	if failure != nil {
		t.Errorf("the log was not reopened: %v", failure)
	}
}
