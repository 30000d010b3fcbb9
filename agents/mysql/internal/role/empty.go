package role

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file keeps an empty server from being promoted over one with data. Positions do not show data that is older than
// the binary log, so each node records whether its server has tables.

// announceTables records during a probe that this node has tables, so the others know even if its server never starts.
func (o *Operation) announceTables(ctx context.Context) {
	if !o.server.HasTableFiles() && !o.hidesExistingData(ctx) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(timing.QueryTimeout, timing.Remaining(ctx)/4))
	defer cancel()
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err == nil && len(notes) == 0 { // no node has joined the clone yet
		err = o.attrs.WriteHasTables(ctx, true, nodeAttrs)
	}
	if err != nil {
		o.log.Info("cannot record that this node's database has tables", "err", err)
	}
}

// otherNodes is what an empty server must know about the other nodes before it is promoted.
type otherNodes struct {
	withTables []string // have recorded that they have tables
	offline    []string // offline before the first promotion
	active     []string // run an instance
	// stoppedMatter means that the data of nodes without a running instance counts: not all instances run, and loss is not
	// accepted.
	stoppedMatter bool
}

// refusal returns why the empty server must not be promoted; "" if it may.
func (v otherNodes) refusal() string {
	for _, node := range v.withTables {
		if slices.Contains(v.active, node) {
			return fmt.Sprintf("the server on %s has data; if replication does not deliver it, use \"crm database rebuild\"", node)
		}
	}
	const remedy = "; start the database there, or set accept_data_loss=true to begin with an empty database"
	switch {
	case !v.stoppedMatter:
	case len(v.withTables) > 0:
		return "there is data on " + strings.Join(v.withTables, " and ") + remedy
	case len(v.offline) > 0:
		return "there may be data on " + strings.Join(v.offline, " and ") + " (offline)" + remedy
	}
	return ""
}

// emptyError says why an empty server is not promoted.
type emptyError string

func (e emptyError) Error() string {
	return "this server cannot be promoted, because it is empty and " + string(e)
}

func isEmpty(err error) bool {
	_, is := errors.AsType[emptyError](err)
	return is
}

// checkEmpty records whether this server has tables. It returns an [emptyError] if it has none and another node may have data.
func (o *Operation) checkEmpty(
	ctx context.Context, c *session.Session, self lineage.Instance,
	notes map[string]lineage.Note, nodeAttrs attrs.NodeAttrs,
) error {
	has, err := o.peers.RecordTables(ctx, c, nodeAttrs)
	if err != nil {
		return err
	}
	node, last, known := lineage.Latest(notes)
	wasPrimary := node == o.op.Node && last.Is(self.Term, self.Nonce) // then it is empty because clients dropped the tables
	if has || wasPrimary {
		return nil
	}
	others, err := o.otherNodes(ctx, nodeAttrs)
	if err != nil {
		return err
	}
	if !known {
		if others.offline, err = o.attrs.Offline(ctx); err != nil {
			return err
		}
	}
	if why := others.refusal(); why != "" {
		return emptyError(why)
	}
	return nil
}

func (o *Operation) otherNodes(ctx context.Context, nodeAttrs attrs.NodeAttrs) (v otherNodes, err error) {
	active, err := o.attrs.Active(ctx)
	for _, node := range slices.Sorted(maps.Keys(nodeAttrs)) {
		if node == o.op.Node {
			continue
		}
		if nodeAttrs[node][o.attrs.TablesAttr()] == "true" {
			v.withTables = append(v.withTables, node)
		}
		if slices.Contains(active, node) {
			v.active = append(v.active, node)
		}
	}
	allRun := o.op.Meta["clone_max"] == strconv.Itoa(len(v.active)+1)
	v.stoppedMatter = !allRun && !o.cfg.AcceptDataLoss
	return v, err
}
