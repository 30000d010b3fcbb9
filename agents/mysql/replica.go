package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/silence"
	"systole/resources"
)

// replica is one operation on one instance of a promotable clone.
type replica struct {
	server
	op       resources.Op
	cluster  Cluster
	dir      string // as in Agent
	daemon   *Daemon
	log      *slog.Logger
	peer     account
	port     string
	tls      tlsOptions
	semiSync bool
	accept   bool
	maxLag   int
	evict    bool
	reader   string
}

func (r *replica) execute(ctx context.Context) resources.Result {
	var err error
	switch r.op.Action {
	case resources.ActionStart:
		err = r.begin(ctx)
	case resources.ActionStop:
		err = r.end(ctx)
	case resources.ActionMonitor, "status":
		if r.op.IsProbe() {
			r.announceTables(ctx)
		}
		return r.watchOver(ctx)
	case resources.ActionPromote:
		return r.promoteOrWait(ctx)
	case resources.ActionDemote:
		err = r.demote(ctx)
	case resources.ActionReloadAgent: // each operation reads the parameters
	case resources.ActionNotify:
		r.notified(ctx)
	case resources.ActionValidateAll:
		if _, err = r.vet(ctx); err == nil {
			err = r.overruled(ctx, r.op)
		}
	default:
		err = r.unknown()
	}
	return ocferr.Result(ctx, err)
}

// The promotion scores: of the primary, of a replica that lacks nothing, of
// one that may lack something, of one that cannot be promoted.
const (
	scorePrimary = 1000
	scoreIn      = 100
	scoreBehind  = 10
	scoreNever   = -1000000 // -INFINITY: unlike a missing score, it outweighs every location constraint
)

// scoreAttr is the attribute that crm_attribute --promotion sets.
func (r *replica) scoreAttr() string { return "master-" + r.name() }

func (r *replica) setScore(ctx context.Context, score int) error {
	if score == scoreNever {
		return r.cluster.Set(ctx, r.op, r.scoreAttr(), strconv.Itoa(score))
	}
	return r.cluster.Score(ctx, r.op, score)
}

// notes reads what all nodes have on record.
func (r *replica) notes(ctx context.Context) (notes map[string]Note, kept map[string]map[string]string, err error) {
	if r.cluster == nil {
		return nil, nil, ocferr.Errorf(resources.ErrConfigured, "a promotable clone of mysql can only run in a cluster")
	}
	if kept, err = r.cluster.Kept(ctx, r.op); err != nil {
		return nil, nil, err
	}
	notes = map[string]Note{}
	for node, attrs := range kept {
		text, ok := attrs[r.lineageAttr()]
		if !ok {
			continue
		}
		if notes[node], err = ParseNote(text); err != nil {
			return nil, nil, fmt.Errorf("attribute %s of node %s: %w", r.lineageAttr(), node, err)
		}
	}
	return notes, kept, nil
}

func (r *replica) keep(ctx context.Context, n Note) error {
	if err := r.cluster.Keep(ctx, r.op, r.lineageAttr(), n.String()); err != nil {
		return fmt.Errorf("the replication state cannot be recorded in the cluster: %w", err)
	}
	return nil
}

// enrol makes a server that has begun to answer an instance of the clone.
func (r *replica) enrol(ctx context.Context) (err error) {
	if r.dialect, err = r.monitor(ctx); err != nil {
		return err
	}
	set, err := r.settings(ctx)
	if err != nil {
		return err
	}
	if err := r.keepAccounts(ctx, remaining(ctx)); err != nil {
		return err
	}
	if err := r.placeCopy(ctx); err != nil {
		return err
	}
	if err := r.beReplica(ctx, set); err != nil {
		return err
	}
	err = r.follow(ctx)
	if d, diverged := errors.AsType[DivergedError](err); diverged {
		if r.awaitsCopy(ctx) { // its monitor sees to that
			return r.setScore(ctx, scoreNever)
		}
		return errors.Join(r.needsRebuild(d), r.stop(context.WithoutCancel(ctx), stopGrace(r.op)))
	}
	if err != nil {
		r.log.Info("this replica is not following a primary yet", "reason", err.Error())
	}
	return r.score(ctx)
}

// launch starts the server, unless it runs. What it had received and not applied is lost with a restart, so its word does not
// count any more: that goes on record first. It stands only if the last stop left no backlog.
func (r *replica) launch(ctx context.Context, after phase) (phase, error) {
	set, err := r.vet(ctx)
	if err != nil {
		return phaseWaiting, err
	}
	notes, _, err := r.notes(ctx)
	if err != nil {
		return phaseWaiting, err
	}
	was, drained := r.wasDrained()
	if r.lives() {
		return phaseRecovering, r.start(ctx)
	}
	if !drained {
		if err := r.resign(ctx, notes); err != nil {
			return phaseWaiting, err
		}
	}
	if err := r.installCopy(ctx, set, notes); err != nil {
		return phaseWaiting, fmt.Errorf("cannot install the copy of the primary's data: %w", err)
	}
	if err := r.endCustody(); err != nil {
		return phaseWaiting, err
	}
	_, joined := notes[r.op.Node]
	if set, err = r.settleLog(ctx, joined); err != nil {
		return phaseWaiting, cmp.Or(r.resign(ctx, notes), err) // the data may be gone
	}
	r.forgetFollowing()
	r.clone = append(r.clone, fmt.Sprintf("--server-id=%d", serverID(r.op.Node, notes[r.op.Node].Term)))
	next := phaseRecovering
	if after == phaseWaiting && MayCut(r.op.Node, notes) {
		next = r.arrangeCut(set, notes)
	}
	err = r.start(ctx)
	if !drained || err == nil && r.holds(ctx, was) {
		return next, err
	}
	return next, cmp.Or(r.resign(ctx, notes), err) // older data may have been put back
}

func (r *replica) holds(ctx context.Context, p Position) bool {
	self, err := r.askNode(ctx, r.op.Node, nil)
	return err == nil && self.Applied.Covers(p)
}

// resign puts on record that what this instance confirmed as a replica may be lost.
func (r *replica) resign(ctx context.Context, notes map[string]Note) error {
	own := notes[r.op.Node]
	if own.Role != RoleReplica || own.State == StateOut {
		return nil
	}
	own.State = StateOut
	notes[r.op.Node] = own
	return r.keep(ctx, own)
}

// arrangeCut has the server leave out what it had not yet committed when it died. That is refused if such a transaction is followed
// by a statement that cannot be undone: then all stays.
func (r *replica) arrangeCut(set settings, notes map[string]Note) phase {
	switch {
	case r.dialect == mariaDB:
		r.clone = append(r.clone, "--init-rpl-role=SLAVE")
		return phaseCutting
	case notes[r.op.Node].Role == RolePrimary:
		_, last, _ := Latest(notes)
		if saved, err := r.cutLog(set, last.At.set); err != nil {
			r.log.Info("cannot remove unacknowledged transactions from the binary log; starting the server with the whole log", "reason", err)
		} else if saved != "" {
			r.log.Info("unacknowledged transactions were moved out of the binary log", "file", saved)
		}
	}
	return phaseRecovering
}

// scoreWithin bounds what a stop says to the cluster, which may have no DC.
const scoreWithin = 2 * time.Second

// soon is the delay of scores for which nobody should wait: the cluster has the next step of a move to do.
const soon = 100 * time.Millisecond

// end stops the server. The stop does not fail when the cluster cannot be told to remove the promotion score.
func (r *replica) end(ctx context.Context) error {
	r.abandonSeeding()
	if err := r.stop(ctx, r.windUp(ctx)); err != nil {
		return err
	}
	if err := r.forgetStart(); err != nil {
		return err
	}
	if r.cluster != nil {
		ctx, cancel := context.WithTimeout(ctx, scoreWithin)
		defer cancel()
		if err := r.cluster.ScoreLater(ctx, r.op, -1, soon); err != nil {
			r.log.Info("cannot remove the promotion score", "err", err)
		}
	}
	return nil
}

// windUp prepares a stop, and says how long the server then has to end in order. It has no time if a commit may still wait
// for a replica: it would let that through, and have what the next primary lacks. As after a power cut, the log then has it and the tables have not.
func (r *replica) windUp(ctx context.Context) (grace time.Duration) {
	if r.full() && r.isDispensable(ctx) {
		return 0
	}
	until := time.Now().Add(stopGrace(r.op))
	quick, cancel := context.WithTimeout(ctx, time.Until(until)/4)
	defer cancel()
	var err error
	if r.dialect, err = r.monitor(quick); err != nil { // with too many waiting clients it answers nobody
		return 0
	}
	c := r.local()
	defer c.Close()
	if err := r.saveBacklog(ctx, c, time.Until(until)*3/4); err != nil {
		r.log.Warn("cannot confirm that this replica has applied all the transactions that it received; stopping it anyway, which may lose transactions that no other replica has received", "err", err)
	}
	quick, cancel = context.WithTimeout(ctx, time.Second)
	defer cancel()
	if now, err := c.commits(quick); err != nil || now.waiting > 0 || r.full() { // a shutdown would wait for room
		return 0
	}
	return time.Until(until)
}

// isDispensable tells whether the server is known to have no backlog that only it has.
func (r *replica) isDispensable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, scoreWithin)
	defer cancel()
	return r.learnDialect(ctx) == nil && !r.onlyCopy(ctx)
}

// beReplica parks the events of a primary that died, before the scheduler runs, and closes the server to writers again.
func (r *replica) beReplica(ctx context.Context, set settings) error {
	c := r.local()
	defer c.Close()
	if is, err := c.isOn(ctx, readOnly); !is { // a primary that was found running
		return err
	}
	if err := r.park(ctx, c); err != nil {
		return err
	}
	if spelled(cmp.Or(set["event-scheduler"], eventScheduler[c.dialect])) == "ON" {
		if err := c.exec(ctx, "SET GLOBAL event_scheduler=ON"); err != nil {
			return err
		}
	}
	return c.refuseWrites(ctx)
}

// park parks events. One that cannot be altered keeps nobody from a demotion; only locks are waited for.
func (r *replica) park(ctx context.Context, c *session) error {
	err := c.parkEvents(ctx)
	if err == nil || timedOut(err) {
		return err
	}
	r.log.Warn("cannot disable the scheduled events on this server, so they may still modify data", "err", err)
	return nil
}

// watchOver is the monitor. A server that may have the only copy of something does not fail while its process lives.
func (r *replica) watchOver(ctx context.Context) resources.Result {
	if st, unfinished := r.unfinishedStart(); unfinished {
		if r.op.IsProbe() {
			return resources.Result{}
		}
		if err := r.resume(ctx, st); err != nil {
			return ocferr.Result(ctx, err)
		}
	}
	if why := r.reasonToRestart(ctx); why != "" {
		return ocferr.Result(ctx, r.restart(ctx, why))
	}
	sooner, cancel := context.WithTimeout(ctx, remaining(ctx)*3/4)
	defer cancel()
	primary, err := r.examine(sooner)
	switch {
	case primary && err != nil:
		return resources.Result{Code: resources.DegradedPromoted, Reason: err.Error()}
	case primary:
		return resources.Result{Code: resources.RunningPromoted}
	case ocferr.Busy(err) != "":
		return resources.Result{Code: r.whileBusy(ctx), Reason: err.Error(), Busy: ocferr.Busy(err)}
	case err == nil, ocferr.Is(err, resources.Degraded):
		return ocferr.Result(context.WithoutCancel(ctx), err)
	case denied(err): // the server lives, and a restart would not let the agent in
		notes, _, _ := r.notes(ctx)
		return resources.Result{Code: r.unasked(notes), Reason: fmt.Errorf(lockedOut, err).Error(), NeedsPerson: true}
	case crowded(err):
		if code := r.whileBusy(ctx); code != resources.ErrGeneric {
			return resources.Result{Code: code, Reason: fmt.Errorf(noRoom, err).Error()}
		}
	case r.lives() && !r.expectedPromoted() && r.onlyCopy(ctx):
		res := resources.Result{Code: resources.Degraded, Reason: "the server failed its health check but will not be restarted, because it may have the only copy of acknowledged writes: " + err.Error()}
		if errors.Is(err, silence.ErrHung) {
			res.Busy = resources.BusyStalled
		}
		return res
	}
	return ocferr.Result(sooner, err)
}

// whileBusy is the state of a server that has no connection or no time for the agent, and so cannot be asked for its role. A primary
// fails only if it has lost a member: its commits may be waiting for the agent then, and would keep their connections for ever.
func (r *replica) whileBusy(ctx context.Context) resources.Code {
	notes, _, _ := r.notes(ctx) // without them the monitor's role decides
	code := r.unasked(notes)
	if code == resources.DegradedPromoted && r.lostMember(ctx, notes) {
		return resources.ErrGeneric
	}
	return code
}

// unasked is the state of a running server that cannot be asked for its role.
func (r *replica) unasked(notes map[string]Note) resources.Code {
	node, last, _ := Latest(notes)
	recorded := node == r.op.Node && last.Role == RolePrimary
	if r.expectedPromoted() || r.op.Meta["role"] == "" && recorded {
		return resources.DegradedPromoted
	}
	return resources.Degraded
}

func (r *replica) expectedPromoted() bool {
	return r.op.Meta["role"] == "Promoted" || r.op.Meta["role"] == "Master"
}

// examine looks, and does what is due. The error of a server that serves as primary is no failure.
func (r *replica) examine(ctx context.Context) (primary bool, err error) {
	if r.dialect, err = r.check(ctx, r.op); err != nil {
		return false, err
	}
	c := r.local()
	defer c.Close()
	self, err := r.own(ctx, c)
	opened := !self.ReadOnly && self.isCopy() && !r.expectedPromoted()
	switch {
	case err != nil:
		return false, err
	case r.op.IsProbe():
		return !self.ReadOnly && !opened, nil
	case opened:
		if err := r.closeAgain(ctx, c); err != nil {
			return false, err
		}
		fallthrough
	case self.ReadOnly:
		outdated := r.keepAccounts(ctx, askWithin)
		return false, cmp.Or(r.serve(ctx, c), ocferr.Warnings(outdated))
	}
	return true, cmp.Or(r.tend(ctx, c), r.keepAccounts(ctx, askWithin))
}

// closeAgain is for a replica on which somebody has turned read_only off. It only warns, because a restart would discard the backlog.
func (r *replica) closeAgain(ctx context.Context, c *session) error {
	if r.daemon != nil && !r.managed() {
		return ocferr.Lastingf(`this replica is accepting writes; run "SET GLOBAL read_only=ON"`)
	}
	r.log.Warn("making this replica read-only again")
	if err := cmp.Or(c.limitLockWait(ctx), c.refuseWrites(ctx)); err != nil {
		return ocferr.Errorf(resources.Degraded, "this replica is accepting writes, and cannot be made read-only yet: %w", err)
	}
	return nil
}

// score sets the promotion score that fits the instance now.
func (r *replica) score(ctx context.Context) error {
	c := r.local()
	defer c.Close()
	self, err := r.own(ctx, c)
	if err != nil {
		return err
	}
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return err
	}
	switch err := r.checkEmpty(ctx, c, self, notes, kept); {
	case isEmpty(err):
		return r.setScore(ctx, scoreNever)
	case err != nil:
		return err
	}
	return r.cluster.Score(ctx, r.op, scoreOf(self, notes))
}

func scoreOf(self Instance, notes map[string]Note) int {
	_, last, known := Latest(notes)
	own := notes[self.Node]
	switch {
	case !self.ReadOnly:
		return scorePrimary
	case self.Filter != "", known && !self.descendsFrom(last):
		return 1 // only with accept_data_loss
	case own.Role == RoleReplica && own.State == StateIn && last.Is(own.Term, own.Nonce):
		return scoreIn
	case own.Role != RoleReplica && own.Role != "" && last.Is(own.Term, own.Nonce):
		return scoreIn // it was the last primary
	}
	return scoreBehind
}

func seconds(lag string) (int, bool) {
	n, err := strconv.Atoi(lag)
	return n, err == nil
}
