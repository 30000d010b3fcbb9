package guard

import (
	"testing"

	"systole/agents/internal/nstest"
)

func TestLeftover(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w, ctx := nstest.NewWire(t), t.Context()
	var left Leftover
	must(t, left.Free(ctx, w.Near, vip4)) // there is no table yet
	daemon := mustOpen(t)
	one, other := Address{w.Near, netipMust(vip4)}, Address{w.Near, netipMust(vip6)}
	must(t, daemon.protect(one), daemon.protect(other))
	addVIP(t, w, vip4)
	asker := newAsker(t, w, vip4)
	check := func(after string, expires bool) {
		t.Helper()
		guarded, err := daemon.elements(table(w.Near), setGuarded4, setGuarded6)
		must(t, err)
		if e, found := guarded[one]; !found || expires != (e.Timeout > 0) {
			t.Errorf("after %s: guarded %t with a timeout of %v; want a timeout: %t", after, found, e.Timeout, expires)
		}
		if _, _, answers := asker.listen(t, 5*inspectOften); answers > 0 {
			t.Errorf("the address answers after %s", after)
		}
	}
	must(t, left.Protect(ctx, w.Near, vip4), left.Leaving(ctx, w.Near, vip4))
	check("Protect and Leaving", false)
	must(t, left.Release(ctx, w.Near, vip4))
	check("Release", true)

	must(t, left.Free(ctx, w.Near, vip4))
	if !asker.answered(t) {
		t.Error("the address is silent after Free")
	}
	if !new(View).Silenced(other) {
		t.Error("another address has lost its guard")
	}
}
