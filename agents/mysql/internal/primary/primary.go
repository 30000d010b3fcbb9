package primary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/scheduledevents"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// Primary is an instance that accepts writes, during one operation.
type Primary struct {
	Node     string
	Server   *dbserver.Server         // the local server, whose dialect must be known
	Attrs    attrs.Store              // stores the note, which lists the members: the replicas that may confirm commits
	Peers    *peer.Group              // explains why no replica connects
	Events   *scheduledevents.Manager // records the scheduled events for the next primary
	SemiSync bool                     // commits are to wait for a member; if false, there are no members
	Single   bool                     // the clone has only one instance, so no replica is expected
	RideOut  func() time.Duration     // for how long the cluster tolerates a network outage; nil outside a daemon
	Log      *slog.Logger
}

// Monitor updates the members, as [lineage.PlanMembers] decides. Its error says why writes wait or are not safe.
func (p *Primary) Monitor(ctx context.Context, c *session.Session) error {
	now, stalled, err := p.detectStall(ctx, c) // first, as it may take seconds
	if err != nil {
		return err
	}
	notes, nodeAttrs, err := p.Attrs.Notes(ctx)
	if err != nil {
		return err
	}
	note := notes[p.Node]
	if note.Role != lineage.RolePrimary {
		return fmt.Errorf("%s is accepting writes, but the cluster has not promoted it; demote it", p.Attrs.String())
	}
	if err := p.Attrs.Publish(ctx, attrs.ScorePrimary, "0", true); err != nil {
		return err
	}
	if old, err := c.Replication(ctx); err != nil {
		return err
	} else if old.Configured && !old.Fetching { // left over from its time as a replica
		if err := c.Exec(ctx, dialect.ResetReplica[c.Dialect]+" ALL"); err != nil {
			return err
		}
	}
	if !stalled {
		defer p.recordContent(ctx, c, nodeAttrs) // last, because it may write, and commits may block until the members are updated
	}
	view, err := p.observeReplicas(ctx, c, notes, now)
	if err != nil {
		return err
	}
	view.Stalled = stalled
	view.Filtered = slices.DeleteFunc(slices.Clone(view.Connected),
		func(node string) bool { return !p.Attrs.IsFlawed(node, nodeAttrs) })
	switch {
	case p.Single:
		return nil
	case p.SemiSync:
		err = p.updateMembers(ctx, c, note, view)
	case len(view.Connected) == 0:
		err = errors.New("no replica is connected to this primary")
	}
	if err != nil && len(view.Connected) == 0 {
		if why := p.Peers.LinkBlocker(ctx, c); why != "" {
			return fmt.Errorf("%w; %s", err, why)
		}
	}
	return err
}

// recordContent records for the next primary whether there are tables, and which events are enabled.
func (p *Primary) recordContent(ctx context.Context, c *session.Session, nodeAttrs attrs.NodeAttrs) {
	if _, err := p.Peers.RecordTables(ctx, c, nodeAttrs); err != nil {
		p.Log.Info("cannot record whether the database has tables", "err", err)
	}
	p.Events.Record(ctx)
}

// updateMembers carries out the plan for the members.
func (p *Primary) updateMembers(ctx context.Context, c *session.Session, note lineage.Note, view lineage.Sight) error {
	plan := lineage.PlanMembers(note, view)
	if plan.Probe {
		if err := c.TestWrite(ctx); err != nil {
			return fmt.Errorf("no replica is acknowledging writes: %w", err)
		}
	}
	if plan.Note.String() != note.String() {
		if err := p.Attrs.WriteNote(ctx, plan.Note); err != nil {
			return err
		}
		p.Log.Info("updated the list of replicas that acknowledge writes", "with", fmt.Sprint(plan.Note.With))
	}
	if plan.Wait != view.Waiting {
		if err := c.SetSwitch(ctx, dialect.SemiSyncPrimary, plan.Wait); err != nil {
			return err
		}
	}
	if view.Stalled && !plan.Wait { // drop dead replica connections; live replicas reconnect
		if err := c.Kill(ctx, "command LIKE 'Binlog Dump%'"); err != nil {
			return err
		}
	}
	return plan.Exposure(view)
}

// outageTolerance returns how long commits may wait while the cause may be a brief network outage.
func (p *Primary) outageTolerance() time.Duration {
	if p.RideOut == nil {
		return timing.MaxBriefOutage + timing.RetransmitTime
	}
	return min(p.RideOut(), timing.MaxBriefOutage) + timing.RetransmitTime
}

// detectStall reports whether commits have waited too long for a confirmation. It polls the counters, as a cut connection looks
// open.
func (p *Primary) detectStall(ctx context.Context, c *session.Session) (now session.Commits, stalled bool, err error) {
	first, err := c.Commits(ctx)
	now = first
	var before, limit time.Duration // how long commits have waited already, and how long they may
	if first.Waiting > 0 {
		before = waitedSoFar(ctx, c)
		limit = max(timing.StallTime, min(p.outageTolerance(), timing.Remaining(ctx)/2))
	}
	for began := time.Now(); err == nil && now.Stuck(first); now, err = c.Commits(ctx) {
		waited := before + time.Since(began)
		// Beyond StallTime, keep waiting only while the cause may be a brief network outage.
		overdue := waited > limit || waited > timing.StallTime && !p.mayBeBriefOutage(ctx, now)
		if overdue && time.Since(began) > timing.ShortWait/2 { // observe the stall for a moment at least
			return now, true, nil
		}
		time.Sleep(5 * timing.PollInterval) // the next query fails when ctx is done
	}
	if err != nil {
		return now, false, err
	}
	stalled, err = p.checkUnconfirmed(ctx, c, now.Unconfirmed)
	return now, stalled, err
}

// waitedSoFar estimates how long commits have waited, from the age of their statements. That age includes the time to
// execute them, so it is capped at the time that the agent's Watch needs to notice them.
func waitedSoFar(ctx context.Context, c *session.Session) time.Duration {
	age, _ := c.Value(ctx, "SELECT MAX("+dialect.StatementAge[c.Dialect]+") FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'")
	waited, _ := time.ParseDuration(age + "s") // 0 if it is not known
	return min(waited, 3*timing.SampleInterval)
}

// mayBeBriefOutage reports whether the members that commits wait for are still connected, and none is known to be gone.
func (p *Primary) mayBeBriefOutage(ctx context.Context, now session.Commits) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	notes, _, _ := p.Attrs.Notes(ctx) // the outage may affect the cluster too
	return now.Confirmers > 0 && !p.Attrs.LostMember(ctx, notes)
}

// checkUnconfirmed handles commits that returned without a confirmation, as they do in MariaDB after KILL QUERY. If
// their count has changed since it was stored in a node attribute, a test write checks that a replica has them.
func (p *Primary) checkUnconfirmed(ctx context.Context, c *session.Session, count int) (stalled bool, err error) {
	all, err := p.Attrs.Transient(ctx)
	name := p.Attrs.Resource() + "-unconfirmed"
	if err != nil || cmp.Or(all[p.Node][name], "0") == strconv.Itoa(count) {
		return false, err
	}
	if count > 0 {
		p.Log.Warn("some commits were completed without acknowledgement from a replica", "count", count)
		if err := c.TestWrite(ctx); err != nil {
			return true, nil // nobody has confirmed the test write: that is a stall
		}
	}
	return false, p.Attrs.Set(ctx, name, strconv.Itoa(count))
}

// observeReplicas collects what a plan for the members is based on.
func (p *Primary) observeReplicas(
	ctx context.Context, c *session.Session, notes map[string]lineage.Note, now session.Commits,
) (s lineage.Sight, err error) {
	s = lineage.Sight{Notes: notes, Confirming: now.Confirmers}
	rows, err := c.Rows(ctx, dialect.ShowReplicas[c.Dialect])
	if err != nil {
		return s, err
	}
	active, err := p.Attrs.Active(ctx)
	if err != nil {
		return s, err
	}
	var hosts []string
	for _, row := range rows { // a machine that has lost its power stays connected for minutes
		hosts = append(hosts, row["Host"])
		if slices.Contains(active, row["Host"]) {
			s.Connected = append(s.Connected, row["Host"])
		}
	}
	for node := range notes { // a replica has a note before it connects
		if !slices.Contains(active, node) {
			s.Stopped = append(s.Stopped, node)
		}
	}
	for _, m := range notes[p.Node].With {
		if _, noted := notes[m.Node]; !noted && !slices.Contains(active, m.Node) { // its node was removed
			s.Stopped = append(s.Stopped, m.Node)
		}
	}
	set, err := c.Variables(ctx)
	if err != nil {
		return s, err
	}
	s.Unsound = cmp.Or(set.Check(c.Dialect, optionfile.Always), lineage.Outsiders(notes[p.Node], s, hosts))
	s.Waiting, err = c.IsOn(ctx, dialect.SemiSyncPrimary)
	return s, err
}

// ReleaseMembers stops waiting for confirmations if all members are about to be stopped, so that commits do not block.
func (p *Primary) ReleaseMembers(ctx context.Context) error {
	notes, _, err := p.Attrs.Notes(ctx)
	note := notes[p.Node]
	stays := func(m lineage.Member) bool { return !slices.Contains(p.Attrs.NotifyList("stop"), m.Node) }
	if len(note.With) == 0 || slices.ContainsFunc(note.With, stays) {
		return err
	}
	note.With = nil
	if err := p.Attrs.WriteNote(ctx, note); err != nil {
		return err
	}
	c := p.Server.Connect()
	defer c.Close()
	return c.SetSwitch(ctx, dialect.SemiSyncPrimary, false)
}
