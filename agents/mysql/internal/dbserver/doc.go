// Package dbserver finds, creates, starts, monitors and stops the database server on this node, and keeps the agent's
// marker files in its data directory.
//
// Package mysql fills in a [Server] from the parameters. It uses that directly for a single server, and through package role in a
// promotable clone. This package knows nothing of other nodes. It must never stop a server with another data directory, or report
// the server as stopped without proof.
package dbserver
