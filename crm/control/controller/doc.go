// Package controller makes the DC's decisions. It is a state machine without side effects: it takes
// events and returns effects. It decides when to make a plan, carries out the transition, decides when a fencing begins,
// and writes into the CIB which nodes are there, lost or proved silent.
//
// [Controller.Step] is the whole interface: the driver (crm/node) feeds it one
// event at a time, performs the effects it returns in their order, and calls it
// again with [Tick] when [Controller.Wake] says so. This package never reads a clock,
// starts a goroutine, writes a log or sends anything. Only one goroutine may use a Controller.
//
// Invariants:
//   - Nothing is ordered, fenced or proposed unless this node is the DC.
//   - Nothing is planned in a new term before every node that may act has
//     acknowledged the term, or is lost and recorded as lost in the CIB (crm/lease/DESIGN.md).
//   - A start, promotion or migration is recorded in the CIB as pending before
//     it is ordered, so that a later DC knows where it may be running.
//   - If a node is lost, the outcome of an action sent to it is unknown. The action
//     counts as failed, never as a successful stop.
//
// DESIGN.md has the rules, the table of failures and the reasons.
package controller
