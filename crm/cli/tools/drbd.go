package tools

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"systole/agents/drbd"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	entry "systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file implements the two handlers that keep DRBD from promoting outdated data. DRBD runs drbd-fence-peer when a
// node loses its peer, and drbd-unfence-peer when both are in sync again. The agent (agents/drbd) also runs the second.
//
// The handlers use a lock in the CIB, called the hold: a location constraint that bans the promoted role from all nodes
// but one. A disconnected node may be promoted, or go on writing, only after a hold with its name is committed. It must
// never take a hold that names another node, which has newer data.
//
// The constraint has the IDs and the form that DRBD's own handlers use, so both kinds can be mixed in one cluster.

// DRBDFencePeer is the program drbd-fence-peer, which takes the hold.
var DRBDFencePeer = drbdHandler("drbd-fence-peer", "prevent an unreachable DRBD peer from being promoted (DRBD's fence-peer handler)", mirror.fence, drbd.Tools{}).Run

// DRBDUnfencePeer is the program drbd-unfence-peer, which releases the hold.
var DRBDUnfencePeer = drbdHandler("drbd-unfence-peer", "allow a DRBD peer to be promoted again once it is in sync (DRBD's after-resync-target handler, or unfence-peer in DRBD 9)", detached(mirror.unfence, spawnSelf), drbd.Tools{}).Run

func drbdHandler(name, about string, do func(mirror, *program) error, kernel drbd.Tools) cmdline.Tool {
	return cmdline.Tool{
		Name: name, About: about,
		Notes: "\nDRBD passes the resource name in DRBD_RESOURCE; see the agent ocf:systole:drbd.\n",
		Flags: func(fs *pflag.FlagSet) cmdline.Work {
			wait := fs.Duration("timeout", 90*time.Second, "how long to wait for the cluster")
			return onCluster(func(p *program, _ []string) error {
				m := mirror{kernel: kernel, resource: p.Getenv("DRBD_RESOURCE"), peers: strings.Fields(p.Getenv("DRBD_PEERS") + " " + p.Getenv("DRBD_PEER"))}
				if m.resource == "" {
					return exit.Errorf(exit.Usage, "DRBD_RESOURCE is not set: this program is meant to be called by DRBD")
				}
				ctx, cancel := context.WithTimeout(p.Ctx, *wait)
				defer cancel()
				p.Ctx = ctx
				return do(m, p)
			})
		},
	}
}

// learnLocalNode asks the daemon for this node's name, unless that is known already.
func (m *mirror) learnLocalNode(p *program) (err error) {
	if m.localNode != "" {
		return nil
	}
	defer func(whole context.Context) { p.Ctx = whole }(p.Ctx) // the timeout is for this request only
	defer p.setTimeout(requestTimeout)()
	if m.localNode, err = p.localNode(); err == nil && m.calledByDRBD(p) {
		m.kernel.RecordHandler() // record that the handler works: DRBD started it, and it reached the daemon
	}
	return err
}

// calledByDRBD reports whether DRBD, and not the agent, has started the handler. DRBD 9 passes only the peer's address.
func (m mirror) calledByDRBD(p *program) bool {
	return len(m.peers) > 0 || p.Getenv("DRBD_PEER_ADDRESS") != ""
}

// detachedEnv is set in the background process that [detached] starts.
const detachedEnv = "SYSTOLE_APART"

// detached wraps a handler so that it returns to DRBD at once, and continues in a background process. This is needed because,
// while DRBD waits for a handler, the peer does not learn that the resync has ended, and stopping the resource blocks. A call
// from the agent runs in the foreground, because the agent needs the result.
func detached(do func(mirror, *program) error, spawn func(env string) error) func(mirror, *program) error {
	return func(m mirror, p *program) error {
		if !m.calledByDRBD(p) || p.Getenv(detachedEnv) != "" {
			return do(m, p)
		}
		return spawn(detachedEnv + "=1")
	}
}

// spawnSelf starts this program once more, in a session of its own, and does not wait for it.
func spawnSelf(env string) error {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0], cmd.Env, cmd.Dir = os.Args[0], append(os.Environ(), env), "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}

// These are the exit statuses of the fence-peer handler on which DRBD acts. On any other, it changes nothing.
const (
	peerInconsistent exit.Code = 3 // the lowest of them
	peerOutdated     exit.Code = 4
	peerFenced       exit.Code = 7 // the peer is powered off; the highest of them
)

const (
	// The pause between two polls of the cluster grows with the wait, which may last for days.
	handlerPause        = 100 * time.Millisecond
	longestHandlerPause = time.Second
	// requestTimeout bounds a request to the cluster, so that a handler soon checks DRBD again.
	requestTimeout = 5 * time.Second
	// promotionDaemonTimeout is how long a promotion waits for an absent daemon. It outlasts a restart, but lets an
	// administrator force a promotion while the cluster is switched off. A primary waits as long as --timeout allows.
	promotionDaemonTimeout = 15 * time.Second
)

// mirror is a DRBD resource, as seen from this node.
type mirror struct {
	kernel              drbd.Tools
	resource, localNode string // the DRBD resource, and this node's name
	peers               []string
}

// fence takes the hold, and tells DRBD the result. It is the only source of the statuses on which DRBD acts.
func (m mirror) fence(p *program) error {
	answer, err := m.awaitHold(p)
	if err == nil {
		return cmdline.ExitSilently(answer)
	}
	if code := exit.Of(err); code >= peerInconsistent && code <= peerFenced { // a denied socket has the status 4
		return exit.With(exit.Error, err)
	}
	return err
}

// awaitHold takes the hold as soon as no other node can be in the promoted role, and returns the exit status for DRBD.
// It gives up if DRBD no longer needs the hold. It repeats whatever fails to answer, because DRBD asks only once, and a
// primary's writes may be waiting.
//
// The order matters: DRBD's state is read after the CIB, and the write fails if the CIB has changed since. Otherwise this
// node could be demoted after the check, and still take the hold.
func (m mirror) awaitHold(p *program) (exit.Code, error) {
	wasPromoted := false // DRBD also calls the handler on a secondary that it is about to promote
	for {
		var c *cib.CIB
		retryErr := m.learnLocalNode(p)
		if retryErr == nil {
			c, retryErr = p.readWithTimeout()
		}
		disk, err := m.kernel.State(p.Ctx, m.resource)
		if err == nil {
			if why := reasonToSkip(disk, wasPromoted); why != "" {
				return 0, exit.Errorf(exit.Error, "%s: %s, so this node will not block the promotion of its peer", m.resource, why)
			}
			wasPromoted = disk.Promoted()
		}
		retryErr = cmp.Or(retryErr, err)
		if retryErr == nil {
			change, answer, err := m.takeHold(c, time.Now())
			if err == nil {
				err = p.writeWithTimeout(change)
			} else if exit.Of(err) != exit.TempFail {
				return 0, err
			}
			if err == nil {
				return answer, nil
			}
			retryErr = err
		}
		waited := time.Since(p.now)
		isPromotionByHand := !wasPromoted && m.localNode == "" && waited > promotionDaemonTimeout
		if isPromotionByHand || !wake.Sleep(p.Ctx, retryAfter(retryErr, waited)) {
			return 0, fmt.Errorf("%s: %w", m.resource, retryErr)
		}
	}
}

// reasonToSkip returns why this node must not take the hold, or "" if it may.
func reasonToSkip(disk drbd.State, wasPromoted bool) string {
	switch {
	case !disk.Up:
		return "the resource is down"
	case !disk.Current():
		return fmt.Sprintf("the local data may be outdated (%s)", disk.Disks())
	case wasPromoted && !disk.Promoted():
		return "the resource has been demoted"
	case disk.Connected():
		return "the mirror is connected again"
	}
	return ""
}

// retryAfter is the pause after a failed attempt. There is none if the CIB has merely changed, as it keeps doing in a failover.
func retryAfter(err error, waited time.Duration) time.Duration {
	if exit.Of(err) == exit.Old {
		return 0
	}
	return min(handlerPause+waited/20, longestHandlerPause)
}

func (p *program) readWithTimeout() (*cib.CIB, error) {
	ctx, cancel := context.WithTimeout(p.Ctx, requestTimeout)
	defer cancel()
	return p.src.Read(ctx)
}

func (p *program) writeWithTimeout(change source.Change) error {
	ctx, cancel := context.WithTimeout(p.Ctx, requestTimeout)
	defer cancel()
	_, _, err := p.src.Write(ctx, change)
	return err
}

// takeHold returns the change that takes the hold, and the exit status for DRBD once it is committed. If this node
// already has the hold, the change still raises the CIB's version, so that a concurrent release is refused.
func (m mirror) takeHold(c *cib.CIB, now time.Time) (change source.Change, exitCode exit.Code, err error) {
	s := status.Unpack(c.Root(), now)
	top, err := m.clone(s)
	if err != nil {
		return change, 0, err
	}
	for _, pl := range places(s, top) {
		n, _ := s.Node(pl.node)
		if pl.promoted && pl.node != m.localNode && !entry.ReadRecord(n.State).Silent() { // Silent means known to run nothing
			return change, 0, exit.Errorf(exit.TempFail, "%s may still be in the promoted role on %s, and that node has not been confirmed down", top.BaseID, pl.node)
		}
	}
	exitCode = peerFenced
	if len(m.peers) == 0 { // without a name, the peer cannot be known to be off
		exitCode = peerOutdated
	}
	for _, peer := range m.peers {
		if n, known := s.Node(peer); !known || n.State == nil || !entry.ReadRecord(n.State).Silent() {
			exitCode = peerOutdated
		}
	}
	v := c.Version()
	change = source.Change{Expect: &v, Client: "drbd-fence-peer", Comment: fmt.Sprintf("%s: only %s has the newest data", m.resource, m.localNode)}
	switch holder := pair.Holder(c.Configuration(), m.resource, top.BaseID); holder {
	case m.localNode:
		change.Ops = []cib.Op{{Kind: cib.OpBump}}
	case "":
		change.Ops = []cib.Op{{Kind: cib.OpCreate, Section: "constraints", Data: m.hold(top.BaseID).Element()}}
	default:
		return change, 0, exit.Errorf(exit.Unsafe, "%s: the newest data is on %s (constraint %s), so this node must not be promoted", m.resource, holder, m.hold(top.BaseID).ID)
	}
	return change, exitCode, nil
}

// clone returns the top-level cluster resource that manages the DRBD resource.
func (m mirror) clone(s *status.Status) (*status.Resource, error) {
	ev := s.Evaluator()
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Config != nil && r.Config.Type == "drbd" && ev.Params(r.Index, status.NoNode)["drbd_resource"] == m.resource {
			return &s.Resources[s.Top(r.Index)], nil
		}
	}
	return nil, exit.Errorf(exit.NoSuch, "no cluster resource manages the DRBD resource %s", m.resource)
}

// hold returns this node's hold on the mirror.
func (m mirror) hold(clone string) pair.Hold { return pair.NewHold(m.resource, clone, m.localNode) }

// unfence releases the hold if the mirror is in sync. The holder may do so at once: if it loses its peer again, it retakes the
// hold, and this write fails its version check. The other node may be disconnected without knowing it yet, so it first watches
// the mirror for as long as DRBD needs to detect a lost connection.
func (m mirror) unfence(p *program) error {
	if err := m.learnLocalNode(p); err != nil {
		return err
	}
	for {
		c, err := p.src.Read(p.Ctx)
		if err != nil {
			return err
		}
		top, err := m.clone(status.Unpack(c.Root(), p.now))
		if err != nil {
			return err
		}
		holder := pair.Holder(c.Configuration(), m.resource, top.BaseID)
		if holder == "" {
			return nil
		}
		var detectionTime time.Duration
		if holder != m.localNode {
			if detectionTime, err = m.kernel.Notice(p.Ctx, m.resource); err != nil {
				return err
			}
		}
		if err := m.staysInSync(p, detectionTime); err != nil {
			return err
		}
		v := c.Version()
		_, _, err = p.src.Write(p.Ctx, source.Change{Expect: &v, Client: "drbd-unfence-peer", Comment: m.resource + ": the mirror is in sync",
			Ops: []cib.Op{{Kind: cib.OpDelete, Section: "constraints", Data: cib.New("rsc_location", "id", m.hold(top.BaseID).ID)}}})
		retryable := exit.Of(err) == exit.Old || exit.Of(err) == exit.TempFail
		if !retryable || !wake.Sleep(p.Ctx, retryAfter(err, time.Since(p.now))) {
			return err
		}
	}
}

// staysInSync polls DRBD for the duration left, and returns an error as soon as the mirror is not in sync.
func (m mirror) staysInSync(p *program, left time.Duration) error {
	for {
		step := min(left, longestHandlerPause)
		if !wake.Sleep(p.Ctx, step) {
			return fmt.Errorf("%s: the fencing constraint stays in place: %w", m.resource, p.Ctx.Err())
		}
		disk, err := m.kernel.State(p.Ctx, m.resource)
		if err != nil {
			return err
		}
		if !disk.Whole() {
			return exit.Errorf(exit.TempFail, "%s is not fully in sync: the fencing constraint stays in place", m.resource)
		}
		left -= step
		if left == 0 {
			return nil
		}
	}
}
