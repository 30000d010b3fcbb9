package mysql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Data that is older than the binary log shows in no position, so a freshly installed server looks as complete as one that has it.
// Each node therefore records whether its server has tables.

// builtInSchemas hold no data of the user's.
var builtInSchemas = append([]string{"systole"}, systemSchemas...)

// hasTableFiles looks into the data directory, so it also works while the server is stopped.
func (s server) hasTableFiles() bool {
	return slices.ContainsFunc(s.schemaDirectories(), func(dir string) bool {
		if slices.Contains(builtInSchemas, filepath.Base(dir)) {
			return false
		}
		files, _ := os.ReadDir(dir) // it may be a socket
		return slices.ContainsFunc(files, func(f os.DirEntry) bool {
			return slices.Contains([]string{".frm", ".ibd", ".sdi"}, filepath.Ext(f.Name()))
		})
	})
}

// hasTables also asks the server, because a table in one of MySQL's shared tablespaces has no file.
func (s server) hasTables(ctx context.Context, c *session) (bool, error) {
	if s.hasTableFiles() {
		return true, nil
	}
	found, err := c.rows(ctx, "SELECT 1 FROM information_schema.tables WHERE table_schema NOT IN "+quoteAll(builtInSchemas)+" LIMIT 1")
	return len(found) > 0, err
}

func (r *replica) tablesAttr() string { return r.name() + "-has-tables" }

// tellTables puts on record whether this node's server has tables, if that is news.
func (r *replica) tellTables(ctx context.Context, has bool, kept map[string]map[string]string) error {
	if has == (kept[r.op.Node][r.tablesAttr()] == "true") {
		return nil
	}
	return r.cluster.Keep(ctx, r.op, r.tablesAttr(), strconv.FormatBool(has))
}

// recordTables does so for a server that runs.
func (r *replica) recordTables(ctx context.Context, c *session, kept map[string]map[string]string) (has bool, err error) {
	if has, err = r.hasTables(ctx, c); err != nil {
		return false, err
	}
	return has, r.tellTables(ctx, has, kept)
}

// announceTables is for a probe: the others learn of this node's data even if its server is not going to start.
func (r *replica) announceTables(ctx context.Context) {
	if !r.hasTableFiles() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(askWithin, remaining(ctx)/4))
	defer cancel()
	notes, kept, err := r.notes(ctx)
	if err == nil && len(notes) == 0 {
		err = r.tellTables(ctx, true, kept)
	}
	if err != nil {
		r.log.Info("cannot record that this node's database has tables", "err", err)
	}
}

// rivals are the other nodes, as an empty server sees them.
type rivals struct {
	withTables []string
	unseen     []string // offline before the first promotion
	active     []string
	// absentCount says that nodes without a running instance matter: the clone has room for them, and no loss is accepted.
	absentCount bool
}

// objection says why the empty server must not be promoted; "" if it may.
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
func (r *replica) checkEmpty(ctx context.Context, c *session, self Instance, notes map[string]Note, kept map[string]map[string]string) error {
	has, err := r.recordTables(ctx, c, kept)
	if err != nil {
		return err
	}
	node, last, known := Latest(notes)
	wasPrimary := node == r.op.Node && last.Is(self.Term, self.Nonce) // its clients have dropped what it lacks
	if has || wasPrimary {
		return nil
	}
	others, err := r.rivals(ctx, kept)
	if err != nil {
		return err
	}
	if roster, ok := r.cluster.(Roster); ok && !known {
		if others.unseen, err = roster.Offline(ctx, r.op); err != nil {
			return err
		}
	}
	if why := others.objection(); why != "" {
		return emptyError(why)
	}
	return nil
}

func (r *replica) rivals(ctx context.Context, kept map[string]map[string]string) (v rivals, err error) {
	active, err := r.cluster.Active(ctx, r.op)
	for _, node := range slices.Sorted(maps.Keys(kept)) {
		if node == r.op.Node {
			continue
		}
		if kept[node][r.tablesAttr()] == "true" {
			v.withTables = append(v.withTables, node)
		}
		if slices.Contains(active, node) {
			v.active = append(v.active, node)
		}
	}
	allRun := r.op.Meta["clone_max"] == strconv.Itoa(len(v.active)+1)
	v.absentCount = !allRun && !r.accept
	return v, err
}
