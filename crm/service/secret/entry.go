package secret

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/service/cluster"
)

// Key names one secret.
type Key struct {
	Resource  string `json:"resource"`
	Parameter string `json:"parameter"`
}

// Accounts is the Resource of the keys under which the console's accounts are kept. No resource can have an id with an @.
const Accounts = "@console"

// Entry is one secret as it is stored and replicated. A deleted secret stays as a tombstone, without a value.
type Entry struct {
	Key
	Value   cluster.Secret `json:"value,omitempty"`
	Deleted bool           `json:"deleted,omitempty"`
	Version uint64         `json:"version"` // the time of the change in microseconds; see set.next
	Writer  string         `json:"writer"`  // the node on which the change was made
}

// Limits of the stored secrets. A value must fit into an environment variable, which is how an agent receives it.
const (
	maxValue   = 64 << 10
	maxEntries = 10_000
	maxName    = 255
)

// Check returns an error if the resource or parameter name is invalid.
func (k Key) Check() error {
	for _, name := range []string{k.Resource, k.Parameter} {
		if name == "" || len(name) > maxName || strings.ContainsAny(name, "/\x00 \t\r\n") {
			return fmt.Errorf("%q is not a valid resource or parameter name", name)
		}
	}
	return nil
}

func (e Entry) check() error {
	if len(e.Value) > maxValue {
		return fmt.Errorf("secret %q of %s: the value has %d bytes; the limit is %d", e.Parameter, e.Resource, len(e.Value), maxValue)
	}
	if bytes.IndexByte(e.Value, 0) >= 0 {
		return fmt.Errorf("secret %q of %s: the value contains a NUL byte, which cannot be passed to an agent", e.Parameter, e.Resource)
	}
	return e.Key.Check()
}

// newer reports whether a supersedes b. The last writer wins, and ties are broken in the same way on every node.
func newer(a, b Entry) bool {
	deletedRank := func(e Entry) int {
		if e.Deleted {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Writer, b.Writer),
		cmp.Compare(deletedRank(a), deletedRank(b)), bytes.Compare(a.Value, b.Value)) > 0
}

// set holds all entries by key. It is immutable: merge returns a new set.
type set map[Key]Entry

// merge returns the set with those entries applied that are newer. changed is false if none was.
func (s set) merge(entries []Entry) (merged set, changed bool, err error) {
	merged = maps.Clone(s)
	if merged == nil {
		merged = set{}
	}
	for _, e := range entries {
		if err := e.check(); err != nil {
			return s, false, err
		}
		if old, ok := merged[e.Key]; !ok || newer(e, old) {
			merged[e.Key] = e
			changed = true
		}
	}
	if len(merged) > maxEntries {
		return s, false, errors.New("too many secrets are stored")
	}
	return merged, changed, nil
}

// next returns the version for a new change: the time in microseconds, but above every known version.
func (s set) next(now time.Time) uint64 {
	version := uint64(max(now.UnixMicro(), 1))
	for _, e := range s {
		version = max(version, e.Version+1)
	}
	return version
}

// versions returns the entries without their values. Another node computes from them what this one lacks.
func (s set) versions() []Entry {
	out := s.list()
	for i := range out {
		out[i].Value = nil
	}
	return out
}

// newerThan returns the entries that another node lacks, given its versions. Equal versions from different writers are sent too.
func (s set) newerThan(known []Entry) (out []Entry) {
	theirs := map[Key]Entry{}
	for _, e := range known {
		theirs[e.Key] = e
	}
	for _, e := range s.list() {
		k, ok := theirs[e.Key]
		if !ok || k.Version < e.Version || (k.Version == e.Version && k.Writer != e.Writer) {
			out = append(out, e)
		}
	}
	return out
}

func (s set) list() []Entry {
	return slices.SortedFunc(maps.Values(s), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Parameter, b.Parameter))
	})
}
