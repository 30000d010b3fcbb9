// Package optionfile reads a server's options, and knows those that replication and durability need.
//
// Packages dbserver, session and inspect give it what they have read. It never reads a file or asks a server itself.
package optionfile
