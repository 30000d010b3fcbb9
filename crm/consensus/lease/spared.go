package lease

// Spared lists what keeps running when a lease ends, because no other node may take it over. Only a machine of a two-node
// cluster spares anything. The zero value spares nothing, and values can be compared.
type Spared struct {
	// Resources are ids of primitives, separated by spaces.
	Resources string
	// Addresses says that all virtual IPs are among them, so the kernel guard must not silence any.
	Addresses bool
	// Data says that all resources that may share data are among them, so a late stop is no reason to reset the machine.
	Data bool
}

// Has reports whether a primitive, or an instance of one ("web:1"), is spared.
func (s Spared) Has(instance string) bool { return Primitives(s.Resources).Has(instance) }
