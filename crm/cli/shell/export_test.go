package shell

// WholeTree is set by TestMain. Tests inside this package check all commands, but cannot import their packages.
var WholeTree func() *Command

func tree() *Command { return WholeTree() }
