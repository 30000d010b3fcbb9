package check

// ForAddress returns the defaults of a check that decides where a virtual IP may be. primary means that only one node
// passes, like a database's primary. Such a check reacts faster, because writes wait until the address has followed.
func ForAddress(primary bool) Defaults {
	if primary {
		return Defaults{[]word{
			{name: "interval", value: "250ms"}, {name: "rise", value: "1"}, {name: "fall", value: "1"},
		}}
	}
	return Defaults{[]word{{name: "interval", value: "1s"}}}
}
