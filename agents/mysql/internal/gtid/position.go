package gtid

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// GTID names one transaction of MariaDB: the domain, the server that wrote it
// and its number (MariaDB manual, "Global Transaction ID").
type GTID struct {
	Domain, Server uint32
	Seq            uint64
}

// String returns domain-server-number.
func (g GTID) String() string { return fmt.Sprintf("%d-%d-%d", g.Domain, g.Server, g.Seq) }

// Position is how far a server's history reaches; the zero value is the beginning. Of MariaDB it is the last transaction
// of each domain: with gtid_strict_mode, numbers only rise, so it stands for all before. Of MySQL it is the set of all transactions.
type Position struct {
	domains map[uint32]GTID
	set     gtidSet
}

// maxDomains bounds a position; a cluster of this agent uses one domain.
const maxDomains = 1024

// ParsePosition reads MariaDB's list, "0-1-42,1-1-7", or MySQL's set; "" is the beginning.
func ParsePosition(s string) (p Position, err error) {
	if s = strings.TrimSpace(s); s == "" {
		return p, nil
	}
	if strings.Contains(s, ":") {
		if p.set, err = parseSet(s); err != nil {
			return Position{}, fmt.Errorf("invalid GTID position %q: %w", s, err)
		}
		return p, nil
	}
	p.domains = map[uint32]GTID{}
	for item := range strings.SplitSeq(s, ",") {
		g, err := parseGTID(strings.TrimSpace(item))
		if err != nil {
			return Position{}, fmt.Errorf("invalid GTID position %q: %w", s, err)
		}
		if _, twice := p.domains[g.Domain]; twice || len(p.domains) >= maxDomains {
			return Position{}, fmt.Errorf("invalid GTID position %q: domain %d appears twice, or there are too many domains", s, g.Domain)
		}
		p.domains[g.Domain] = g
	}
	return p, nil
}

func parseGTID(s string) (GTID, error) {
	parts := strings.Split(s, "-")
	if len(parts) != 3 {
		return GTID{}, fmt.Errorf("%q is not in the form domain-server-number", s)
	}
	domain, err1 := strconv.ParseUint(parts[0], 10, 32)
	server, err2 := strconv.ParseUint(parts[1], 10, 32)
	seq, err3 := strconv.ParseUint(parts[2], 10, 64)
	if err1 != nil || err2 != nil || err3 != nil {
		return GTID{}, fmt.Errorf("%q is not in the form domain-server-number", s)
	}
	return GTID{uint32(domain), uint32(server), seq}, nil
}

// String returns the server's own text, in order and without blanks.
func (p Position) String() string {
	items := p.set.items()
	for _, d := range slices.Sorted(maps.Keys(p.domains)) {
		items = append(items, p.domains[d].String())
	}
	return strings.Join(items, ",")
}

// Covers reports whether p includes every transaction of q, provided that one history is a prefix of the other.
// Positions that end with the same number from different servers do not cover each other.
func (p Position) Covers(q Position) bool {
	for d, g := range q.domains {
		have, ok := p.domains[d]
		if !ok || have.Seq < g.Seq || (have.Seq == g.Seq && have.Server != g.Server) {
			return false
		}
	}
	return p.set.covers(q.set)
}

// Beyond reports whether a replica that has received p has all of q, and whole. MariaDB must reach further in each domain, as
// its last transaction may have arrived in part; MySQL counts only whole ones.
func (p Position) Beyond(q Position) bool {
	for d, g := range q.domains {
		if p.domains[d].Seq <= g.Seq {
			return false
		}
	}
	return p.set.covers(q.set)
}

// Outstanding returns target without the domains that are applied in full. A former primary's own gtid_domain_id is such a
// domain, and no replica will ever get beyond it.
func Outstanding(target, applied Position) Position {
	target.domains = maps.Clone(target.domains)
	maps.DeleteFunc(target.domains, func(d uint32, last GTID) bool { return applied.domains[d] == last })
	return target
}

// Union returns all that either holds.
func (p Position) Union(q Position) Position {
	u := Position{map[uint32]GTID{}, p.set.union(q.set)}
	maps.Copy(u.domains, p.domains)
	for d, g := range q.domains {
		if g.Seq > u.domains[d].Seq {
			u.domains[d] = g
		}
	}
	return u
}

// ParseUnion reads two positions, and returns all that either holds.
func ParseUnion(a, b string) (Position, error) {
	p, err1 := ParsePosition(a)
	q, err2 := ParsePosition(b)
	return p.Union(q), errors.Join(err1, err2)
}
