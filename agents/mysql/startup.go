package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"systole/agents/internal/headway"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/nofollow"
	"systole/resources"
)

// The cluster promotes nobody while an instance starts. A start that would hold up a complete server therefore returns early,
// and monitors finish it. Until then the instance is degraded, and cannot be promoted.

// phase is how far an unfinished start has come.
type phase string

const (
	phaseWaiting    phase = "waiting"    // the server has not been launched
	phaseCutting    phase = "cutting"    // it recovers, and exits if it cannot cut its log
	phaseRecovering phase = "recovering" // it recovers
)

// startup is an unfinished start.
type startup struct {
	Phase    phase
	Patience time.Duration // the start's timeout
	Since    time.Time     // of the start, or of its last progress
	Work     headway.Reading
	Logged   int64 // the size of the error log before
}

const (
	// promptStart is how long a start may hold up a server that is ready.
	promptStart = 2 * time.Second
	// yieldFor is how long a crashed primary leaves the promotion to a replica.
	yieldFor = 10 * time.Second
)

// errDetached says that the server was left starting.
var errDetached = errors.New("the server is still starting")

func (r *replica) startupFile() string {
	return filepath.Join(r.dir, "mysql-starting-"+url.PathEscape(r.name()))
}

func (r *replica) unfinishedStart() (st startup, is bool) {
	if r.dir == "" {
		return st, false
	}
	text, err := os.ReadFile(r.startupFile())
	return st, err == nil && json.Unmarshal(text, &st) == nil
}

func (r *replica) starting() bool {
	_, is := r.unfinishedStart()
	return is
}

func (r *replica) forgetStart() error {
	if r.dir == "" {
		return nil
	}
	return removeIfThere(r.startupFile())
}

func removeIfThere(file string) error {
	if err := nofollow.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// postpone leaves the rest of a start to the next monitor. It returns why as a warning.
func (r *replica) postpone(ctx context.Context, st startup, why error) error {
	text, _ := json.Marshal(st) // it has only numbers, words and a time
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	if err := nofollow.Replace(r.startupFile(), text, 0o600); err != nil {
		return err
	}
	return ocferr.Warnings(why, r.publish(ctx, scoreNever, lagText(""), false))
}

// supervised tells whether this is an operation of the daemon, which runs a monitor whenever [Agent.Watch] asks for one.
func (r *replica) supervised(ctx context.Context) bool {
	return r.dir != "" && r.cluster != nil && resources.Mark(ctx) != ""
}

// begin starts the instance read-only.
func (r *replica) begin(ctx context.Context) error {
	if r.peer.password == "" {
		return ocferr.Errorf(resources.ErrConfigured, "parameter \"replication_passwd\" of mysql is required in a promotable clone: set it with \"crm resource secret set\"")
	}
	if r.supervised(ctx) {
		r.detach = r.awaitReasonToDetach
	}
	err := r.advance(ctx, startup{Phase: phaseWaiting, Patience: cmp.Or(r.op.Timeout, resources.DefaultTimeout), Since: time.Now()})
	if ocferr.Is(err, resources.Degraded) {
		r.log.Info("the start continues in the background", "reason", err.Error())
		return nil
	}
	return err
}

// resume is the monitor of an unfinished start. It returns nil when that is finished. A failure keeps the instance off this node, as
// that of a start does.
func (r *replica) resume(ctx context.Context, st startup) error {
	if _, _, err := r.notes(ctx); err != nil {
		return clusterFault(err)
	}
	patience := briefly
	if listens(r.socket) { // it has recovered, and a login may take its time on a busy machine
		patience = askWithin
	}
	r.detach = func(ctx context.Context) bool { return retry.Sleep(ctx, patience) }
	err := r.advance(ctx, st)
	if _, coded := errors.AsType[ocferr.Error](err); err == nil || coded {
		return err
	}
	if _, silent := r.monitor(ctx); silent == nil && time.Since(st.Since) < st.Patience { // the cluster may have had a hiccup
		return ocferr.With(resources.Degraded, err)
	}
	return ocferr.With(resources.ErrPerm, err)
}

// reasonToRestart says why the agent restarts a replica without an order; "" if it does not.
func (r *replica) reasonToRestart(ctx context.Context) string {
	switch {
	case !r.supervised(ctx) || r.op.IsProbe() || r.expectedPromoted() || !r.managed():
	case r.lacksOptions(ctx):
		return "to give it the options for replication"
	case r.mayInstallCopy(ctx):
		return "with a copy of the primary's data"
	}
	return ""
}

// lacksOptions tells whether the server was already running when it became part of the clone.
func (r *replica) lacksOptions(ctx context.Context) bool {
	if p, running := r.running(); !running || given(p, "report-host", r.op.Node) {
		return false
	}
	notes, _, err := r.notes(ctx)
	_, noted := notes[r.op.Node]
	return err == nil && !noted
}

// restart stops the server, and leaves its start to the next monitor.
func (r *replica) restart(ctx context.Context, why string) error {
	const patience = 2 * time.Minute // the advised timeout of a start; a monitor does not know the configured one
	warning := r.postpone(ctx, startup{Phase: phaseWaiting, Patience: patience, Since: time.Now()}, errors.New("the server is being restarted "+why))
	return cmp.Or(r.stop(ctx, min(r.windUp(ctx), remaining(ctx)/2)), warning)
}

// advance takes a start as far as it can go now. It returns a warning if the start is unfinished.
func (r *replica) advance(ctx context.Context, st startup) error {
	if why := r.reasonToWait(ctx, st); why != nil {
		return r.postpone(ctx, st, why)
	}
	var err error
	switch {
	case r.lives() && st.Phase != phaseWaiting:
		err = r.start(ctx)
	case st.Phase == phaseRecovering:
		return r.died(output{logged: st.Logged})
	default:
		st.Since, st.Work, st.Logged = time.Now(), 0, size(r.server.log)
		st.Phase, err = r.launch(ctx, st.Phase)
	}
	refusedToCut := err != nil && st.Phase == phaseCutting && ctx.Err() == nil && !r.lives()
	switch {
	case errors.Is(err, errDetached):
		return r.awaitRecovery(ctx, st)
	case refusedToCut:
		r.log.Info("cannot start the server in recovery mode to discard unacknowledged transactions; starting the server normally, with its whole binary log", "reason", err)
		return r.advance(ctx, st)
	case err != nil:
		return err
	}
	if err := r.enrol(ctx); err != nil {
		return err
	}
	return r.forgetStart()
}

// reasonToWait says why the server is not launched yet. A crashed primary can cut its log only after another has been promoted.
func (r *replica) reasonToWait(ctx context.Context, st startup) error {
	if st.Phase != phaseWaiting || !r.supervised(ctx) || r.lives() {
		return nil
	}
	notes, kept, _ := r.notes(ctx) // the launch reports what fails here
	node, last, known := Latest(notes)
	crashed := node == r.op.Node && last.Role == RolePrimary
	switch {
	case known && r.full():
		return ocferr.Lastingf("the server starts as soon as there is room")
	case crashed && time.Since(st.Since) < yieldFor && r.learnDialect(ctx) == nil && r.anotherIsReady(ctx, notes, kept):
		return errors.New("the server starts as soon as a replica has taken over")
	}
	return nil
}

// awaitRecovery lets a server go on starting for as long as it makes progress.
func (r *replica) awaitRecovery(ctx context.Context, st startup) error {
	p, _ := r.running()
	if work := headway.Read(p.PID); work.Beyond(st.Work) {
		st.Work, st.Since = work, time.Now()
	}
	if time.Since(st.Since) > st.Patience {
		return fmt.Errorf("the server has not started, and has made no progress for %v (set by op start timeout=); see %s", st.Patience, r.server.log)
	}
	return r.postpone(ctx, st, fmt.Errorf("%w, and may be recovering from a crash; see %s", errDetached, r.server.log))
}

// awaitReasonToDetach returns true when another server could serve, or the start's time is nearly over. The first promotion has to
// compare all servers, so no start before it returns early.
func (r *replica) awaitReasonToDetach(ctx context.Context) bool {
	late := time.Now().Add(remaining(ctx) * 3 / 4)
	for pause := promptStart; retry.Sleep(ctx, pause); pause = briefly {
		notes, kept, _ := r.notes(ctx)
		if _, _, known := Latest(notes); known && (time.Now().After(late) || r.anotherIsReady(ctx, notes, kept)) {
			return true
		}
	}
	return false
}

// anotherIsReady tells whether another instance is the primary, or could be promoted without this one.
func (r *replica) anotherIsReady(ctx context.Context, notes map[string]Note, kept map[string]map[string]string) bool {
	peers, _ := r.activePeers(ctx) // then none is known to be ready
	others := r.askPeers(ctx, peers, kept, briefly)
	return slices.ContainsFunc(others, func(i Instance) bool {
		_, err := Judge(Facts{Self: i.Node, Instances: others, Notes: notes})
		return err == nil
	})
}
