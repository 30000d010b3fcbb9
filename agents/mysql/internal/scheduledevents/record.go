package scheduledevents

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file records the status of the primary's scheduled events in a replicated table. A new primary needs that, because a
// replica stores enabled and disabled events alike as "parked" (DISABLE ON SLAVE).

// Table has the status of each event on the primary.
const Table = "systole.event"

// eventRecord is the content of Table, by the event's name.
type eventRecord map[string]eventState

// intended returns the status that a parked event should get on a new primary; Parked if that is not known. own are the
// server ids that this server has had.
func (record eventRecord) intended(e Event, own []string) Status {
	switch was := record[e.name]; {
	case was.altered == e.altered: // the record is about this version of the event
		return was.status
	case slices.Contains(own, e.originator): // the agent parked it here, so it was enabled
		return Enabled
	}
	return Parked
}

// updates returns the statements that make the record describe a primary's events.
func (record eventRecord) updates(events []Event) (statements []string) {
	var changed, dropped []string
	exists := map[string]bool{}
	for _, e := range events {
		exists[e.name] = true
		if !e.fresh && record[e.name] != e.eventState {
			changed = append(changed, session.QuoteAll([]string{e.name, string(e.status), e.altered}))
		}
	}
	for name := range record {
		if !exists[name] {
			dropped = append(dropped, name)
		}
	}
	if changed != nil && record == nil {
		statements = append(statements, "CREATE TABLE IF NOT EXISTS "+Table+
			" (name VARBINARY(600) PRIMARY KEY, status VARCHAR(16) NOT NULL, altered VARCHAR(32) NOT NULL) ENGINE=InnoDB")
	}
	if changed != nil {
		statements = append(statements, "REPLACE INTO "+Table+" VALUES "+strings.Join(changed, ", "))
	}
	if dropped != nil {
		statements = append(statements, "DELETE FROM "+Table+" WHERE name IN "+session.QuoteAll(dropped))
	}
	return statements
}

// readRecord reads Table. The record is nil if the table does not exist yet.
func readRecord(ctx context.Context, c *session.Session) (eventRecord, error) {
	rows, err := c.Rows(ctx, "SELECT name, status, altered FROM "+Table)
	if session.IsMissing(err) {
		return nil, nil
	}
	record := eventRecord{}
	for _, row := range rows {
		record[row["name"]] = eventState{Status(row["status"]), row["altered"]}
	}
	return record, err
}

// recordEvents brings the record up to date, on a primary. It writes only if an event has changed.
func recordEvents(ctx context.Context, c *session.Session) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second+timing.ProbeTimeout)
	defer cancel()
	events, err := listEvents(ctx, c)
	if slices.ContainsFunc(events, func(e Event) bool { return e.fresh }) {
		time.Sleep(time.Second) // wait until the time of the last change is unambiguous
		events, err = listEvents(ctx, c)
	}
	if err != nil {
		return err
	}
	record, err := readRecord(ctx, c)
	if err != nil {
		return err
	}
	return c.Exec(ctx, record.updates(events)...)
}

// Record stores the status of the primary's events in Table. A failure is only logged: the next monitor tries again.
func (m *Manager) Record(ctx context.Context) {
	c := m.Server.Connect() // a write that times out costs the connection
	defer c.Close()
	if err := recordEvents(ctx, c); err != nil {
		m.Log.Warn("cannot record which scheduled events are enabled", "err", err)
	}
}

// Digest returns a text that changes whenever an event does.
func Digest(ctx context.Context, c *session.Session) string {
	events, _ := listEvents(ctx, c) // the monitor logs what fails here
	var digest strings.Builder
	for _, e := range events {
		fmt.Fprintln(&digest, e.name, e.eventState, e.fresh)
	}
	return digest.String()
}
