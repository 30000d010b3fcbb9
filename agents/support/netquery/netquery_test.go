package netquery

import (
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

func FuzzParse(f *testing.F) {
	route := append([]byte{unix.AF_INET, 8, 11: 0}, nlsock.Attribute(unix.RTA_MULTIPATH, []byte{8, 0, 7: 1})...)
	f.Add(route)
	f.Add(dump(unix.RTM_NEWROUTE, route).AppendTo(nil))
	f.Add(append(addressHeader(IPv4, 1), nlsock.Attribute(unix.IFA_LOCAL, []byte{192, 0, 2, 1})...))
	f.Fuzz(func(t *testing.T, b []byte) {
		for m := range nlsock.Messages(b) {
			_ = m.Err() // must not panic
		}
		parseMACs(b)
		if r, ok := parseRoute(b); ok && !r.To.IsValid() {
			t.Error("a route without a destination")
		}
		if a, ok := parseAddress(b); ok && !a.IP.IsValid() {
			t.Error("an address without one")
		}
	})
}
