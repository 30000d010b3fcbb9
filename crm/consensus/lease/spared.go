package lease

// Spared lists the resources that keep running when a lease ends, because no other node may take them over. Only a
// machine of a two-node cluster spares anything. The zero value spares nothing, and values can be compared with ==.
type Spared struct {
	// Resources are the ids of primitives (single resources), separated by spaces: "fs db".
	Resources string
	// Addresses is true if all virtual IPs are among them. The kernel guard, a firewall rule that blocks the virtual
	// IPs at the end of the lease, must then block none.
	Addresses bool
	// Data is true if all resources that may share data are among them, so a late stop is no reason to reset the
	// machine.
	Data bool
}

// Has reports whether a primitive, or an instance of one ("web:1"), is spared.
func (s Spared) Has(instance string) bool { return Primitives(s.Resources).Has(instance) }
