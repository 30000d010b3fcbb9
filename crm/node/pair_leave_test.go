package node

import (
	"context"
	"testing"
	"time"

	"systole/crm/control/pair"
)

// "crm cluster leave" deletes a node's keys after Drain, and the next join deletes its log.
func TestOnlyMachineWithTheLogCannotLeave(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("fenced")...)
		isRefused := func(when string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := b.Host().Drain(ctx); err == nil || ctx.Err() != nil {
				t.Fatalf("%s: Drain returns %v, want a refusal", when, err)
			}
		}
		a.powerOff()
		time.Sleep(10 * time.Second)
		isRefused("while the pair waits")
		if err := b.confirm(a.name); err != nil {
			t.Fatal(err)
		}
		c.runsOn("db", b.name)
		isRefused("just after the failover")
		time.Sleep(time.Minute)
		b.reaches(pair.Alone)
		isRefused("alone")
		c.stays("db", b.name)
	})
}
