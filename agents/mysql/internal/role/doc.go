// Package role runs the operations of a promotable clone: it starts and stops an instance, monitors it as a replica,
// promotes it and demotes it.
//
// Package mysql makes an [Operation] for each call, which orders the steps and delegates them to the other packages. It
// must never make a server writable before the promotion is recorded, nor discard received transactions while the
// replica's note still says that it has them.
package role
