package transition

// Intent describes one change in a plan for the user.
type Intent struct {
	Text     string // "vip moves from a to b"
	Resource string // "" for what is done to a node
	Nodes    []string
	// Blocked is true if the change is wanted but cannot be made until the cluster's state changes.
	Blocked bool
}
