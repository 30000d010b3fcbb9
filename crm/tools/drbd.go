package tools

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"systole/agents/drbd"
	"systole/crm/cib"
	"systole/crm/cli/source"
	entry "systole/crm/command"
	"systole/crm/exit"
	"systole/crm/status"
	"systole/crm/tools/call"
)

// DRBD calls these two when a mirror has lost one side, and when it is whole again; the agent calls the second too, where
// the side is that was promoted (agents/drbd). A side that writes
// alone has what the other does not know, so the other must not be promoted before it has caught up.
// The hold says so: a location constraint that keeps the promoted role from all nodes but one. It is a
// lock. A side that does not see the other is promoted, or writes on, only after the hold with its
// name is committed, and who finds another name in it gets no further.
//
// Names and form of the constraint are those of DRBD's own handlers: both kinds may be used in one cluster.

// DRBDFencePeer is drbd-fence-peer: it takes the hold.
var DRBDFencePeer = drbdHandler("drbd-fence-peer", "prevent an unreachable DRBD peer from being promoted (DRBD's fence-peer handler)", mirror.fence, drbd.Tools{}).Run

// DRBDUnfencePeer is drbd-unfence-peer: it gives the hold back.
var DRBDUnfencePeer = drbdHandler("drbd-unfence-peer", "allow a DRBD peer to be promoted again once it is in sync (DRBD's after-resync-target handler, or unfence-peer in DRBD 9)", afterwards(mirror.unfence, again), drbd.Tools{}).Run

func drbdHandler(name, about string, do func(mirror, *program) error, kernel drbd.Tools) call.Tool {
	return call.Tool{
		Name: name, About: about,
		Notes: "\nDRBD passes the resource name in DRBD_RESOURCE; see the agent ocf:systole:drbd.\n",
		Flags: func(fs *pflag.FlagSet) call.Work {
			wait := fs.Duration("timeout", 90*time.Second, "how long to wait for the cluster")
			return onCluster(func(p *program, _ []string) error {
				m := mirror{kernel: kernel, resource: p.Getenv("DRBD_RESOURCE"), peers: strings.Fields(p.Getenv("DRBD_PEERS") + " " + p.Getenv("DRBD_PEER"))}
				if m.resource == "" {
					return exit.Errorf(exit.Usage, "DRBD_RESOURCE is not set: this program is meant to be called by DRBD")
				}
				ctx, cancel := context.WithTimeout(p.Ctx, *wait)
				defer cancel()
				p.Ctx = ctx
				var err error
				if m.own, err = p.localNode(); err != nil {
					return err
				}
				return do(m, p)
			})
		},
	}
}

// apartEnv marks the process that does a handler's work after DRBD had its answer.
const apartEnv = "SYSTOLE_APART"

// afterwards answers DRBD at once and has the work done by a process of its own. While this handler runs, the side that has
// caught up does nothing else: the other side does not learn that it has, and a stop waits. The agent, which names no peers,
// wants to know when the work is done.
func afterwards(do func(mirror, *program) error, again func(env string) error) func(mirror, *program) error {
	return func(m mirror, p *program) error {
		if len(m.peers) == 0 || p.Getenv(apartEnv) != "" {
			return do(m, p)
		}
		return again(apartEnv + "=1")
	}
}

// again starts this program once more, in a session of its own, and does not wait for it.
func again(env string) error {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0], cmd.Env, cmd.Dir = os.Args[0], append(os.Environ(), env), "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}

// What the handler fence-peer answers: the other side's data counts as old, or it has no power.
const (
	peerOutdated exit.Code = 4
	peerFenced   exit.Code = 7
)

// handlerPause is between two looks at the cluster.
const handlerPause = 100 * time.Millisecond

// mirror is a resource of DRBD, seen from one of its sides.
type mirror struct {
	kernel        drbd.Tools
	resource, own string
	peers         []string
}

// fence takes the hold, as soon as nobody else may be promoted.
func (m mirror) fence(p *program) error {
	disk, err := m.kernel.State(p.Ctx, m.resource)
	if err != nil {
		return err
	}
	if !disk.Current() {
		return exit.Errorf(exit.Error, "%s: the local data may be outdated (%s), so this node will not block the promotion of its peer", m.resource, disk.Disks())
	}
	for {
		c, err := p.src.Read(p.Ctx)
		if err == nil {
			var change source.Change
			var answer exit.Code
			if change, answer, err = m.hold(c, p.now); err == nil {
				if _, _, err = p.src.Write(p.Ctx, change); err == nil {
					return call.Ended(answer)
				}
			} else if exit.Of(err) != exit.TempFail {
				return err
			}
		}
		if !p.pause(handlerPause) {
			return fmt.Errorf("%s: %w", m.resource, err)
		}
	}
}

// hold is the change that takes the hold, and what DRBD is told when it is committed. It raises the
// version also where the hold is there already: whoever is about to give it back has read it before, and is refused.
func (m mirror) hold(c *cib.CIB, now time.Time) (change source.Change, answer exit.Code, err error) {
	s := status.Unpack(c.Root(), now)
	top, err := m.clone(s)
	if err != nil {
		return change, 0, err
	}
	for pl := range places(s, top) {
		if n, _ := s.Node(pl.node); pl.promoted && pl.node != m.own && !entry.ReadRecord(n.State).Silent() {
			return change, 0, exit.Errorf(exit.TempFail, "%s may still be in the promoted role on %s, and that node has not been confirmed down", top.BaseID, pl.node)
		}
	}
	answer = peerFenced
	if len(m.peers) == 0 { // nobody is named of whom that could be known
		answer = peerOutdated
	}
	for _, peer := range m.peers {
		if n, known := s.Node(peer); !known || n.State == nil || !entry.ReadRecord(n.State).Silent() {
			answer = peerOutdated
		}
	}
	v := c.Version()
	change = source.Change{Expect: &v, Client: "drbd-fence-peer", Comment: fmt.Sprintf("%s: only %s has the newest data", m.resource, m.own)}
	switch holder := m.holder(c, top.BaseID); holder {
	case m.own:
		change.Ops = []cib.Op{{Kind: cib.OpBump}}
	case "":
		change.Ops = []cib.Op{{Kind: cib.OpCreate, Section: "constraints", Data: m.constraint(top.BaseID)}}
	default:
		return change, 0, exit.Errorf(exit.Unsafe, "%s: the newest data is on %s (constraint %s), so this node must not be promoted", m.resource, holder, m.id("", top.BaseID))
	}
	return change, answer, nil
}

// clone finds what runs the resource.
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

// id names the constraint ("") and its parts.
func (m mirror) id(part, clone string) string {
	return "drbd-fence-by-handler-" + m.resource + "-" + part + clone
}

func (m mirror) constraint(clone string) *cib.Element {
	return cib.New("rsc_location", "rsc", clone, "id", m.id("", clone)).Append(
		cib.New("rule", "role", "Master", "score", "-INFINITY", "id", m.id("rule-", clone)).Append(
			cib.New("expression", "attribute", "#uname", "operation", "ne", "value", m.own, "id", m.id("expr-", clone))))
}

// holder is the node the hold names, "" without one. A hold that nobody understands names nobody here.
func (m mirror) holder(c *cib.CIB, clone string) string {
	for l := range c.Configuration().Child("constraints").Each("rsc_location") {
		if l.ID() != m.id("", clone) {
			continue
		}
		if x := l.Path("rule", "expression"); x != nil && x.Get("operation") == "ne" && x.Get("value") != "" {
			return x.Get("value")
		}
		return "another node"
	}
	return ""
}

// unfence gives the hold back when the mirror is whole. The side that has it knows that by itself: before it writes alone it
// takes the hold again, so the hold is then not as it was read. The other side may have been lost again without knowing
// yet. So there time passes in which DRBD would notice, and then the mirror must still be whole.
func (m mirror) unfence(p *program) error {
	for {
		c, err := p.src.Read(p.Ctx)
		if err != nil {
			return err
		}
		top, err := m.clone(status.Unpack(c.Root(), p.now))
		if err != nil {
			return err
		}
		holder := m.holder(c, top.BaseID)
		if holder == "" {
			return nil
		}
		if holder != m.own {
			notice, err := m.kernel.Notice(p.Ctx, m.resource)
			if err != nil {
				return err
			}
			p.pause(notice)
		}
		disk, err := m.kernel.State(p.Ctx, m.resource)
		if err != nil {
			return err
		}
		if !disk.Whole() {
			return exit.Errorf(exit.TempFail, "%s is not fully in sync: the fencing constraint stays in place", m.resource)
		}
		v := c.Version()
		_, _, err = p.src.Write(p.Ctx, source.Change{Expect: &v, Client: "drbd-unfence-peer", Comment: m.resource + ": the mirror is in sync",
			Ops: []cib.Op{{Kind: cib.OpDelete, Section: "constraints", Data: cib.New("rsc_location", "id", m.id("", top.BaseID))}}})
		if !slices.Contains([]exit.Code{exit.Old, exit.TempFail}, exit.Of(err)) || p.Ctx.Err() != nil {
			return err
		}
	}
}

// pause waits; false when the time is over.
func (p *program) pause(d time.Duration) bool {
	select {
	case <-p.Ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
