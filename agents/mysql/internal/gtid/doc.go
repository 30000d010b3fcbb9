// Package gtid parses and compares positions in the history of MariaDB and MySQL.
//
// All packages that deal with replication use it. It never does I/O, and never changes a [Position] in place. Package
// mysql exports its types, so helpers for the agent are functions, not methods.
package gtid
