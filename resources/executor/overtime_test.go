package executor

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func TestOvertime(t *testing.T) {
	const s, timeout = time.Second, 20 * time.Second
	for name, c := range map[string]struct {
		works, limit, want time.Duration
		explanation        string
	}{
		"early progress": {5 * s, time.Hour, timeout, ""},
		"it stalls":      {100 * s, time.Hour, 110 * s, "stopped making progress"},
		"the limit":      {100 * s, time.Minute, time.Minute, "max-start-time"},
		"no limit":       {100 * s, 0, timeout, "max-start-time"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			reported := began
			o := newOvertime(t.Context(), timeout, func() time.Duration { return c.limit }, func(string) { reported = time.Now() })
			ctx, cancel := context.WithCancel(o)
			defer cancel()
			for ; ctx.Err() == nil; synctest.Wait() {
				if time.Since(began) <= c.works {
					resources.Progress(ctx, "reading")
				}
				if end, _ := ctx.Deadline(); end.Sub(reported) > timeout {
					t.Fatalf("%s: the DC does not know that it may take until %v", name, end)
				}
				time.Sleep(s)
			}
			if took := time.Since(began); took != c.want || ctx.Err() != context.DeadlineExceeded {
				t.Errorf("%s: %v after %v, want %v", name, ctx.Err(), took, c.want)
			}
			if got := o.explain(timeout); !strings.Contains(got, c.explanation) || (got == "") != (c.explanation == "") {
				t.Errorf("%s: %q", name, got)
			}
		})
	}
}
