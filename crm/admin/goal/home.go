package goal

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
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

// recoveryTimeout limits the wait for the cluster's own recovery. A service that fails after each restart keeps it busy for ever.
const recoveryTimeout = 5 * time.Second

// Commit applies an edit to the newest configuration.
type Commit func(ctx context.Context, edit func(root *cib.Element) (*cib.Element, error)) error

// BringHome pins the services to their old nodes until they run there. If the command dies, the cluster removes the pins.
// It passes lines of progress to report, and its error names the services that are not back.
func (w *MoveWatch) BringHome(ctx context.Context, src *source.Source, commit Commit, report func(string)) error {
	now, isIdle, err := StatusWithin(ctx, src, recoveryTimeout)
	if err != nil {
		return err
	}
	homes := w.homes(now)
	if isIdle || !mayReturn(now, homes) {
		if now, err = idleStatus(ctx, src); err != nil {
			return err
		}
		homes = w.homes(now).Missing(now)
		for _, home := range homes { // the old node's mirror or replica may have to catch up first
			if err := AwaitData(ctx, src, home.Node, report); err != nil {
				return err
			}
		}
	}
	if len(homes) == 0 {
		return nil
	}
	errs := []error{w.clearFailures(ctx, src, commit, homes)}
	missing, err := Place(ctx, src, commit, homes)
	for _, home := range missing {
		errs = append(errs, errors.New(WithExplainHint(home.ID, "is not back on "+home.Node)))
	}
	return errors.Join(errors.Join(errs...), err, commit(ctx, Unpin), Idle(ctx, src))
}

// homes returns the services that have moved, with their old nodes, except for those that somebody has stopped since.
func (w *MoveWatch) homes(now *status.Status) drill.Services {
	current := primitivesIn(now, "").byID()
	return slices.DeleteFunc(drill.Running(w.before), func(v drill.Service) bool {
		hasMoved := slices.ContainsFunc(v.Members, func(id string) bool { return slices.Contains(w.services, id) })
		return !hasMoved || slices.ContainsFunc(v.Members, func(id string) bool { return current[id].disabled() })
	})
}

// mayReturn reports whether the services' old nodes have the data, and the scheduler would run them there if they were pinned.
func mayReturn(now *status.Status, homes drill.Services) bool {
	isBehind := func(home drill.Service) bool { return readiness.Read(now.Source, now.Now).Backlogs(home.Node) != nil }
	return !slices.ContainsFunc(homes, isBehind) && drill.Try(drill.Pinned(now.Source, homes), now.Now, homes) == nil
}

// clearFailures cleans up the failures that the move has caused on its targets, if the services cannot return. Some, such as
// "not configured", keep a resource from starting anywhere. It pins the services first, or the cluster would try the target again.
func (w *MoveWatch) clearFailures(ctx context.Context, src *source.Source, commit Commit, homes drill.Services) error {
	now, _, err := StatusWithin(ctx, src, time.Millisecond)
	if err != nil || mayReturn(now, homes) {
		return err
	}
	client, _ := src.Client() // it has just answered
	pin := func(root *cib.Element) (*cib.Element, error) { return drill.Pinned(root, homes), nil }
	for p, node := range w.newFailures(now) {
		if slices.Contains(primitiveStates{p}.nodes(), node) { // after a failed stop, it may still run
			continue
		}
		if err := commit(ctx, pin); err != nil {
			return err
		}
		if _, err := client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: p.id, Node: node, Force: true}); err != nil {
			return err
		}
	}
	return Idle(ctx, src)
}

// Unpin is the edit that removes all pins.
func Unpin(root *cib.Element) (*cib.Element, error) { return drill.Pinned(root, nil), nil }

// Place pins services to their nodes, waits for the cluster, and returns those that have not come up there. The pins stay.
//
// It pins in each round, because a node of release 1.5.0 takes the pins of a move for those of an interrupted drill, and removes them.
func Place(ctx context.Context, src *source.Source, commit Commit, services drill.Services) (missing drill.Services, _ error) {
	pin := func(root *cib.Element) (*cib.Element, error) {
		pinned := drill.Moved(status.Unpack(root, time.Now()), services)
		if drill.Try(pinned, time.Now(), services) != nil { // a pin would stop the service, so it waits for the next attempt
			return Unpin(root)
		}
		return pinned, nil
	}
	for idleRounds := 0; ; idleRounds++ {
		if err := commit(ctx, pin); err != nil {
			return nil, err
		}
		now, err := idleStatus(ctx, src)
		if err != nil {
			return nil, err
		}
		missing = services.Missing(now)
		if missing == nil || idleRounds >= int(promotionTimeout/pollInterval) || !wake.Sleep(ctx, pollInterval) {
			return missing, nil
		}
	}
}
