// Package errant handles stray (errant) transactions: those that were run on a replica, and that the primary lacks.
//
// Package role calls it before a replica follows or is promoted. It must never remove a transaction that may have
// changed data, or quote a statement's strings, which may be passwords.
package errant
