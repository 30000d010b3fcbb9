// Package lineage decides who may be promoted, who may follow, and which replicas may confirm (acknowledge)
// transactions in semi-synchronous replication. The agent's DESIGN.md has the argument.
//
// Packages role and primary collect the facts and carry out the decisions. It must never do I/O or read a clock, so
// that a simulation can check it. Package mysql exports its types, so helpers for the agent are functions, not
// methods.
package lineage
