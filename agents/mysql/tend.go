package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// tend is the primary's look after its members (members.go decides). Its error says why writes wait or are not safe.
func (r *replica) tend(ctx context.Context, c *session) error {
	now, stalled, err := r.progress(ctx, c) // first, as it may take seconds
	if err != nil {
		return err
	}
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return err
	}
	note := notes[r.op.Node]
	if note.Role != RolePrimary {
		return fmt.Errorf("%s is accepting writes, but the cluster has not promoted it; demote it", r)
	}
	if err := r.publish(ctx, scorePrimary, "0", true); err != nil {
		return err
	}
	if old, err := c.replication(ctx); err != nil {
		return err
	} else if old.configured && !old.fetching { // of its time as a replica
		if err := c.exec(ctx, resetReplica[c.dialect]+" ALL"); err != nil {
			return err
		}
	}
	if !stalled {
		defer r.recordContent(ctx, c, kept) // last, because commits may be waiting for what follows
	}
	sight, err := r.look(ctx, c, notes, now)
	if err != nil {
		return err
	}
	sight.Stalled = stalled
	sight.Filtered = slices.DeleteFunc(slices.Clone(sight.Connected), func(node string) bool { return !r.filtered(node, kept) })
	switch {
	case r.op.Meta["clone_max"] == "1":
		return nil
	case r.semiSync:
		err = r.manage(ctx, c, note, sight)
	case len(sight.Connected) == 0:
		err = errors.New("no replica is connected to this primary")
	}
	if err != nil && len(sight.Connected) == 0 {
		if why := r.obstacle(ctx, c); why != "" {
			return fmt.Errorf("%w; %s", err, why)
		}
	}
	return err
}

// recordContent leaves word of the primary's tables and events for its successor.
func (r *replica) recordContent(ctx context.Context, c *session, kept map[string]map[string]string) {
	if _, err := r.recordTables(ctx, c, kept); err != nil {
		r.log.Info("cannot record whether the database has tables", "err", err)
	}
	r.recordEvents(ctx)
}

// manage carries out the plan for the members.
func (r *replica) manage(ctx context.Context, c *session, note Note, sight Sight) error {
	plan := PlanMembers(note, sight)
	if plan.Probe {
		if err := r.probe(ctx, c); err != nil {
			return fmt.Errorf("no replica is acknowledging writes: %w", err)
		}
	}
	if plan.Note.String() != note.String() {
		if err := r.keep(ctx, plan.Note); err != nil {
			return err
		}
		r.log.Info("updated the list of replicas that acknowledge writes", "with", fmt.Sprint(plan.Note.With))
	}
	if plan.Wait != sight.Waiting {
		if err := c.turn(ctx, waits, plan.Wait); err != nil {
			return err
		}
	}
	if sight.Stalled && !plan.Wait { // the server would count silent connections until TCP gives up; a replica that lives makes a new one
		if err := c.kill(ctx, "command LIKE 'Binlog Dump%'"); err != nil {
			return err
		}
	}
	return plan.Exposure(sight)
}

const (
	// stallTime is how long commits may wait while none is confirmed, before the members count as cut off.
	stallTime = 2 * time.Second
	// retransmitTime is how long after a network loss of longestHiccup, which the default ride-out covers, TCP has tried again.
	retransmitTime = 1500 * time.Millisecond
	longestHiccup  = 5 * time.Second
)

// hiccupTime takes the place of stallTime while nothing else speaks against the members.
func (r *replica) hiccupTime() time.Duration {
	if r.daemon == nil {
		return longestHiccup + retransmitTime
	}
	return min(r.daemon.RideOut(), longestHiccup) + retransmitTime
}

// progress finds out whether commits are stalled: a connection whose packets are lost looks like any other.
func (r *replica) progress(ctx context.Context, c *session) (now commits, stalled bool, err error) {
	first, err := c.commits(ctx)
	now = first
	var before, patience time.Duration
	if first.waiting > 0 {
		before = c.waitedSoFar(ctx)
		patience = max(stallTime, min(r.hiccupTime(), remaining(ctx)/2))
	}
	for began := time.Now(); err == nil && now.stuck(first); now, err = c.commits(ctx) {
		waited := before + time.Since(began)
		overdue := waited > patience || waited > stallTime && !r.mayBeHiccup(ctx, now)
		if overdue && time.Since(began) > briefly/2 {
			return now, true, nil
		}
		time.Sleep(5 * pollInterval) // the next question ends with ctx
	}
	if err != nil {
		return now, false, err
	}
	stalled, err = r.unconfirmed(ctx, c, now.unconfirmed)
	return now, stalled, err
}

// waitedSoFar estimates for how long commits have waited. The server knows only the age of their statements, so no more counts than
// it takes [Agent.Watch] to notice them.
func (c *session) waitedSoFar(ctx context.Context) time.Duration {
	age, _ := c.word(ctx, "SELECT MAX("+statementAge[c.dialect]+") FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'")
	waited, _ := time.ParseDuration(age + "s") // 0 if it is not known
	return min(waited, 3*sampleInterval)
}

// mayBeHiccup tells whether the members that commits wait for may only be paused.
func (r *replica) mayBeHiccup(ctx context.Context, now commits) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	notes, _, _ := r.notes(ctx) // the cluster may have the same hiccup
	return now.confirmers > 0 && !r.lostMember(ctx, notes)
}

// lostMember tells whether a member of the last primary is known to be leaving or gone.
func (r *replica) lostMember(ctx context.Context, notes map[string]Note) bool {
	_, last, _ := Latest(notes)
	return slices.ContainsFunc(last.With, func(m Member) bool {
		active, err := r.cluster.Active(ctx, r.op)
		stopped := err == nil && !slices.Contains(active, m.Node)
		return stopped || m.Leaving || last.stateOf(m, notes) == StateOut
	})
}

// unconfirmed looks after commits that returned without a confirmation, as MariaDB lets one whose query is killed. Nothing waits
// for them, so the agent writes something that does. An attribute has the server's count of them at the last write that was confirmed.
func (r *replica) unconfirmed(ctx context.Context, c *session, count int) (stalled bool, err error) {
	all, err := r.cluster.Transient(ctx, r.op)
	name := r.name() + "-unconfirmed"
	if err != nil || cmp.Or(all[r.op.Node][name], "0") == strconv.Itoa(count) {
		return false, err
	}
	if count > 0 {
		r.log.Warn("some commits were completed without acknowledgement from a replica", "count", count)
		if err := r.probe(ctx, c); err != nil {
			return true, nil
		}
	}
	return false, r.cluster.Set(ctx, r.op, name, strconv.Itoa(count))
}

func (r *replica) look(ctx context.Context, c *session, notes map[string]Note, now commits) (s Sight, err error) {
	s = Sight{Notes: notes, Confirming: now.confirmers}
	rows, err := c.rows(ctx, showReplicas[c.dialect])
	if err != nil {
		return s, err
	}
	active, err := r.cluster.Active(ctx, r.op)
	if err != nil {
		return s, err
	}
	var hosts []string
	for _, row := range rows { // a machine that has lost its power stays connected for minutes
		if hosts = append(hosts, row["Host"]); slices.Contains(active, row["Host"]) {
			s.Connected = append(s.Connected, row["Host"])
		}
	}
	for node := range notes { // a replica has a note before it connects
		if !slices.Contains(active, node) {
			s.Stopped = append(s.Stopped, node)
		}
	}
	for _, m := range notes[r.op.Node].With {
		if _, noted := notes[m.Node]; !noted && !slices.Contains(active, m.Node) { // its node was removed
			s.Stopped = append(s.Stopped, m.Node)
		}
	}
	set, err := c.variables(ctx)
	if err != nil {
		return s, err
	}
	s.Unsound = cmp.Or(set.unfit(c.dialect, always), outsiders(notes[r.op.Node], s, hosts))
	s.Waiting, err = c.isOn(ctx, waits)
	return s, err
}

// probeWithin bounds the wait for a confirmation.
const probeWithin = 3 * time.Second

// probe writes something: when the commit returns, a replica has everything
// written before.
func (r *replica) probe(ctx context.Context, c *session) error {
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	return c.exec(ctx, "INSERT INTO "+beatTable+" VALUES (1, 1) ON DUPLICATE KEY UPDATE beat = beat + 1")
}

// publish sets promotion score, lag and whether clients may read here, as far
// as that is news.
func (r *replica) publish(ctx context.Context, score int, lag string, readable bool) error {
	all, err := r.cluster.Transient(ctx, r.op)
	if err != nil {
		return err
	}
	now := all[r.op.Node]
	var errs []error
	if cmp.Or(now[r.scoreAttr()], "-1") != strconv.Itoa(score) {
		errs = append(errs, r.setScore(ctx, score))
	}
	reader := "0"
	if readable {
		reader = "1"
	}
	for name, value := range map[string]string{r.name() + "-lag": lag, r.reader: reader} {
		if now[name] != value {
			errs = append(errs, r.cluster.Set(ctx, r.op, name, value))
		}
	}
	return errors.Join(errs...)
}
