// Package website runs the site of lamp-pair in namespaces, with the real servers at this computer's own speed. It checks what each web
// server serves, and measures Systole's share of a failover. A directory in memory stands in for the storage; integration/lab/pair has DRBD.
package website
