package templatejob

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// This file copies the values of sites (the settings of the services that crm template has set up) from their machines
// into the cluster's configuration, which is called taking them in. Releases up to 1.4.0 kept the values only on the
// machines, where no backup of the cluster finds them.

// TakeInOrder is the order of the job that does it.
const TakeInOrder = `{"task":"take-in"}`

const (
	firstTakeInDelay = 5 * time.Second
	lastTakeInDelay  = time.Hour
)

// TakeInSites repeats that job at doubling intervals, and returns once the cluster has the values of all sites for
// which this machine was prepared. current returns the CIB, or nil while this node may be behind.
func (s *Server) TakeInSites(ctx context.Context, current func() *cib.CIB, log *slog.Logger) {
	local := inspect.LocalSites()
	isPreparedHere := func(site catalog.Site) bool { return slices.Contains(local, site.Key()) }
	if len(local) == 0 {
		return
	}
	for delay := firstTakeInDelay; wake.Sleep(ctx, delay); delay = min(2*delay, lastTakeInDelay) {
		doc := current()
		if doc == nil {
			continue
		}
		if !slices.ContainsFunc(catalog.WithoutValues(doc.Root(), time.Now()), isPreparedHere) {
			return
		}
		ask := func(asking context.Context, r request) (progress, error) {
			if ctx.Err() != nil { // the daemon does not wait for the job
				return progress{}, ctx.Err()
			}
			return s.answer(asking, r)
		}
		if err := run(ctx, s.Node, []byte(TakeInOrder), io.Discard, ask); err != nil && ctx.Err() == nil {
			log.Warn("the values of a site could not be stored in the cluster", "err", err)
		}
	}
}
