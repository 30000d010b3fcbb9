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

// WrittenSince counts the transactions of MySQL server uuid that are in executed but not in began. without is executed less
// those.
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

// WrittenLocally counts the transactions that a MariaDB replica, with any of the server ids ownIDs, wrote after the position
// fetched from its primary. They are always the last of their domain, because in strict mode replication stops behind them.
func WrittenLocally(applied, fetched Position, ownIDs []string) (count uint64) {
	for domain, last := range applied.domains {
		before := fetched.domains[domain].Seq
		if last.Seq > before && slices.Contains(ownIDs, fmt.Sprint(last.Server)) {
			count += last.Seq - before
		}
	}
	return count
}

// ServerID derives a server_id, never 0, from a node's name and a term (the number of a promotion). A replica skips transactions
// that carry its own id, so the id changes with each term: a former primary can then fetch again what it wrote and lost.
func ServerID(node string, term uint64) uint32 {
	h := fnv.New32a()
	h.Write([]byte(node))
	if term > 0 {
		fmt.Fprint(h, " ", term)
	}
	return max(h.Sum32(), 1)
}
