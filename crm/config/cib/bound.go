package cib

import "strconv"

// These limits keep one number in a CIB from using up all the memory of the DC. Pacemaker has no such limits. Package
// status caps the numbers and reports that; this file makes validation warn of them.
const (
	// MaxCloneInstances bounds clone-max. In a cluster with more nodes than this, the bound is the number of nodes.
	MaxCloneInstances = 1000
	// MaxReplicas bounds a bundle's replicas. Each replica gets the addresses of all others, so memory grows quadratically.
	MaxReplicas = 250
)

// cloneMax warns if clone-max exceeds its limit.
func (v *validator) cloneMax(at Path, text string) {
	nodes := v.root.Path("configuration", "nodes").count("node")
	v.bound(at, "clone-max", text, max(MaxCloneInstances, nodes))
}

func (v *validator) bound(at Path, name, text string, limit int) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > uint64(limit) {
		v.add(Warning, at, "%s=%q is too large, so only %d instances will be created; lower the value", name, text, limit)
	}
}
