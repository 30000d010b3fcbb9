package main

import "testing"

func TestWireKnowsTheAddressesOfThisMachine(t *testing.T) {
	for host, want := range map[string]bool{"127.0.0.1": true, "203.0.113.77": false, "gateway": false} {
		if got := (pairNetwork{}).Has(host); got != want {
			t.Errorf("Has(%q) = %t", host, got)
		}
	}
}
