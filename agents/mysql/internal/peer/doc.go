// Package peer asks the servers of a clone what they hold, and keeps the accounts with which they are asked.
//
// Packages role, primary and compare call it. It must never write to another node's server, or take silence for an
// answer.
package peer
