// Package controller is the state machine of the DC (designated controller), the elected node that makes the cluster's
// decisions. It decides when to run the scheduler, sends the resulting actions (a transition) to the nodes as orders,
// decides when fencing begins, and records the nodes' states in the CIB, the replicated configuration and status.
//
// [Controller.Step] is the whole interface: the driver (crm/node) feeds it one
// event at a time, performs the effects it returns in their order, and calls it
// again with [Tick] when [Controller.Wake] says so. This package never reads a clock,
// starts a goroutine, writes a log or sends anything. Only one goroutine may use a Controller.
//
// Invariants:
//   - Nothing is ordered, fenced or proposed unless this node is the DC.
//   - Nothing is planned in a new term before every node that may act has
//     acknowledged the term, or is lost and recorded as lost in the CIB (crm/consensus/lease/DESIGN.md).
//   - A start, promotion or migration is recorded in the CIB as pending before
//     it is ordered, so that a later DC knows where it may be running.
//   - If a node is lost, the outcome of an action sent to it is unknown. The action
//     counts as failed, never as a successful stop.
//
// DESIGN.md has the rules, the table of failures and the reasons.
package controller
