package mysql

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
)

// A replica that has had a filter lacks writes that its position says it has, and goes on lacking them when the filter is gone.
// So it is marked, by a file that lives and goes with its data. A node attribute repeats the mark for the other instances.

// The same mark stands for other flaws of the data, so that all releases respect it. Its text then begins with one of these.
const (
	flawStray   = "stray: "
	flawDiffers = "differs: "
)

func (s server) markFile() string { return filepath.Join(s.datadir, "systole-filtered") }

func (r *replica) filteredAttr() string { return r.name() + "-filtered" }

// marked is the filter that the data is marked with; "" if it has no mark.
func (s server) marked() string {
	text, err := nofollow.ReadFile(s.markFile())
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return cmp.Or(string(text), "unknown")
}

// mark notes a filter, if there is one, so that a power cut keeps it. The first one stays.
func (s server) mark(filter string) error {
	if filter == "" || s.marked() != "" {
		return nil
	}
	f, err := nofollow.OpenFile(s.markFile(), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_SYNC, 0o644) // even a full disk has room for an empty one
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(filter)
	return errors.Join(err, syncPath(s.datadir))
}

// remark replaces the mark; "" removes it.
func (s server) remark(text string) error {
	switch {
	case s.marked() == "":
		return s.mark(text)
	case text == "":
		return removeIfThere(s.markFile())
	}
	return nofollow.Replace(s.markFile(), []byte(text), 0o644)
}

// own asks this node's server what it holds, and marks a replica that has a filter.
func (r *replica) own(ctx context.Context, c *session) (Instance, error) {
	self, err := c.instance(ctx, r.op.Node)
	if self.ReadOnly {
		if err := r.mark(self.Filter); err != nil {
			r.log.Warn("cannot record that this replica has a replication filter", "err", err)
		}
	}
	self.Filter = cmp.Or(self.Filter, r.marked())
	return self, err
}

// filtered tells whether a node's instance is on record as marked.
func (r *replica) filtered(node string, kept map[string]map[string]string) bool {
	return kept[node][r.filteredAttr()] == "true"
}

// tellMark puts on record whether this instance is marked, if that is news.
func (r *replica) tellMark(ctx context.Context, is bool, kept map[string]map[string]string) error {
	if is == r.filtered(r.op.Node, kept) {
		return nil
	}
	return r.cluster.Keep(ctx, r.op, r.filteredAttr(), strconv.FormatBool(is))
}

// unmark is for a promotion by accept_data_loss: what this instance has is then all there is.
func (r *replica) unmark(ctx context.Context, kept map[string]map[string]string) error {
	if err := r.remark(""); err != nil {
		return err
	}
	return r.tellMark(ctx, false, kept)
}

// incomplete says what a mark means for this replica; nil if it has none.
func (r *replica) incomplete(mark string) error {
	const because = "this replica cannot take over, because "
	if statement, is := strings.CutPrefix(mark, flawStray); is {
		return ocferr.Lastingf(because+"it has a change that the primary lacks (%s); %s", statement, r.rebuilding())
	}
	if tables, is := strings.CutPrefix(mark, flawDiffers); is {
		return ocferr.Lastingf(because+"its data differs from the primary's (in %s); %s", tables, r.rebuilding())
	}
	if mark == "" {
		return nil
	}
	return ocferr.Lastingf(because+"it has used a replication filter (%s) and may be missing data. First remove the filter. If you are sure that the filter never excluded anything, delete %s. Otherwise, %s",
		mark, r.markFile(), r.rebuilding())
}
