// Package seed replaces a replica's data with a copy of the primary's, and makes that copy on the primary.
//
// Package role decides when, and calls a [Seeder], which needs only the local server and a way to send requests. It
// knows nothing of notes or roles. It must never install an incomplete copy, delete the old data, or start or stop a
// server.
package seed
