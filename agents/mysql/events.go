package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Events of the server's scheduler run as their definers, whom read_only may not bind. A replica gets
// them parked (DISABLE ON SLAVE), and so they must be on a former primary, or it would write what
// nobody else has. The new primary runs those that were enabled; eventrecord.go knows which.

// eventStatus is the same for both dialects.
type eventStatus string

const (
	eventEnabled  eventStatus = "ENABLED"
	eventDisabled eventStatus = "DISABLED"
	eventParked   eventStatus = "PARKED"
)

// eventState is the status of one version of an event.
type eventState struct {
	status  eventStatus
	altered string // in Unix seconds; replicas have the same value
}

type scheduledEvent struct {
	eventState
	name, definer string // quoted for a statement
	originator    string // the id of the server on which it was last altered
	fresh         bool   // altered in this second, so another change could get the same time
}

const askEvents = "SELECT event_schema AS db, event_name AS name, definer AS definer, status AS status, originator AS originator, " +
	"UNIX_TIMESTAMP(last_altered) AS altered, last_altered BETWEEN NOW() AND NOW() + INTERVAL 5 SECOND AS fresh FROM information_schema.events ORDER BY 1, 2"

func (c *session) events(ctx context.Context) (events []scheduledEvent, err error) {
	if err := c.exec(ctx, "SET SESSION time_zone='+00:00'"); err != nil { // local times are ambiguous once a year
		return nil, err
	}
	rows, err := c.rows(ctx, askEvents)
	if refusal(err, 1577) { // the server has switched events off altogether
		return nil, nil
	}
	for _, row := range rows {
		status := eventStatus(row["status"])
		if slices.Contains(parkedEvent[:], row["status"]) {
			status = eventParked
		}
		events = append(events, scheduledEvent{
			eventState: eventState{status, row["altered"]},
			name:       identifier(row["db"]) + "." + identifier(row["name"]), definer: quoteDefiner(row["definer"], c.dialect),
			originator: row["originator"], fresh: row["fresh"] == "1",
		})
	}
	return events, err
}

func (c *session) eventsThatAre(ctx context.Context, status eventStatus) ([]scheduledEvent, error) {
	events, err := c.events(ctx)
	return slices.DeleteFunc(events, func(e scheduledEvent) bool { return e.status != status }), err
}

func quoteDefiner(definer string, d dialect) string {
	at := strings.LastIndexByte(definer, '@')
	user, host := definer[:max(0, at)], definer[at+1:]
	if host == "" && d == mariaDB { // a role
		return identifier(user)
	}
	return identifier(user) + "@" + identifier(host)
}

// alter names the definer, or the agent's account would become it.
func (e scheduledEvent) alter(to string) string {
	return "ALTER DEFINER=" + e.definer + " EVENT " + e.name + " " + to
}

// execUnlogged runs statements on this server alone.
func (c *session) execUnlogged(ctx context.Context, statements ...string) error {
	if err := c.exec(ctx, "SET SESSION sql_log_bin=0"); err != nil {
		return err
	}
	err := c.exec(ctx, statements...)
	return errors.Join(err, c.exec(ctx, "SET SESSION sql_log_bin=1, timestamp=DEFAULT"))
}

const (
	parkRounds = 5
	// writeBackTime is how long the server's scheduler gets to store the status of an event that it has just started.
	writeBackTime = 50 * time.Millisecond
)

// parkEvents makes this server's enabled events those of a replica. It looks again after each round, because MariaDB can enable
// an event again that falls due while it is being parked.
func (c *session) parkEvents(ctx context.Context) error {
	for range parkRounds {
		parked, err := c.parkEnabledEvents(ctx)
		if parked == 0 || timedOut(err) {
			return err
		}
		time.Sleep(writeBackTime)
	}
	return errors.New("something keeps enabling them")
}

func (c *session) parkEnabledEvents(ctx context.Context) (parked int, errs error) {
	events, errs := c.eventsThatAre(ctx, eventEnabled)
	for _, e := range events {
		err := c.execUnlogged(ctx, e.alter(parkEvent[c.dialect]))
		if timedOut(err) {
			return parked, err
		}
		if err == nil {
			parked++
		}
		errs = errors.Join(errs, err)
	}
	return parked, errs
}

// restoreEvents gives the parked events the status that they had on the last primary, as far as it is known.
func (r *replica) restoreEvents(ctx context.Context, c *session, term uint64) (errs error) {
	events, err := c.eventsThatAre(ctx, eventParked)
	if len(events) == 0 {
		return err
	}
	record, err := c.eventRecord(ctx)
	if err != nil {
		return err
	}
	own, err := r.serverIDs(ctx, c, term)
	if err != nil {
		return err
	}
	for _, e := range events {
		switch record.intended(e, own) {
		case eventEnabled: // replicas park it again as they hear of it
			errs = errors.Join(errs, c.exec(ctx, e.alter("ENABLE")))
		case eventDisabled: // it stays the version that is on record
			errs = errors.Join(errs, c.execUnlogged(ctx, "SET SESSION timestamp="+e.altered, e.alter("DISABLE")))
		case eventParked:
		}
	}
	return errs
}

// serverIDs are those that this node's server may have had before a term.
func (r *replica) serverIDs(ctx context.Context, c *session, term uint64) ([]string, error) {
	now, err := c.word(ctx, "SELECT @@global.server_id")
	ids := []string{now}
	for earlier := range term {
		ids = append(ids, fmt.Sprint(serverID(r.op.Node, earlier)))
	}
	return ids, err
}

// withEvents adds the warning of checkEvents to a primary's monitor. By itself, it is no obstacle to a failover.
func (r *replica) withEvents(ctx context.Context, res resources.Result) resources.Result {
	if !ocferr.MayWarn(r.op, res) || res.Code.Plain() != resources.RunningPromoted || res.Busy != "" {
		return res
	}
	if warning := r.checkEvents(ctx); warning != nil {
		return ocferr.Warn(r.op, res, ocferr.WithImpact(resources.ImpactAdvisory, warning))
	}
	return res
}

// checkEvents warns of events that are still parked on a primary.
func (r *replica) checkEvents(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, min(glanceWithin, remaining(ctx)/2))
	defer cancel()
	if r.dialect, err = r.monitor(ctx); err != nil {
		return nil // the next monitor looks again
	}
	c := r.local()
	defer c.Close()
	parked, _ := c.eventsThatAre(ctx, eventParked)
	if len(parked) == 0 {
		return nil
	}
	if self, err := c.instance(ctx, r.op.Node); err != nil || self.isCopy() {
		return nil
	}
	which := parked[0].name
	if len(parked) > 1 {
		which += fmt.Sprintf(" (and %d more)", len(parked)-1)
	}
	return ocferr.Lastingf("the scheduled event %s does not run, because it was restored from a replica's dump or is not known to have been enabled on the last primary; run %q, or the same with DISABLE",
		which, parked[0].alter("ENABLE"))
}

func identifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
