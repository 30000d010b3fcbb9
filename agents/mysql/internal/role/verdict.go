package role

import (
	"cmp"
	"errors"
	"fmt"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file turns the facts that a replica's monitor has collected into a score and a result. It does no I/O.

// replicaFacts are the results of a monitor's queries.
type replicaFacts struct {
	self       lineage.Instance
	now        session.Replication
	notes      map[string]lineage.Note
	dialect    dialect.Dialect
	hasPrimary bool // another instance is the primary, and is not on record as stopped

	backlog      error // without a primary: why received transactions are not applied yet
	refused      error // without a primary: why a promotion would be refused
	unfit        error // a flaw in its data, or a setting, that forbids it to acknowledge commits
	notFollowing error // the result of follow
	empty        error // the result of checkEmpty
}

// replicaVerdict is what the monitor publishes and returns.
type replicaVerdict struct {
	score    int
	fault    error // why the replica is degraded
	readable bool  // clients may read here
	evict    bool  // the monitor fails
}

// judge derives the promotion score, the warning and the other results from the facts.
func (f replicaFacts) judge(cfg Config) replicaVerdict {
	v := replicaVerdict{score: scoreOf(f.self, f.notes), fault: cmp.Or(f.fault(), f.empty)}
	switch {
	case f.refused != nil, isEmpty(f.empty):
		v.score = attrs.ScoreNever
	case f.backlog != nil:
		v.score = -1 // removes the score
	}
	lag, known := session.Seconds(f.now.Lag)
	late := known && lag > cfg.MaxLag
	v.readable = !late && v.fault == nil
	v.evict = late && cfg.EvictLagging && f.hasPrimary
	// The text does not name the lag, because each new text of a monitor is an event.
	if limit := min(cfg.MaxLag, int(timing.ToleratedLag.Seconds())); v.fault == nil && lag > max(limit, 0) {
		v.fault = fmt.Errorf(`this replica is more than %d seconds behind the primary, and a failover would wait for it to catch up; "crm status" shows the lag`, limit)
	}
	return v
}

// errNoLink marks a connection fault. The monitor adds advice to it, which needs a query and so cannot be done here.
var errNoLink = errors.New("this replica cannot replicate from the primary")

// fault returns the first reason why the replica is no copy of the primary, or could not take over.
func (f replicaFacts) fault() error {
	node, last, _ := lineage.Latest(f.notes)
	switch now := f.now; {
	case f.backlog != nil:
		return fmt.Errorf("no primary is running, and this replica cannot take over now: %w", f.backlog)
	case !f.hasPrimary, f.unfit != nil:
		return cmp.Or(f.refused, f.unfit)
	case f.notFollowing != nil:
		return fmt.Errorf("this replica is not following the primary (%s): %w", node, f.notFollowing)
	case !now.Applying:
		return fmt.Errorf("replication has stopped: %s", cmp.Or(errant.WithoutQuery(now.ApplyError), "no reason is given"))
	case !now.Connected:
		return fmt.Errorf("%w %s at %s (%s)", errNoLink, node, now.Source, cmp.Or(now.FetchError, "no response"))
	case !last.Is(f.self.Term, f.self.Nonce):
		return fmt.Errorf("this replica cannot take over, because it has not received the row that records promotion %d in the table %s; either the replica is lagging, or a replication filter excludes that table", last.Term, session.TermTable)
	case now.Delay > 0: // it loses nothing by that, and stays a member
		return fmt.Errorf("this replica is configured with a replication delay of %d seconds, which would also delay a failover; set %s=0", now.Delay, dialect.SourceDelay[f.dialect])
	}
	return nil
}
