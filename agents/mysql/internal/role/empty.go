package role

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file keeps an empty server from being promoted over one with data. Positions do not show data that is older than
// the binary log, so each node records whether its server has tables.

// announceTables records during a probe that this node has tables, so the others know even if its server never starts.
func (o *Operation) announceTables(ctx context.Context) {
	if !o.server.HasTableFiles() && !o.passesOverData(ctx) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(timing.AskWithin, timing.Remaining(ctx)/4))
	defer cancel()
	notes, kept, err := o.attrs.Notes(ctx)
	if err == nil && len(notes) == 0 {
		err = o.attrs.WriteHasTables(ctx, true, kept)
	}
	if err != nil {
		o.log.Info("cannot record that this node's database has tables", "err", err)
	}
}

// otherNodes is what an empty server must know about the other nodes before it is promoted.
type rivals struct {
	withTables []string // have recorded that they have tables
	unseen     []string // offline before the first promotion
	active     []string // run an instance
	// absentCount means that nodes without a running instance matter: the clone has room for them, and no loss is accepted.
	absentCount bool
}

// refusal returns why the empty server must not be promoted; "" if it may.
func (v rivals) objection() string {
	for _, node := range v.withTables {
		if slices.Contains(v.active, node) {
			return fmt.Sprintf("the server on %s has data; if replication does not deliver it, use \"crm database rebuild\"", node)
		}
	}
	const remedy = "; start the database there, or set accept_data_loss=true to begin with an empty database"
	switch {
	case !v.absentCount:
	case len(v.withTables) > 0:
		return "there is data on " + strings.Join(v.withTables, " and ") + remedy
	case len(v.unseen) > 0:
		return "there may be data on " + strings.Join(v.unseen, " and ") + " (offline)" + remedy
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

// checkEmpty records whether this server has tables. It returns an [emptyError] if it has none, and must leave the promotion to another.
func (o *Operation) checkEmpty(
	ctx context.Context, c *session.Session, self lineage.Instance, notes map[string]lineage.Note, kept map[string]map[string]string,
) error {
	has, err := o.peers.RecordTables(ctx, c, kept)
	if err != nil {
		return err
	}
	node, last, known := lineage.Latest(notes)
	wasPrimary := node == o.op.Node && last.Is(self.Term, self.Nonce) // its clients have dropped what it lacks
	if has || wasPrimary {
		return nil
	}
	others, err := o.rivals(ctx, kept)
	if err != nil {
		return err
	}
	if !known {
		if others.unseen, err = o.attrs.Offline(ctx); err != nil {
			return err
		}
	}
	if why := others.objection(); why != "" {
		return emptyError(why)
	}
	return nil
}

func (o *Operation) rivals(ctx context.Context, kept map[string]map[string]string) (v rivals, err error) {
	active, err := o.attrs.Active(ctx)
	for _, node := range slices.Sorted(maps.Keys(kept)) {
		if node == o.op.Node {
			continue
		}
		if kept[node][o.attrs.TablesAttr()] == "true" {
			v.withTables = append(v.withTables, node)
		}
		if slices.Contains(active, node) {
			v.active = append(v.active, node)
		}
	}
	allRun := o.op.Meta["clone_max"] == strconv.Itoa(len(v.active)+1)
	v.absentCount = !allRun && !o.cfg.AcceptDataLoss
	return v, err
}
