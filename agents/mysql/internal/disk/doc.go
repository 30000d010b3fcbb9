// Package disk has the operations on files and their owners that the agent's packages share.
//
// It knows nothing of databases. The agent runs as root in directories of the server's user, so it must never write
// except through package nofollow.
package disk
