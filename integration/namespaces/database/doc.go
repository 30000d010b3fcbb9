// Package database runs a replicated database on a pair in namespaces, at this computer's own speed and under writes: the seeding
// of a gigabyte, the cost of a switch and of a sick replica, and a rolling upgrade. integration/lab/database has the power cuts.
package database
