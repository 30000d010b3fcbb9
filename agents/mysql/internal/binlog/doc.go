// Package binlog chooses, records and cuts the binary log of a data directory. It works on files only.
//
// Packages dbserver, seed and role call it before a launch. It must never be asked to change the log of a running
// server, and never deletes a transaction without saving it.
package binlog
