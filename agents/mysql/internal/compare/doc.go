// Package compare compares the tables of the replicas with the primary's, while clients write.
//
// Package role calls it on both sides. It marks a replica that differs. It must never change a table, or hold back
// writes for more than a moment.
package compare
