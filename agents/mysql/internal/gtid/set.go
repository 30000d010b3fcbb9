package gtid

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// gtidSet is a set of MySQL's transactions (MySQL manual, "GTID Format and Storage"). It maps the server that wrote
// them, "uuid" or "uuid:tag", to ranges of their numbers. The ranges are sorted, and none touches the next.
type gtidSet map[string][]span

type span struct{ first, last uint64 } // inclusive

var (
	uuidText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`) })
	tagText  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z_][a-z0-9_]{0,31}$`) })
)

// parseSet reads "uuid:1-5:7:tag:1,uuid:3".
func parseSet(s string) (gtidSet, error) {
	set := gtidSet{}
	for item := range strings.SplitSeq(strings.ToLower(s), ",") {
		parts := strings.Split(strings.TrimSpace(item), ":")
		if len(parts) < 2 || !uuidText().MatchString(parts[0]) {
			return nil, fmt.Errorf("%q is not in the form uuid:numbers", item)
		}
		source := parts[0]
		for i, part := range parts[1:] {
			if isTag := tagText().MatchString(part) && i+2 < len(parts); isTag { // a tag must be followed by numbers
				source = parts[0] + ":" + part
				continue
			}
			from, to, ranged := strings.Cut(part, "-")
			if !ranged {
				to = from
			}
			first, err1 := strconv.ParseUint(from, 10, 63)
			last, err2 := strconv.ParseUint(to, 10, 63)
			if err1 != nil || err2 != nil || first == 0 || last < first {
				return nil, fmt.Errorf("%q is not a number or a range", part)
			}
			set[source] = append(set[source], span{first, last})
		}
	}
	return set.union(nil), nil
}

func (s gtidSet) items() (items []string) {
	for _, source := range slices.Sorted(maps.Keys(s)) {
		item := source
		for _, r := range s[source] {
			item += fmt.Sprintf(":%d", r.first)
			if r.last > r.first {
				item += fmt.Sprintf("-%d", r.last)
			}
		}
		items = append(items, item)
	}
	return items
}

func (s gtidSet) size(source string) (n uint64) {
	for _, r := range s[source] {
		n += r.last - r.first + 1
	}
	return n
}

func (s gtidSet) has(source string, r span) bool {
	return slices.ContainsFunc(s[source], func(have span) bool { return have.first <= r.first && r.last <= have.last })
}

func (s gtidSet) covers(other gtidSet) bool {
	for source, spans := range other {
		if slices.ContainsFunc(spans, func(r span) bool { return !s.has(source, r) }) {
			return false
		}
	}
	return true
}

func (s gtidSet) union(other gtidSet) gtidSet {
	u := gtidSet{}
	maps.Copy(u, s)
	maps.Copy(u, other)
	for source := range u {
		all := slices.Concat(s[source], other[source])
		slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.first, b.first) })
		merged := all[:1]
		for _, r := range all[1:] {
			if end := &merged[len(merged)-1]; r.first <= end.last+1 {
				end.last = max(end.last, r.last)
			} else {
				merged = append(merged, r)
			}
		}
		u[source] = merged
	}
	return u
}
