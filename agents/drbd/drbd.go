// Package drbd is the agent ocf:systole:drbd. It manages a disk that DRBD mirrors on two nodes, one of which is promoted.
//
// The agent reads the kernel's state with drbdsetup, and changes it with drbdsetup and drbdadm. It forces a promotion only
// on an administrator's word. DRBD refuses to promote outdated data, and first calls its fence-peer handler (Systole's
// drbd-fence-peer) if the peer is disconnected. DESIGN.md says how the agent finds stale data that DRBD takes for current.
package drbd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/resources"
)

// Config is what the agent needs of the node.
type Config struct {
	Tools
	// Score sets an instance's promotion score on this node after a delay. A later call replaces a change that is still
	// pending. A negative score removes the score.
	Score func(ctx context.Context, op resources.Op, score int, delay time.Duration) error
	// Whole is called while the disks of both nodes are connected and up to date. It removes the location constraint with which
	// the fence-peer handler has kept the outdated node from being promoted. It may be nil.
	Whole func(ctx context.Context, op resources.Op, resource string) error
	// Active returns the nodes on which the resource is not proven to be stopped. It may be nil.
	Active func(ctx context.Context, op resources.Op) ([]string, error)
	// NodeDown reports whether any node is proven to be down; changed signals when to ask again. It is far cheaper than Active,
	// and may be nil.
	NodeDown func() (down bool, changed <-chan struct{})
	// Fencing reports whether the cluster fences nodes. It may be nil.
	Fencing func(ctx context.Context, op resources.Op) (bool, error)
	// Attributes returns the transient attributes of all nodes. Attribute sets one of this node after a delay, and removes it
	// if the value is "". Both may be nil.
	Attributes func(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
	Attribute  func(ctx context.Context, op resources.Op, name, value string, delay time.Duration) error
	// Rollback returns a number that changes whenever this machine is found restored from a snapshot, or 0. It may be nil.
	Rollback func() uint64
	// LeftBehind returns the last span in which an unreachable peer may have served clients; zero if there was none. It may be nil.
	LeftBehind func() (from, until time.Time)
	// Manages reports whether the cluster may change an instance. Only then are the disks compared. Nil means always.
	Manages func(instance string) bool
	// KernelLog returns the newest messages of the kernel. Nil reads those of this machine.
	KernelLog func() string
	Log       *slog.Logger // nil discards
}

// Agent is safe for concurrent use.
type Agent struct{ cfg Config }

// New returns the agent.
func New(cfg Config) *Agent {
	cfg.Tools = cfg.Tools.withDefaults()
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	if cfg.Attributes == nil {
		cfg.Attributes = func(context.Context, resources.Op) (map[string]map[string]string, error) { return nil, nil }
		cfg.Attribute = func(context.Context, resources.Op, string, string, time.Duration) error { return nil }
	}
	if cfg.Rollback == nil {
		cfg.Rollback = func() uint64 { return 0 }
	}
	if cfg.LeftBehind == nil {
		cfg.LeftBehind = func() (from, until time.Time) { return from, until }
	}
	if cfg.KernelLog == nil {
		cfg.KernelLog = kernelLog
	}
	if cfg.Manages == nil {
		cfg.Manages = func(string) bool { return true }
	}
	return &Agent{cfg}
}

// withDefaults returns t with the system's paths in place of empty ones.
func (t Tools) withDefaults() Tools {
	t.Setup, t.Adm, t.Kernel = cmp.Or(t.Setup, "/usr/sbin/drbdsetup"), cmp.Or(t.Adm, "/usr/sbin/drbdadm"), cmp.Or(t.Kernel, "/proc/drbd")
	return t
}

// MetaData returns the agent's OCF metadata in XML.
func (*Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// pollInterval is the pause between two checks of DRBD's state.
const pollInterval = 100 * time.Millisecond

// mirror is one DRBD resource as configured, during one operation.
type mirror struct {
	Tools
	name   string
	values resources.Values
	scores [4]int // the parameter adjust_master_score, indexed by the constants in score.go
	op     resources.Op
	cfg    Config
	record *recordFile
	// attributes asks the cluster at its first call, and then repeats that answer.
	attributes func() map[string]map[string]string
}

func (a *Agent) read(ctx context.Context, op resources.Op) (m mirror, err error) {
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return m, err
	}
	m = mirror{Tools: a.cfg.Tools, name: v.String("drbd_resource"), values: v, op: op, cfg: a.cfg}
	if strings.HasPrefix(m.name, "-") || strings.Contains(m.name, "/") {
		return m, Metadata.Wrong("drbd_resource", "%q is not a valid resource name; use the name from the DRBD configuration", m.name)
	}
	if conf := v.String("drbdconf"); conf != Metadata.Parameter("drbdconf").Default {
		m.conf = conf
	}
	if v.Bool("connect_only_after_promote") {
		return m, Metadata.Wrong("connect_only_after_promote", "this agent always connects to the peer during the start operation; if you need this parameter, use ocf:linbit:drbd instead")
	}
	words := strings.Fields(v.String("adjust_master_score"))
	for i, w := range words {
		n, err := strconv.Atoi(w)
		if err != nil || len(words) != len(m.scores) || i > 0 && n < m.scores[i-1] {
			return m, Metadata.Wrong("adjust_master_score", "%q: expected four numbers in non-decreasing order, such as 0 10 1000 10000", v.String("adjust_master_score"))
		}
		m.scores[i] = n
	}
	m.record = m.readRecord()
	m.attributes = sync.OnceValue(func() map[string]map[string]string { return m.readAttributes(ctx) })
	return m, nil
}

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	m, err := a.read(ctx, op)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart, resources.ActionReload:
		err = m.start(ctx)
	case resources.ActionStop:
		err = m.stop(ctx)
	case resources.ActionPromote:
		err = m.promote(ctx)
	case resources.ActionDemote:
		err = m.demote(ctx)
	case resources.ActionMonitor, "status":
		err = m.monitor(ctx)
	case resources.ActionNotify: // nothing to do: DRBD itself tracks the peer's role
	case resources.ActionValidateAll:
		err = m.validate(ctx)
	default:
		err = ocferr.Unsupported("drbd", op.Action)
	}
	if ocferr.Is(err, resources.ErrInstalled) {
		return ocferr.ResultIfInstalled(op, err)
	}
	return ocferr.Result(ctx, err)
}

func (m mirror) state(ctx context.Context) (State, error) { return m.State(ctx, m.name) }

// requireUp returns the resource's state, or a NotRunning error if it is not up.
func (m mirror) requireUp(ctx context.Context) (State, error) {
	s, err := m.state(ctx)
	if err == nil && !s.Up {
		m.noteDown()
		err = ocferr.Errorf(resources.NotRunning, "%s is not up", m.name)
	}
	return s, err
}

// validate has drbdadm parse the configuration. A failure is ErrInstalled, because other nodes may have a valid one.
func (m mirror) validate(ctx context.Context) error {
	if err := m.adm(ctx, "dump", m.name); err != nil {
		return ocferr.With(resources.ErrInstalled, err)
	}
	return m.checkVersion()
}

// checkVersion checks the version of the kernel module, if it is loaded, against the parameters.
func (m mirror) checkVersion() error {
	v, err := m.version()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if least := m.values.String("require_drbd_module_version_ge"); least != "" && older(v, least) {
		return ocferr.Errorf(resources.ErrInstalled, "the DRBD kernel module is version %s, but version %s or later is required", v, least)
	}
	if limit := m.values.String("require_drbd_module_version_lt"); limit != "" && !older(v, limit) {
		return ocferr.Errorf(resources.ErrInstalled, "the DRBD kernel module is version %s, but it must be older than %s", v, limit)
	}
	return nil
}

// older reports whether version a, such as 8.4.11, is lower than version b.
func older(a, b string) bool {
	byNumber := func(x, y string) int {
		p, _ := strconv.Atoi(x)
		q, _ := strconv.Atoi(y)
		return cmp.Compare(p, q)
	}
	return slices.CompareFunc(strings.Split(a, "."), strings.Split(b, "."), byNumber) < 0
}

// start brings the resource up, and waits up to wfc_timeout for the peer: only then is it known whose data is the newest.
func (m mirror) start(ctx context.Context) error {
	if _, err := m.version(); errors.Is(err, fs.ErrNotExist) {
		if _, err := run(ctx, "/sbin/modprobe", "drbd"); err != nil {
			return ocferr.Errorf(resources.ErrInstalled, "the kernel has no DRBD support: %w", err)
		}
	}
	if err := m.checkVersion(); err != nil {
		return err
	}
	before, err := m.state(ctx)
	if err == nil && !before.Up {
		err = m.examineDisk(ctx)
	}
	if err != nil {
		return err
	}
	if err := m.adm(ctx, "adjust", m.name); err != nil {
		return err
	}
	seconds, _ := strconv.Atoi(m.values.String("wfc_timeout")) // what is not a number does not wait
	until := time.Now().Add(time.Duration(seconds) * time.Second)
	for {
		s, err := m.state(ctx)
		if err != nil {
			return err
		}
		if !s.Up {
			return fmt.Errorf("the DRBD resource %s was brought up, but DRBD does not list it", m.name)
		}
		awaitsPeer := s.peerUnknown() && !s.Alone // in StandAlone, DRBD does not try to connect
		if !awaitsPeer || time.Now().After(until) || !sleepBriefly(ctx) {
			m.observe(ctx, s)
			m.report(ctx, s)
			return nil
		}
	}
}

// stop takes the resource down. It demotes a primary first, which fails while a device is still in use.
func (m mirror) stop(ctx context.Context) error {
	s, err := m.state(ctx)
	if err != nil || !s.Up {
		return err
	}
	m.observe(ctx, s)
	defer m.saveRecord()
	if err := m.stepDown(ctx, s); err != nil {
		return err
	}
	if m.values.Bool("stop_outdates_secondary") && s.peerPromoted() {
		if err := m.adm(ctx, "outdate", m.name); err != nil {
			return err
		}
	}
	if _, err := run(ctx, m.Setup, "down", m.name); err != nil {
		return err
	}
	if s, err = m.state(ctx); err != nil {
		return err
	}
	if s.Up {
		return fmt.Errorf("the DRBD resource %s was taken down, but DRBD still lists it", m.name)
	}
	m.noteCleanStop(ctx)
	m.setScore(ctx, -1, scoreDelay)
	return nil
}

// promote makes this side primary. It retries while DRBD reports a connection: the peer may just have died, or have the device
// open for a moment. Without a connection, a refusal comes from the fence-peer handler, and is final.
func (m mirror) promote(ctx context.Context) error {
	for first := true; ; first = false {
		s, err := m.requireUp(ctx)
		if err != nil {
			return err
		}
		m.reviseTrust(s)
		if m.outdateIfLeftBehind(ctx, s) { // a monitor usually comes first
			s = s.outdated()
			m.report(ctx, s)
		}
		var options []string
		if m.lossAccepted(s) {
			options = []string{"--force"}
		} else if err := m.promotionBlocker(s); err != nil {
			return fmt.Errorf("%s cannot be promoted: %w", m.name, err)
		}
		if first {
			m.dropDeadPrimary(ctx, s)
		}
		refused := m.resumeWithPeersData(ctx, s)
		if refused == nil {
			refused = m.setRole(ctx, primary, m.name, s, options...)
		}
		if refused == nil {
			break
		}
		failsEarly := s.peerPromoted() && m.values.Bool("fail_promote_early_if_peer_primary")
		if !s.Connected() || failsEarly || !sleepBriefly(ctx) {
			return refused
		}
	}
	s, err := m.requireUp(ctx)
	if err != nil {
		return err
	}
	m.updateScore(ctx, s) // the record is left to the first monitor, because a write to disk would delay the failover
	if err := s.primaryFault(); err != nil {
		return fmt.Errorf("%s is not working after being promoted: %w", m.name, err)
	}
	return nil
}

// promotionBlocker is [State.promotionBlocker], with what only the agent knows. A disk that is merely unverified may
// be promoted, because nothing is known against it.
func (m mirror) promotionBlocker(s State) error {
	if m.record.Trust == rolledBack {
		return errors.New("its disk was restored from a snapshot")
	}
	return s.promotionBlocker()
}

func (m mirror) demote(ctx context.Context) error {
	s, err := m.requireUp(ctx)
	if err != nil {
		return err
	}
	if c := &m.record.Comparison; c.hasOpenSlice() { // otherwise no write to disk delays the failover
		c.forgetSlice()
		m.saveRecord()
	}
	return m.stepDown(ctx, s)
}

// stepDown makes this side secondary, and makes sure that no fence-peer handler is still running.
func (m mirror) stepDown(ctx context.Context, s State) error {
	if s.Promoted() {
		m.awaitHandlers(ctx) // one may be about to record that the peer lacks the last writes
		if err := m.makeSecondary(ctx, s); err != nil {
			return err
		}
	}
	if len(m.helpers()) == 0 {
		return nil
	}
	if err := m.endHandlers(ctx); err != nil {
		return err
	}
	s, err := m.requireUp(ctx)
	if err != nil || !s.Promoted() {
		return err
	}
	// An earlier promotion timed out while it waited for the handler, and the handler's exit has just completed it.
	return m.makeSecondary(ctx, s)
}

// makeSecondary retries the demotion until ctx ends, because a device may stay open briefly after an unmount.
func (m mirror) makeSecondary(ctx context.Context, s State) (err error) {
	for {
		refused := m.setRole(ctx, secondary, m.name, s)
		if refused != nil && !sleepBriefly(ctx) {
			return refused
		}
		s, err = m.requireUp(ctx)
		switch {
		case err != nil:
			return cmp.Or(refused, err)
		case !s.Promoted():
			m.unfenceIfInSync(ctx, s) // the other side may be promoted next
			return nil
		case refused == nil:
			return fmt.Errorf("%s is still primary after being demoted", m.name)
		}
	}
}

func (m mirror) monitor(ctx context.Context) error {
	s, err := m.requireUp(ctx)
	if err == nil && !m.op.IsProbe() && m.waitsForDeadPeer(ctx, s) {
		m.resetConnection(ctx)
		s, err = m.requireUp(ctx)
	}
	mayChange := !m.op.IsProbe() && m.cfg.Manages(cmp.Or(m.op.Instance, m.op.Resource))
	if err == nil && mayChange && m.reconnectAfterStranger(ctx, s) {
		s, err = m.requireUp(ctx)
	}
	if err != nil {
		return err
	}
	var stalled error
	if !m.op.IsProbe() {
		m.observe(ctx, s)
		if m.outdateIfLeftBehind(ctx, s) {
			s = s.outdated()
		}
		if mayChange {
			stalled = m.compare(ctx, s)
		}
		m.report(ctx, s)
	}
	if !s.Promoted() {
		if warning := m.warning(ctx, s, stalled); warning != nil {
			return ocferr.With(resources.Degraded, warning)
		}
		return nil
	}
	if err := s.primaryFault(); err != nil {
		return ocferr.Errorf(resources.FailedPromoted, "%s is promoted, but %w", m.name, err)
	}
	if !m.op.IsProbe() {
		m.unfenceIfInSync(ctx, s)
	}
	if warning := m.warning(ctx, s, stalled); warning != nil {
		return ocferr.With(resources.DegradedPromoted, warning)
	}
	return ocferr.Errorf(resources.RunningPromoted, "")
}

// observe updates the record from the state of a mirror that is up.
func (m mirror) observe(ctx context.Context, s State) {
	m.reviseTrust(s)
	m.recordConnection(ctx, s)
	if !s.Whole() || !s.hasPrimary() {
		m.record.Comparison.forgetSlice()
	}
}

// report saves the record, and tells the cluster what follows from it.
func (m mirror) report(ctx context.Context, s State) {
	m.saveRecord()
	m.publish(ctx, s)
	m.updateScore(ctx, s)
}

// clusterTimeout bounds a request to the cluster.
const clusterTimeout = time.Second

// unfenceIfInSync has the fencing constraint removed (Config.Whole) if both disks are up to date. DRBD's own handler is not
// enough for that: DRBD calls it only after a resync, and the call may be interrupted.
func (m mirror) unfenceIfInSync(ctx context.Context, s State) {
	if !s.Whole() || m.cfg.Whole == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*clusterTimeout)
	defer cancel()
	if err := m.cfg.Whole(ctx, m.op, m.name); err != nil {
		m.cfg.Log.Warn("both DRBD copies are up to date, but drbd-unfence-peer failed; a fencing constraint may still prevent a promotion", "rsc", m.op.Resource, "err", err)
	}
}

func sleepBriefly(ctx context.Context) bool { return retry.Sleep(ctx, pollInterval) }
