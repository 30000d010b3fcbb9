package executor

import (
	"context"
	"testing"
	"time"

	"systole/resources"
)

func TestTimeoutSaysHowLongAndWhereToSetIt(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	const head = "did not finish within 90s (set by op start timeout=)"
	for res, want := range map[*resources.Result]string{
		{Status: resources.StatusTimeout}:                                                          head,
		{Status: resources.StatusTimeout, Reason: "context deadline exceeded"}:                     head,
		{Status: resources.StatusError, Reason: "start unit a.service: context deadline exceeded"}: head + ": start unit a.service",
		{Code: resources.ErrGeneric, Reason: "no answer (context deadline exceeded)"}:              head + ": no answer (timed out)",
		{Code: resources.ErrInstalled, Reason: "there is no such program"}:                         "there is no such program",
	} {
		if got := timedOut(ctx, *res, resources.Op{Action: resources.ActionStart}, 90*time.Second); got.Reason != want {
			t.Errorf("%+v: got %q, want %q", *res, got.Reason, want)
		}
	}
}
