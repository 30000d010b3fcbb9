package role

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/internal/startprogress"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// This file starts an instance. The cluster promotes nobody during a start, so a slow start that would delay a failover
// returns early, and monitors finish it. Until then the instance is degraded, and cannot be promoted.

// phase is how far an unfinished start has come.
type phase string

const (
	phaseWaiting    phase = "waiting"    // the server has not been launched
	phaseCutting    phase = "cutting"    // crash recovery that discards unacknowledged transactions; it exits if it cannot
	phaseRecovering phase = "recovering" // it is starting, perhaps with crash recovery
)

// startup is the state of an unfinished start. It is stored as JSON in startupFile.
type startup struct {
	Phase   phase
	Timeout time.Duration         `json:"Patience"` // the start's timeout
	Since   time.Time             // when the start began, or last made progress
	Work    startprogress.Reading // the server's I/O counters at Since
	Logged  int64                 // the size of the error log before the launch
}

const (
	// detachAfter is how long a start waits for its server before it may return early so that another can be promoted.
	detachAfter = 2 * time.Second
	// crashedPrimaryDelay is how long a crashed primary delays its launch, so that a replica can be promoted first.
	crashedPrimaryDelay = 10 * time.Second
)

func (o *Operation) startupFile() string {
	return filepath.Join(o.cfg.Dir, "mysql-starting-"+url.PathEscape(o.attrs.Resource()))
}

func (o *Operation) unfinishedStart() (st startup, is bool) {
	if o.cfg.Dir == "" {
		return st, false
	}
	text, err := os.ReadFile(o.startupFile())
	return st, err == nil && json.Unmarshal(text, &st) == nil
}

func (o *Operation) Starting() bool {
	_, is := o.unfinishedStart()
	return is
}

func (o *Operation) forgetStart() error {
	if o.cfg.Dir == "" {
		return nil
	}
	return disk.RemoveIfThere(o.startupFile())
}

// postponeStart leaves the rest of a start to the next monitor. It returns why as a warning.
func (o *Operation) postponeStart(ctx context.Context, st startup, why error) error {
	text, _ := json.Marshal(st) // it has only numbers, words and a time
	if err := os.MkdirAll(o.cfg.Dir, 0o755); err != nil {
		return err
	}
	if err := nofollow.Replace(o.startupFile(), text, 0o600); err != nil {
		return err
	}
	return ocferr.Warnings(why, o.attrs.Publish(ctx, attrs.ScoreNever, lagText(""), false))
}

// supervised reports whether the operation runs in the daemon, which starts a monitor whenever the agent's Watch asks.
func (o *Operation) supervised(ctx context.Context) bool {
	return o.cfg.Dir != "" && o.attrs.InCluster() && resources.Mark(ctx) != ""
}

// start starts the instance read-only.
func (o *Operation) start(ctx context.Context) error {
	if o.cfg.Account.Password == "" {
		return ocferr.Errorf(resources.ErrConfigured, "parameter \"replication_passwd\" of mysql is required in a promotable clone: set it with \"crm resource secret set\"")
	}
	if o.supervised(ctx) {
		o.server.Detach = o.awaitReasonToDetach
	}
	err := o.advanceStart(ctx, startup{Phase: phaseWaiting, Timeout: cmp.Or(o.op.Timeout, resources.DefaultTimeout),
		Since: time.Now()})
	if ocferr.Is(err, resources.Degraded) {
		o.log.Info("the start continues in the background", "reason", err.Error())
		return nil
	}
	return err
}

// resumeStart continues an unfinished start in a monitor, and returns nil when it is finished. A failure bans the
// instance from this node, as a failed start does.
func (o *Operation) resumeStart(ctx context.Context, st startup) error {
	if _, _, err := o.attrs.Notes(ctx); err != nil {
		return clusterFault(err)
	}
	timeout := timing.ShortWait
	if dbserver.Listens(o.server.Socket) { // it has recovered, and a login may take its time on a busy machine
		timeout = timing.QueryTimeout
	}
	o.server.Detach = func(ctx context.Context) bool { return retry.Sleep(ctx, timeout) }
	err := o.advanceStart(ctx, st)
	if _, coded := errors.AsType[ocferr.Error](err); err == nil || coded { // an error with an OCF code is final
		return err
	}
	if _, pingErr := o.server.Ping(ctx); pingErr == nil && time.Since(st.Since) < st.Timeout { // the cluster may have had a brief outage
		return ocferr.With(resources.Degraded, err)
	}
	return ocferr.With(resources.ErrPerm, err) // ErrPerm bans this node
}

// reasonToRestart returns why the agent restarts a replica without an order; "" if it does not.
func (o *Operation) reasonToRestart(ctx context.Context) string {
	switch {
	case !o.supervised(ctx) || o.op.IsProbe() || o.expectedPromoted() || !o.managed(): // the agent may not restart it now
	case o.lacksOptions(ctx):
		return "to give it the options for replication"
	case o.mayInstallCopy(ctx):
		return "with a copy of the primary's data"
	}
	return ""
}

// lacksOptions reports whether the server lacks the options for replication, because it ran before it joined the clone.
func (o *Operation) lacksOptions(ctx context.Context) bool {
	if p, running := o.server.Process(); !running || dbserver.HasOption(p, "report-host", o.op.Node) {
		return false
	}
	notes, _, err := o.attrs.Notes(ctx)
	_, noted := notes[o.op.Node]
	return err == nil && !noted
}

// restart stops the server, and leaves its start to the next monitor.
func (o *Operation) restart(ctx context.Context, why string) error {
	const timeout = 2 * time.Minute // the advised timeout of a start; a monitor does not know the configured one
	warning := o.postponeStart(ctx, startup{Phase: phaseWaiting, Timeout: timeout, Since: time.Now()},
		errors.New("the server is being restarted "+why))
	return cmp.Or(o.server.Stop(ctx, min(o.prepareStop(ctx), timing.Remaining(ctx)/2)), warning)
}

// advanceStart takes a start as far as it can go now. It returns a warning if the start is unfinished.
func (o *Operation) advanceStart(ctx context.Context, st startup) error {
	err := o.tryStart(ctx, st)
	switch {
	case err == nil, ocferr.Is(err, resources.Degraded), errors.Is(ctx.Err(), context.Canceled):
		return err
	case o.seeder.OnTrial(): // the server has failed on a newly installed copy
		return o.undoRebuild(ctx, st, err)
	}
	o.seeder.RecordFailure(err)
	return err
}

// tryStart is advanceStart without the fallback to the old data.
func (o *Operation) tryStart(ctx context.Context, st startup) error {
	if why := o.reasonToWait(ctx, st); why != nil {
		return o.postponeStart(ctx, st, why)
	}
	var err error
	switch {
	case o.server.IsRunning() && st.Phase != phaseWaiting:
		err = o.server.Start(ctx)
	case st.Phase == phaseRecovering: // it was launched earlier, and has exited
		return o.server.ExitError(dbserver.Output{Logged: st.Logged})
	default:
		st.Since, st.Work, st.Logged = time.Now(), 0, disk.Size(o.server.ErrorLog)
		st.Phase, err = o.launch(ctx, st.Phase)
	}
	refusedToCut := err != nil && st.Phase == phaseCutting && ctx.Err() == nil && !o.server.IsRunning()
	switch {
	case errors.Is(err, dbserver.ErrDetached):
		return o.awaitRecovery(ctx, st)
	case refusedToCut:
		o.log.Info("cannot start the server in recovery mode to discard unacknowledged transactions; starting the server normally, with its whole binary log", "reason", err)
		return o.tryStart(ctx, st) // the phase is no longer phaseWaiting, so this launch does not cut
	case err != nil:
		return err
	}
	if err := o.joinClone(ctx); err != nil {
		return err
	}
	return o.forgetStart()
}

// reasonToWait returns why the launch is delayed, or nil. A crashed primary waits for a replica's promotion, because only then
// may it discard its unacknowledged transactions and rejoin.
func (o *Operation) reasonToWait(ctx context.Context, st startup) error {
	if st.Phase != phaseWaiting || !o.supervised(ctx) || o.server.IsRunning() {
		return nil
	}
	notes, nodeAttrs, _ := o.attrs.Notes(ctx) // the launch reports what fails here
	node, last, known := lineage.Latest(notes)
	crashed := node == o.op.Node && last.Role == lineage.RolePrimary
	switch {
	case known && o.server.DiskFull():
		return ocferr.NeedsAdminf("the server starts as soon as there is room")
	case crashed && time.Since(st.Since) < crashedPrimaryDelay && o.server.LearnDialect(ctx) == nil &&
		o.peers.AnotherIsReady(ctx, notes, nodeAttrs):
		return errors.New("the server starts as soon as a replica has taken over")
	}
	return nil
}

// awaitRecovery lets a server go on starting for as long as it makes progress.
func (o *Operation) awaitRecovery(ctx context.Context, st startup) error {
	p, _ := o.server.Process()
	if work := startprogress.Read(p.PID); work.Beyond(st.Work) {
		st.Work, st.Since = work, time.Now()
	}
	if time.Since(st.Since) > st.Timeout {
		return fmt.Errorf("the server has not started, and has made no progress for %v (set by op start timeout=); see %s", st.Timeout, o.server.ErrorLog)
	}
	return o.postponeStart(ctx, st, fmt.Errorf("%w, and may be recovering from a crash; see %s", dbserver.ErrDetached,
		o.server.ErrorLog))
}

// awaitReasonToDetach returns true when the start should return early: another server could be promoted, or time is
// nearly up. It never does before the first promotion, which has to compare all servers.
func (o *Operation) awaitReasonToDetach(ctx context.Context) bool {
	late := time.Now().Add(timing.Remaining(ctx) * 3 / 4)
	for pause := detachAfter; retry.Sleep(ctx, pause); pause = timing.ShortWait {
		notes, nodeAttrs, _ := o.attrs.Notes(ctx)
		_, _, hadPrimary := lineage.Latest(notes)
		if hadPrimary && (time.Now().After(late) || o.peers.AnotherIsReady(ctx, notes, nodeAttrs)) {
			return true
		}
	}
	return false
}
