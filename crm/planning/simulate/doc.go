// Package simulate runs a virtual cluster: it injects events into a CIB, and executes a transition in memory, with the same
// [transition.Run] as a real cluster. It backs crm_simulate and crm/control/planner.
//
// It is pure: the caller gives the time, and the input CIB is never changed.
package simulate
