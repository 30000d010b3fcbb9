// Package mysqld finds, creates, starts, monitors and stops the database server on this node, and keeps the agent's
// marks in its data directory.
//
// Package mysql fills in a [Server] from the parameters, and uses it directly outside a promotable clone. Package
// role and its parts share one. It knows nothing of other nodes. It must never stop a server that has other data, or
// guess that its own has stopped.
package mysqld
