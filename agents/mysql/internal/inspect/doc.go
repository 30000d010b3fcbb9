// Package inspect finds what a monitor only warns of: settings and tables that can lose writes, and files with which
// the server could not start again.
//
// Package mysql gives [Checks] to package routinecheck. They must never change data or settings, or stop a server.
package inspect
