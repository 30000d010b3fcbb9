// Package store keeps the same CIB on all nodes, with the library hashicorp/raft, and says whether this node is
// the DC and may give orders.
//
// A [Store] owns one raft server, its log and its snapshots. It applies entries of crm/consensus/command and returns the CIB as
// an immutable [Snapshot]. Every message of raft passes the gate (gate.go), which keeps the promises of
// crm/consensus/lease. Only [Store.DC] and [Store.LeaseEnd] say whether this node may give orders; raft's own state must never be
// used for that.
//
// [Store.Run] starts the goroutines and ends them. All methods are safe for concurrent use. Leases use the
// clock in [Config], everything else the time package, so tests can run whole clusters in virtual time.
//
// DESIGN.md beside this file says what can fail, what happens then, and why the rules are needed.
package store
