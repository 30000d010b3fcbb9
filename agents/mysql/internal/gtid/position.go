package gtid

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// GTID (global transaction ID) names one transaction of MariaDB by its replication domain, the server that wrote it, and its
// sequence number within the domain.
type GTID struct {
	Domain, Server uint32
	Seq            uint64
}

// String returns domain-server-number.
func (g GTID) String() string { return fmt.Sprintf("%d-%d-%d", g.Domain, g.Server, g.Seq) }

// Position is the set of transactions that a server has; the zero value is empty. MySQL lists all of them. MariaDB names only the
// last one of each domain, which implies all earlier ones, because sequence numbers only rise under gtid_strict_mode.
type Position struct {
	domains map[uint32]GTID // MariaDB: the last transaction, by domain
	set     gtidSet         // MySQL: all transactions
}

// maxDomains limits the size of a parsed position. A cluster of this agent normally uses one domain.
const maxDomains = 1024

// ParsePosition parses a position of MariaDB ("0-1-42,1-1-7") or of MySQL ("uuid:1-5:7"). "" is the empty position.
func ParsePosition(s string) (p Position, err error) {
	if s = strings.TrimSpace(s); s == "" {
		return p, nil
	}
	if strings.Contains(s, ":") {
		p.set, err = parseSet(s)
		if err != nil {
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

// String returns the position in the server's syntax, sorted and without blanks.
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

// Beyond reports whether a replica that has received up to p is sure to have every transaction of q completely. MariaDB counts a
// transaction as received while it is still arriving, so p must be strictly later than q in each domain. MySQL counts only
// complete transactions, so it is enough that p covers q.
func (p Position) Beyond(q Position) bool {
	for d, g := range q.domains {
		if p.domains[d].Seq <= g.Seq {
			return false
		}
	}
	return p.set.covers(q.set)
}

// Outstanding returns target without the MariaDB domains that applied has already reached. Use it before [Position.Beyond]: a
// domain that is no longer written, such as a former primary's own gtid_domain_id, would make Beyond false for ever.
func Outstanding(target, applied Position) Position {
	target.domains = maps.Clone(target.domains)
	maps.DeleteFunc(target.domains, func(d uint32, last GTID) bool { return applied.domains[d] == last })
	return target
}

// Union returns the position that has all transactions of p and of q.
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

// ParseUnion parses two positions, and returns their union.
func ParseUnion(a, b string) (Position, error) {
	p, err1 := ParsePosition(a)
	q, err2 := ParsePosition(b)
	return p.Union(q), errors.Join(err1, err2)
}
