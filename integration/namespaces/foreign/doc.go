// Package foreign tests other people's agents and automation, as Debian ships them, on a cluster of three nodes in
// namespaces: real database servers go through a switchover and a power cut, and Puppet and Ansible configure the
// cluster twice. "make verify AREA=foreign" runs it, as root.
//
// Each node has its own /etc, /usr, /var and /tmp, so the servers use their usual paths. All that the nodes write is kept in memory.
package foreign
