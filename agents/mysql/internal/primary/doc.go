// Package primary monitors an instance that accepts writes. It detects stalled commits, and maintains the list of
// members: the replicas that may confirm commits in semi-synchronous replication.
//
// Package role calls it. Commits must never stop waiting for replicas before the primary's note (its replication record in the
// CIB) lists no members. This package never stops or demotes a server.
package primary
