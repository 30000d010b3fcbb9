// Package stray deals with transactions that were run on a replica.
//
// Package role calls it before a replica follows or is promoted. It must never remove a transaction that may have
// changed data, or quote a statement's strings, which may be passwords.
package stray
