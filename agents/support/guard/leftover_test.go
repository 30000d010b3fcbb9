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
	must(t, left.Protect(ctx, w.Near, vip4), left.Leaving(ctx, w.Near, vip4))
	if _, _, answers := asker.listen(t, 5*inspectOften); answers > 0 {
		t.Error("the address answers after Protect and Leaving")
	}
	must(t, left.Release(ctx, w.Near, vip4))
	if !asker.answered(t) {
		t.Error("the address is silent after Release")
	}
	if !new(View).Silenced(other) {
		t.Error("another address has lost its guard")
	}
}
