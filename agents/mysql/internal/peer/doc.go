// Package peer queries the replication state of a clone's servers through SQL, and maintains the accounts for that.
//
// Packages role, primary and compare call it. It must never write to another node's server, or draw a conclusion from a
// server that does not answer.
package peer
