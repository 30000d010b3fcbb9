// Package oracle has the tests that hold crm health to its promise: OK means that clients are served, and that a failover would work.
// They set up web sites and a database with the templates vip, service and lvs-pair on pairs in namespaces, and use only the programs. They need root.
//
// TestTwin holds such pairs to another promise: they are never worse than a lone server. See DESIGN.md.
// TestPatchDay runs the manual's unattended patch day on them.
package oracle
