package clustercmd

import "testing"

// A typing error in --bind makes a cluster that nobody can join, so it is reported at once.
func TestForeignAddress(t *testing.T) {
	for ip, want := range map[string]bool{"127.0.0.1": false, "::1": false, "192.0.2.1": true, "2001:db8::1": true} {
		if got := isNonLocal(ip); got != want {
			t.Errorf("%s: notHere is %v", ip, got)
		}
	}
}
