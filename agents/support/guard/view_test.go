package guard

import (
	"testing"
	"time"

	"systole/agents/internal/nstest"
)

func TestViewSeesTheEndOfTheLease(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	n, err := openNftables()
	if err != nil {
		t.Skip("needs the netdev family of nf_tables: ", err)
	}
	var v View
	for _, a := range []Address{{w.Near, netipMust(vip4)}, {w.Near, netipMust(vip6)}} {
		for _, step := range []struct {
			what     string
			do       func() error
			silenced bool
		}{
			{"without a guard", func() error { return nil }, false},
			{"without a lease", func() error { return n.protect(a) }, true},
			{"with a lease", func() error { return n.renew(time.Minute) }, false},
			{"after its end", func() error { err := n.renew(2 * minLive); <-time.After(2*minLive + 2*n.resolution); return err }, true},
			{"when it is free", func() error { return n.release(a) }, false},
		} {
			if err := step.do(); err != nil || v.Silenced(a) != step.silenced {
				t.Errorf("%v %s: %v; silenced should be %v", a.Addr, step.what, err, step.silenced)
			}
		}
	}
}
