package node

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/isotime"
)

// This file fences nodes without a fence device, by their own watchdog. The daemon keeps its machine's watchdog from
// resetting the machine. It stops doing that when its lease has ended and some resources may still run. So the DC
// fences a node by granting it no more leases and waiting long enough.
//
// How long that takes, each node itself writes into its node_state. The DC must never rely on the option have-watchdog: it is
// only a summary for people and the scheduler.

// WatchdogCounts says whether the cluster may rely on this node's watchdog. Then the watchdog must not be switched off.
func (n *Node) WatchdogCounts() bool {
	return command.RecordOf(n.CIB(), n.cfg.Name).Watchdog > 0 && !n.Ignoring() && len(n.exec.Active()) > 0
}

// watchdogTold says whether this node's watchdog is at least as quick as the CIB says. Otherwise nothing may be started
// here.
func (n *Node) watchdogTold() bool {
	told := command.RecordOf(n.CIB(), n.cfg.Name).Watchdog
	return told == 0 || n.cfg.Watchdog > 0 && n.cfg.Watchdog <= told
}

// tellWatchdogs keeps the time-out of this node's watchdog in the CIB. On the DC it also keeps the option have-watchdog up to
// date.
func (n *Node) tellWatchdogs(ctx context.Context) {
	for {
		s, dc := n.store.Snapshot(), n.store.DC()
		entry := n.watchdogEntry(s.CIB)
		if entry == nil && dc.Active {
			entry = n.haveWatchdogEntry(s.CIB)
		}
		if entry != nil {
			p, err := n.gateway.propose(ctx, *entry)
			if err == nil {
				err = p.Reply.Err()
			}
			if err == nil {
				_, err = n.store.WaitIndex(ctx, p.Index)
			}
			if err != nil && !sleep(ctx, voterInterval) {
				return
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-s.Next:
		case <-dc.Next:
		}
	}
}

// watchdogEntry makes the log entry with this node's watchdog; nil if the CIB has it already.
func (n *Node) watchdogEntry(c *cib.CIB) *command.Entry {
	if command.RecordOf(c, n.cfg.Name).Watchdog == n.cfg.Watchdog || !slices.Contains(command.NodeNames(c), n.cfg.Name) {
		return nil
	}
	e := n.gateway.entry(command.KindNode)
	e.Node = command.SetWatchdog(n.cfg.Name, n.cfg.Watchdog)
	return &e
}

// haveWatchdogEntry makes the log entry that corrects have-watchdog; nil if it is correct.
func (n *Node) haveWatchdogEntry(c *cib.CIB) *command.Entry {
	have := watchdogsEverywhere(c)
	if optionsOf(c).Truth("have-watchdog") == have {
		return nil
	}
	set := cib.New("cluster_property_set", "id", "cib-bootstrap-options").Append(
		cib.New("nvpair", "id", "cib-bootstrap-options-have-watchdog", "name", "have-watchdog", "value", strconv.FormatBool(have)))
	e := n.gateway.entry(command.KindCIB)
	e.Change = &command.Change{Ops: []command.Op{
		{Kind: cib.OpDeleteAll, XPath: "/cib/configuration/crm_config//nvpair[@name='have-watchdog']"},
		{Kind: cib.OpModify, Section: "crm_config", Data: cib.New("crm_config").Append(set).String(), AllowCreate: true},
	}}
	return &e
}

// watchdogsEverywhere says whether every node that may run something has a watchdog.
func watchdogsEverywhere(c *cib.CIB) bool {
	have := false
	for e := range command.ClusterNodes(c) {
		if command.IsWitness(e) {
			continue
		}
		if command.RecordOf(c, e.Get("uname")).Watchdog == 0 {
			return false
		}
		have = true
	}
	return have
}

// watchdogTooShort refuses a change that sets stonith-watchdog-timeout to less than a node's watchdog needs. The DC would
// wait longer anyway, and nobody would know why.
func (n *Node) watchdogTooShort(e command.Entry) error {
	const name = "stonith-watchdog-timeout"
	if !slices.ContainsFunc(e.Change.Ops, func(op command.Op) bool { return strings.Contains(op.Data, "watchdog-timeout") }) {
		return nil
	}
	c, _ := command.Apply(n.CIB(), e)
	wait, err := isotime.ParseInterval(optionsOf(c).Text(name))
	if err != nil || wait <= 0 || optionsOf(c).Text(name) == optionsOf(n.CIB()).Text(name) {
		return nil
	}
	for _, node := range command.NodeNames(c) {
		if own := command.RecordOf(c, node).Watchdog; wait < 2*own {
			return &api.Error{Code: api.CodeConfig, Message: fmt.Sprintf(
				"%s=%s is too short: the watchdog of %s needs %v; set at least that, or -1 for what the watchdogs need", name, optionsOf(c).Text(name), node, 2*own)}
		}
	}
	return nil
}

// fenceByWatchdog gives a node no more leases and waits until its watchdog has reset it.
func (n *Node) fenceByWatchdog(ctx context.Context, target string) error {
	if target == n.cfg.Name {
		if err := n.store.HandOver(ctx); err != nil {
			return fmt.Errorf("only another DC can fence %s by its watchdog: %w", target, err)
		}
		return fmt.Errorf("the next DC fences %s by its watchdog", target)
	}
	if _, err := controller.WatchdogWait(n.CIB(), target, time.Now()); err != nil {
		return err // before the target misses a lease for nothing
	}
	term := n.store.DC().Term
	defer n.unleased.add(target)()
	done := make(chan error, 1)
	n.driver.post(controller.LeaseWithheld{Target: target, Caller: done})
	select {
	case err := <-done:
		if err == nil && n.store.LeaseEnd(term) <= n.cfg.Clock() { // after a pause the controller may not know that yet
			return controller.ErrDeposed
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// unleased has the nodes that get no lease at the moment.
type unleased struct {
	mu    sync.Mutex
	nodes map[string]int
}

// add makes a node get no lease until the returned function is called.
func (u *unleased) add(node string) (release func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.nodes == nil {
		u.nodes = map[string]int{}
	}
	u.nodes[node]++
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.nodes[node]--
	}
}

func (u *unleased) has(node string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.nodes[node] > 0
}
