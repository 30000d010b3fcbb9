// Package primary monitors an instance that accepts writes. It detects stalled commits, and maintains the list of
// members: the replicas that may confirm commits in semi-synchronous replication.
//
// Package role calls it. It must never let commits stop waiting before the note says that the primary is alone, and
// it never stops or demotes a server.
package primary
