package check

// ForAddress returns the defaults for a check that decides which nodes may hold a virtual IP. primary means that only one node
// passes, like a database's primary. That check runs faster, because clients cannot write until the address has moved.
func ForAddress(primary bool) Defaults {
	if primary {
		return Defaults{[]word{
			{name: "interval", value: "250ms"}, {name: "rise", value: "1"}, {name: "fall", value: "1"},
		}}
	}
	return Defaults{[]word{{name: "interval", value: "1s"}}}
}
