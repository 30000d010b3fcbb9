// Package role runs the operations of a promotable clone: it starts and stops an instance, monitors it as a replica,
// promotes it and demotes it.
//
// Package mysql makes an [Operation] for each call. It decides the order of the steps, and leaves each to a part with
// one job. It must never make a server writable before the promotion is on record, nor discard a backlog while the
// replica's note still vouches for it.
package role
