package goal

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/admin/source"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
)

// This file brings the services of a failed move back to their old nodes. Undoing the change is not enough, because stickiness
// holds a service where it runs, even if it serves nobody there.

// HomeOf returns the service of which a primitive is part, on the node on which it was before the move.
func (w *MoveWatch) HomeOf(id string) (_ drill.Service, found bool) {
	for _, v := range drill.Running(w.before) {
		if slices.Contains(v.Members, id) {
			return v, true
		}
	}
	return drill.Service{}, false
}

// BringHome pins the services to their old nodes until they run there. If the command dies, the cluster removes the pins.
// It passes lines of progress to report, and its error names the services that are not back.
func (w *MoveWatch) BringHome(ctx context.Context, src *source.Source, origin source.Change, report func(string)) error {
	now, err := idleStatus(ctx, src)
	if err != nil {
		return err
	}
	current := primitivesIn(now, "").byID()
	homes := slices.DeleteFunc(drill.Running(w.before), func(v drill.Service) bool {
		hasMoved := slices.ContainsFunc(v.Members, func(id string) bool { return slices.Contains(w.services, id) })
		return !hasMoved || slices.ContainsFunc(v.Members, func(id string) bool { return current[id].disabled() })
	}).Missing(now)
	for _, home := range homes { // the old node's mirror or replica may have to catch up first
		if err := AwaitData(ctx, src, home.Node, report); err != nil {
			return err
		}
	}
	if homes == nil {
		return nil
	}
	pin := func(services drill.Services) error {
		_, _, err := src.Update(ctx, origin, func(root *cib.Element) (*cib.Element, error) {
			pinned := drill.Moved(status.Unpack(root, time.Now()), services)
			if drill.Try(pinned, time.Now(), services) != nil { // a pin would stop the service, so it waits for the next attempt
				return drill.Pinned(root, nil), nil
			}
			return pinned, nil
		})
		return err
	}
	return errors.Join(awaitHome(ctx, src, homes, pin), pin(nil), Idle(ctx, src))
}

// awaitHome pins in each round, because a node of release 1.5.0 takes the pins for those of an interrupted drill, and removes them.
func awaitHome(ctx context.Context, src *source.Source, homes drill.Services, pin func(drill.Services) error) error {
	for idleRounds := 0; ; idleRounds++ {
		if err := pin(homes); err != nil {
			return err
		}
		now, err := idleStatus(ctx, src)
		if err != nil {
			return err
		}
		var missed []error
		for _, home := range homes.Missing(now) {
			missed = append(missed, errors.New(WithExplainHint(home.ID, "is not back on "+home.Node)))
		}
		if missed == nil || idleRounds >= int(promotionTimeout/pollInterval) || !wake.Sleep(ctx, pollInterval) {
			return errors.Join(missed...)
		}
	}
}
