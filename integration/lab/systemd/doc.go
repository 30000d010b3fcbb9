// Package systemd tests the Debian package on machines whose first process is systemd. Three containers form a cluster by
// the commands of docs/start.md, with Debian's fence_ipmilan and simulated BMCs, and are then stopped, rebooted and
// upgraded while a client asks for pages. What needs a kernel of its own, such as lack of memory or an NFS mount, is
// tested on a node of the lab. "make lab RUN=systemd" runs it; the file packages lists what the machines have.
//
// The files named year* are the benchmark "make bench-year", which uses the same kind of machine. Those named host* are
// "make bench-host", which uses its pairs and its visitors.
package systemd
