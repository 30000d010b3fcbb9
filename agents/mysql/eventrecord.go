package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A replica parks enabled and disabled events alike. So the primary keeps their status in a table that is replicated.

const eventTable = "systole.event"

// eventRecord is the content of eventTable, by the event's name.
type eventRecord map[string]eventState

// intended is the status that a parked event gets on a server that has had the ids own. If it is not known, the event stays parked.
func (record eventRecord) intended(e scheduledEvent, own []string) eventStatus {
	switch was := record[e.name]; {
	case was.altered == e.altered:
		return was.status
	case slices.Contains(own, e.originator): // the agent parked it here, so it was enabled
		return eventEnabled
	}
	return eventParked
}

// updates are the statements that make the record describe a primary's events.
func (record eventRecord) updates(events []scheduledEvent) (statements []string) {
	var changed, dropped []string
	exists := map[string]bool{}
	for _, e := range events {
		exists[e.name] = true
		if !e.fresh && record[e.name] != e.eventState {
			changed = append(changed, quoteAll([]string{e.name, string(e.status), e.altered}))
		}
	}
	for name := range record {
		if !exists[name] {
			dropped = append(dropped, name)
		}
	}
	if changed != nil && record == nil {
		statements = append(statements, "CREATE TABLE IF NOT EXISTS "+eventTable+
			" (name VARBINARY(600) PRIMARY KEY, status VARCHAR(16) NOT NULL, altered VARCHAR(32) NOT NULL) ENGINE=InnoDB")
	}
	if changed != nil {
		statements = append(statements, "REPLACE INTO "+eventTable+" VALUES "+strings.Join(changed, ", "))
	}
	if dropped != nil {
		statements = append(statements, "DELETE FROM "+eventTable+" WHERE name IN "+quoteAll(dropped))
	}
	return statements
}

// eventRecord is nil where the table does not exist yet.
func (c *session) eventRecord(ctx context.Context) (eventRecord, error) {
	rows, err := c.rows(ctx, "SELECT name, status, altered FROM "+eventTable)
	if missing(err) {
		return nil, nil
	}
	record := eventRecord{}
	for _, row := range rows {
		record[row["name"]] = eventState{eventStatus(row["status"]), row["altered"]}
	}
	return record, err
}

// recordEvents brings the record up to date, on a primary. It writes only if an event has changed.
func (c *session) recordEvents(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second+probeWithin)
	defer cancel()
	events, err := c.events(ctx)
	if slices.ContainsFunc(events, func(e scheduledEvent) bool { return e.fresh }) {
		time.Sleep(time.Second)
		events, err = c.events(ctx)
	}
	if err != nil {
		return err
	}
	record, err := c.eventRecord(ctx)
	if err != nil {
		return err
	}
	return c.exec(ctx, record.updates(events)...)
}

// recordEvents only logs a failure: the next monitor tries again, and a new primary reports the events that it does not know.
func (r *replica) recordEvents(ctx context.Context) {
	c := r.local() // a write that times out costs the connection
	defer c.Close()
	if err := c.recordEvents(ctx); err != nil {
		r.log.Warn("cannot record which scheduled events are enabled", "err", err)
	}
}

// eventsDigest changes whenever an event does.
func (c *session) eventsDigest(ctx context.Context) string {
	events, _ := c.events(ctx) // the monitor logs what fails here
	var digest strings.Builder
	for _, e := range events {
		fmt.Fprintln(&digest, e.name, e.eventState, e.fresh)
	}
	return digest.String()
}
