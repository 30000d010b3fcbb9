// Package primary monitors an instance that accepts writes: it notices stalled commits, and keeps the list of the
// replicas that may confirm them.
//
// Package role calls it. It must never let commits stop waiting before the note says that the primary is alone, and
// it never stops or demotes a server.
package primary
