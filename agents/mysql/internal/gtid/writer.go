package gtid

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
)

// This file finds the transactions that a given server has written itself, and assigns server ids.

// Has reports whether a position of MySQL includes one transaction.
func Has(p Position, uuid string, number uint64) bool { return p.set.has(uuid, span{number, number}) }

// WrittenSince counts what one MySQL server has written since began, and returns the position without that.
func WrittenSince(executed, began Position, uuid string) (count uint64, without Position) {
	rest := gtidSet{}
	maps.Copy(rest, executed.set)
	delete(rest, uuid)
	if len(began.set[uuid]) > 0 {
		rest[uuid] = began.set[uuid]
	}
	written := executed.set.size(uuid)
	return written - min(written, began.set.size(uuid)), Position{set: rest}
}

// WrittenLocally counts what a MariaDB replica has written itself. It relies on strict mode, in which nothing is
// applied behind such a transaction.
func WrittenLocally(applied, fetched Position, ownIDs []string) (count uint64) {
	for domain, last := range applied.domains {
		before := fetched.domains[domain].Seq
		if last.Seq > before && slices.Contains(ownIDs, fmt.Sprint(last.Server)) {
			count += last.Seq - before
		}
	}
	return count
}

// ServerID derives a server_id, never 0, from a node's name and the term of its note. Servers need distinct ids, and
// skip transactions with their own. A new id in each term lets a server fetch again what it once wrote and has lost.
func ServerID(node string, term uint64) uint32 {
	h := fnv.New32a()
	h.Write([]byte(node))
	if term > 0 {
		fmt.Fprint(h, " ", term)
	}
	return max(h.Sum32(), 1)
}
