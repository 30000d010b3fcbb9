package scheduledevents

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// Scheduled events run as their definers, who may be exempt from read_only. So on a replica, and on a former primary,
// they must be "parked" (DISABLE ON SLAVE), or that server would write data that no other has. A new primary enables
// those that were enabled before, which record.go keeps track of.

// Manager parks and restores the scheduled events of one server as its role changes.
type Manager struct {
	// Node is this node's name, which determines the server_ids that the server has had.
	Node   string
	Server *dbserver.Server
	Log    *slog.Logger
}

// Status is the status of an event, spelt the same for both dialects.
type Status string

const (
	Enabled  Status = "ENABLED"
	Disabled Status = "DISABLED"
	Parked   Status = "PARKED"
)

// eventState is the status of one version of an event.
type eventState struct {
	status  Status
	altered string // the time of the last ALTER EVENT, in Unix seconds; the same on replicas
}

type Event struct {
	eventState
	name, definer string // quoted for a statement
	originator    string // the id of the server on which it was last altered
	fresh         bool   // altered in the current second, so a further change could get the same time
}

const askEvents = "SELECT event_schema AS db, event_name AS name, definer AS definer, status AS status, originator AS originator, " +
	"UNIX_TIMESTAMP(last_altered) AS altered, last_altered BETWEEN NOW() AND NOW() + INTERVAL 5 SECOND AS fresh FROM information_schema.events ORDER BY 1, 2"

func listEvents(ctx context.Context, c *session.Session) (events []Event, err error) {
	if err := c.Exec(ctx, "SET SESSION time_zone='+00:00'"); err != nil { // local times are ambiguous once a year
		return nil, err
	}
	rows, err := c.Rows(ctx, askEvents)
	if session.HasCode(err, 1577) { // the server has switched events off altogether
		return nil, nil
	}
	for _, row := range rows {
		status := Status(row["status"])
		if slices.Contains(dialect.ParkedEvent[:], row["status"]) {
			status = Parked
		}
		events = append(events, Event{
			eventState: eventState{status, row["altered"]},
			name:       session.Identifier(row["db"]) + "." + session.Identifier(row["name"]),
			definer:    quoteDefiner(row["definer"], c.Dialect),
			originator: row["originator"], fresh: row["fresh"] == "1",
		})
	}
	return events, err
}

func WithStatus(ctx context.Context, c *session.Session, status Status) ([]Event, error) {
	events, err := listEvents(ctx, c)
	return slices.DeleteFunc(events, func(e Event) bool { return e.status != status }), err
}

func quoteDefiner(definer string, d dialect.Dialect) string {
	at := strings.LastIndexByte(definer, '@')
	user, host := definer[:max(0, at)], definer[at+1:]
	if host == "" && d == dialect.MariaDB { // a role
		return session.Identifier(user)
	}
	return session.Identifier(user) + "@" + session.Identifier(host)
}

// alter returns an ALTER EVENT statement. It repeats the definer, or the agent's account would become the definer.
func (e Event) alter(to string) string {
	return "ALTER DEFINER=" + e.definer + " EVENT " + e.name + " " + to
}

const (
	parkRounds = 5 // the most passes that Park makes
	// writeBackTime is how long the server's scheduler gets to store the status of an event that it has just started.
	writeBackTime = 50 * time.Millisecond
)

// Park parks all enabled events. It repeats that until none is left, because MariaDB can enable an event again that
// falls due while it is being parked.
func Park(ctx context.Context, c *session.Session) error {
	for range parkRounds {
		parked, err := parkEnabledEvents(ctx, c)
		if parked == 0 || session.IsLockTimeout(err) {
			return err
		}
		time.Sleep(writeBackTime)
	}
	return errors.New("something keeps enabling them")
}

func parkEnabledEvents(ctx context.Context, c *session.Session) (parked int, errs error) {
	events, errs := WithStatus(ctx, c, Enabled)
	for _, e := range events {
		err := c.ExecUnlogged(ctx, e.alter(dialect.ParkEvent[c.Dialect]))
		if session.IsLockTimeout(err) {
			return parked, err
		}
		if err == nil {
			parked++
		}
		errs = errors.Join(errs, err)
	}
	return parked, errs
}

// Restore gives the parked events the status that they had on the last primary, as far as it is known.
func (m *Manager) Restore(ctx context.Context, c *session.Session, term uint64) (errs error) {
	events, err := WithStatus(ctx, c, Parked)
	if len(events) == 0 {
		return err
	}
	record, err := readRecord(ctx, c)
	if err != nil {
		return err
	}
	own, err := c.ServerIDs(ctx, m.Node, term)
	if err != nil {
		return err
	}
	for _, e := range events {
		switch record.intended(e, own) {
		case Enabled: // replicas park it again when they apply this
			errs = errors.Join(errs, c.Exec(ctx, e.alter("ENABLE")))
		case Disabled: // keep the time stamp that is in the record
			errs = errors.Join(errs, c.ExecUnlogged(ctx, "SET SESSION timestamp="+e.altered, e.alter("DISABLE")))
		case Parked:
		}
	}
	return errs
}

// Check warns of events that are still parked on a primary.
func (m *Manager) Check(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, min(timing.WarningTimeout, timing.Remaining(ctx)/2))
	defer cancel()
	if m.Server.Dialect, err = m.Server.Ping(ctx); err != nil {
		return nil // the next monitor checks again
	}
	c := m.Server.Connect()
	defer c.Close()
	parked, _ := WithStatus(ctx, c, Parked)
	if len(parked) == 0 {
		return nil
	}
	if self, err := c.Instance(ctx, m.Node); err != nil || lineage.IsCopy(self) {
		return nil
	}
	which := parked[0].name
	if len(parked) > 1 {
		which += fmt.Sprintf(" (and %d more)", len(parked)-1)
	}
	return ocferr.NeedsAdminf("the scheduled event %s does not run, because it was restored from a replica's dump or is not known to have been enabled on the last primary; run %q, or the same with DISABLE",
		which, parked[0].alter("ENABLE"))
}

// Park parks the events. It returns only a lock timeout; other errors are logged, so that they do not prevent a demotion.
func (m *Manager) Park(ctx context.Context, c *session.Session) error {
	err := Park(ctx, c)
	if err == nil || session.IsLockTimeout(err) {
		return err
	}
	m.Log.Warn("cannot disable the scheduled events on this server, so they may still modify data", "err", err)
	return nil
}
