package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// obstacle names the setting of this node's server that keeps other instances from connecting to it; "" if none is found.
func (r *replica) obstacle(ctx context.Context, c *session) string {
	rows, err := c.rows(ctx, "SELECT @@global.skip_networking AS closed, @@global.port AS port, @@global.require_secure_transport AS tls")
	switch {
	case err != nil:
	case isOn(rows[0]["closed"]):
		return "skip-networking is set on " + r.op.Node + ", which prevents replication: remove that setting on all nodes"
	case rows[0]["port"] != r.port:
		return fmt.Sprintf("the server on %s has port=%s, but replication_port is %s: make them the same", r.op.Node, rows[0]["port"], r.port)
	case isOn(rows[0]["tls"]) && !r.tls.require:
		return "require_secure_transport is ON on " + r.op.Node + ", so replicas must connect over TLS: set replication_require_ssl=true"
	}
	return ""
}

// linkAdvice is for a replica that does not reach its primary, which is most likely set as it is itself.
func (r *replica) linkAdvice(ctx context.Context, c *session) string {
	return cmp.Or(r.obstacle(ctx, c), "check the network, name resolution for the primary's node, and the primary's bind-address setting")
}

// backlogWithin is how long one monitor waits for a backlog.
const backlogWithin = 2 * time.Second

// serve is the monitor of a replica: it follows, says how far it is behind, and
// does its duty as a member. One that runs and is no copy of the primary is degraded.
func (r *replica) serve(ctx context.Context, c *session) error {
	if err := r.checkCustody(ctx, c); err != nil {
		return clusterFault(err)
	}
	notFollowing := r.follow(ctx) // the primary may be dead: that is not a fault of this one
	if d, diverged := errors.AsType[DivergedError](notFollowing); diverged {
		return r.cannotRejoin(ctx, d, d.Primary)
	}
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return clusterFault(err)
	}
	active, err := r.cluster.Active(ctx, r.op)
	if err != nil {
		return clusterFault(err)
	}
	node, last, _ := Latest(notes)
	led := last.Role == RolePrimary && node != r.op.Node && slices.Contains(active, node)
	var backlog error
	if !led { // it may have to take over
		if backlog = r.applyBacklog(ctx, c, backlogWithin); backlog != nil && !errors.Is(backlog, errBacklog) {
			return backlog
		}
	}
	now, err := c.connection(ctx, led && notFollowing == nil)
	if err != nil {
		return err
	}
	if now.refused {
		return r.cannotRejoin(ctx, fmt.Errorf("cannot rejoin as a replica: the primary does not have the transactions that %s needs next (%s)", r, now.fetchError), node)
	}
	self, err := r.own(ctx, c)
	if err != nil {
		return err
	}
	untold := r.tellMark(ctx, self.Filter != "", kept)
	set, err := c.variables(ctx)
	if err != nil {
		return err
	}
	unfit := cmp.Or(r.incomplete(self.Filter), set.unfit(c.dialect, always))

	score, trouble := scoreOf(self, notes), unfit
	switch {
	case backlog != nil:
		score, trouble = -1, fmt.Errorf("no primary is running, and this replica cannot take over now: %w", backlog)
	case !led:
		if refused := r.stillRefused(ctx, self, notes, kept); refused != nil {
			score, trouble = scoreNever, refused
		}
	case unfit != nil:
	case notFollowing != nil:
		trouble = fmt.Errorf("this replica is not following the primary (%s): %w", node, notFollowing)
	case !now.applying:
		trouble = fmt.Errorf("replication has stopped: %s", cmp.Or(withoutQuery(now.applyError), "no reason is given"))
	case !now.connected:
		trouble = fmt.Errorf("this replica cannot replicate from the primary %s at %s (%s): %s", node, now.source, cmp.Or(now.fetchError, "no response"), r.linkAdvice(ctx, c))
	case !last.Is(self.Term, self.Nonce):
		trouble = fmt.Errorf("this replica cannot take over, because it has not received the row that records promotion %d in the table %s; either the replica is lagging, or a replication filter excludes that table", last.Term, termTable)
	case now.delay > 0: // it loses nothing by that, and stays a member
		trouble = fmt.Errorf("this replica is configured with a replication delay of %d seconds, which would also delay a failover; set %s=0", now.delay, sourceDelay[c.dialect])
	}
	empty := r.checkEmpty(ctx, c, self, notes, kept)
	if isEmpty(empty) {
		score = scoreNever
	}
	trouble = cmp.Or(trouble, empty)
	lag, known := seconds(now.lag)
	late := known && lag > r.maxLag
	if err := r.publish(ctx, score, lagText(now.lag), !late && trouble == nil); err != nil {
		return clusterFault(err)
	}
	switch {
	case r.evict && late && led:
		return fmt.Errorf("%s is %d seconds behind the primary, which is more than max_slave_lag allows", r, lag)
	case !led:
	case unfit != nil:
		err = r.withdraw(ctx, c, notes, self.Filter != "")
	default:
		if err = r.duty(ctx, c, now, notes, kept); err == nil && r.semiSync && !last.relies(r.op.Node, notes) {
			err = r.unproven(ctx)
		}
	}
	if copying, _ := r.seeding(); copying.running() {
		trouble = fmt.Errorf("this instance is being rebuilt (%v)", copying)
	}
	if trouble = cmp.Or(trouble, r.lagging(lag), err, untold); trouble != nil { // a duty mostly fails for the primary's sake, and a restart would not help
		return ocferr.With(resources.Degraded, trouble)
	}
	return nil
}

// toleratedLag is the most that is not reported, unless max_slave_lag is less.
const toleratedLag = 30 * time.Second

// lagging does not name the lag, because each new text of a monitor is an event.
func (r *replica) lagging(lag int) error {
	if limit := min(r.maxLag, int(toleratedLag.Seconds())); lag > max(limit, 0) {
		return fmt.Errorf(`this replica is more than %d seconds behind the primary, and a failover would wait for it to catch up; "crm status" shows the lag`, limit)
	}
	return nil
}

// clusterFault keeps a cluster that does not answer, as in a hiccup, from counting as a failure of the server.
func clusterFault(err error) error {
	if ocferr.Is(err, resources.ErrConfigured) {
		return err
	}
	return ocferr.With(resources.Degraded, err)
}

// unproven says so if the record, as this monitor has left it, would not let this replica take over.
func (r *replica) unproven(ctx context.Context) error {
	notes, _, err := r.notes(ctx)
	if node, primary, _ := Latest(notes); err == nil && !primary.relies(r.op.Node, notes) {
		return fmt.Errorf("this replica cannot take over yet, because it may still lack writes that the primary (%s) has acknowledged", node)
	}
	return err
}

// withdraw ends the membership of a replica that is unfit or was dropped. One that it never took up is declined only if the primary waits for that,
// or will not offer another.
func (r *replica) withdraw(ctx context.Context, c *session, notes map[string]Note, marked bool) error {
	if err := r.confirm(ctx, c, false); err != nil {
		return err
	}
	_, primary, _ := Latest(notes)
	if m, is := primary.Member(r.op.Node); is && (m.Leaving || marked) && primary.stateOf(m, notes) == "" {
		return r.keep(ctx, Note{Role: RoleReplica, Term: primary.Term, Nonce: primary.Nonce, Gen: m.Gen, State: StateOut})
	}
	return r.resign(ctx, notes)
}

// connectWithin is how long a replica may take to connect before that is reported.
const connectWithin = time.Second

// connection is how replication is, after a moment for a first attempt to connect if one is expected.
func (c *session) connection(ctx context.Context, expected bool) (replication, error) {
	for until := time.Now().Add(connectWithin); ; time.Sleep(pollInterval) {
		now, err := c.replication(ctx)
		if err != nil || !expected || now.connected || !now.fetching || now.fetchError != "" || time.Now().After(until) {
			return now, err
		}
	}
}

func lagText(lag string) string {
	if lag == "" {
		return "unknown"
	}
	return lag
}

// duty does what the primary's record asks of this replica.
func (r *replica) duty(ctx context.Context, c *session, now replication, notes map[string]Note, kept map[string]map[string]string) error {
	node, primary, _ := Latest(notes)
	m, _ := primary.Member(r.op.Node)
	own := Note{Role: RoleReplica, Term: primary.Term, Nonce: primary.Nonce, Gen: m.Gen}
	switch ReplicaDuty(r.op.Node, primary, notes[r.op.Node]) {
	case DutyConfirm:
		if !now.connected || !now.applying || !r.keepsUp(ctx, c, r.address(node, kept)) {
			return nil // commits would wait for it
		}
		own.State = StateAcking // on record before it confirms anything
		if err := r.keep(ctx, own); err != nil {
			return err
		}
		again, _, err := r.notes(ctx)
		if is, _ := again[node].Member(r.op.Node); err != nil || is != m {
			return err // the primary has changed its mind
		}
		return r.confirm(ctx, c, true)
	case DutyCatchUp:
		if !now.applying {
			return nil
		}
		if err := r.confirm(ctx, c, true); err != nil || !now.connected {
			return err
		}
		own.State = StateIn
		return r.catchUp(ctx, c, r.address(node, kept), own)
	case DutyResign:
		if err := r.confirm(ctx, c, false); err != nil {
			return err
		}
		own.State = StateOut
		return r.keep(ctx, own)
	}
	if m.Node == "" {
		return r.withdraw(ctx, c, notes, false)
	}
	return nil
}

// keepsUp tells whether this replica receives what the primary has now before commits that waited for it would count as stalled.
func (r *replica) keepsUp(ctx context.Context, c *session, addr string) bool {
	p := r.remote(addr)
	defer p.Close()
	ask, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	target, err := p.logged(ask)
	for until := time.Now().Add(stallTime / 2); err == nil && time.Now().Before(until); time.Sleep(pollInterval) {
		var self Instance
		if self, err = c.instance(ctx, r.op.Node); err == nil && self.reach().Covers(target) {
			return true
		}
	}
	return false
}

// confirm makes this replica confirm transactions, or not. The connection to
// the primary has to be recreated for it.
func (r *replica) confirm(ctx context.Context, c *session, on bool) error {
	if is, err := c.isOn(ctx, confirms); err != nil || is == on {
		return err
	}
	if err := c.turn(ctx, confirms, on); err != nil {
		return err
	}
	if err := r.reconnect(ctx, c); err != nil {
		r.forgetFollowing()
		return err
	}
	return nil
}

// reconnect leaves a replica alone that does not fetch. One that does not apply may lose its backlog by it, and so resigns.
func (r *replica) reconnect(ctx context.Context, c *session) error {
	if now, err := c.replication(ctx); err != nil || !now.fetching {
		return err
	}
	if err := c.exec(ctx, stopReplica[c.dialect]+" IO_THREAD"); err != nil {
		return err
	}
	if now, _ := c.replication(ctx); !now.keeps {
		notes, _, err := r.notes(ctx)
		if err := cmp.Or(err, r.resign(ctx, notes)); err != nil {
			return err
		}
	}
	return c.exec(ctx, startReplica[c.dialect]+" IO_THREAD")
}

// catchUp puts on record that this replica lacks nothing, if the primary waits
// for confirmations and everything it had then is here.
func (r *replica) catchUp(ctx context.Context, c *session, addr string, in Note) error {
	threads, err := r.replicationThreads(ctx, c)
	if err != nil || len(threads) == 0 {
		return err
	}
	if err := r.recordCustody(threads); err != nil {
		return err
	}
	p := r.remote(addr)
	defer p.Close()
	ask, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	if waiting, err := p.isOn(ask, waits); !waiting {
		return err
	}
	target, err := p.logged(ask)
	if err != nil {
		return err
	}
	if done, err := c.reach(ctx, target, catchUpWithin); !done {
		// Where the primary writes faster than a replica applies, only what was received can reach the target. It counts: the judgement
		// counts it, too.
		self, unknown := c.instance(ctx, r.op.Node)
		if unknown != nil || !self.reach().Beyond(target) {
			return cmp.Or(err, unknown) // the next monitor tries again
		}
	}
	if err := r.keep(ctx, in); err != nil {
		return err
	}
	r.log.Info("this replica has caught up and now has every acknowledged write", "from", target.String())
	return nil
}

// catchUpWithin bounds the wait of one monitor; the next one tries again.
const catchUpWithin = time.Second
