package readiness

import (
	"fmt"
	"slices"
	"testing"
)

func TestVirtualIPs(t *testing.T) {
	const site = "primitive vip ocf:systole:IPaddr2 params ip=192.0.2.10\nprimitive web systemd:nginx\nprimitive mail systemd:postfix\nlocation l vip inf: a\n"
	for text, want := range map[string]string{
		"group g vip web meta client-ports=\"80 443\"":                        "[{vip a 192.0.2.10 [80 443] [] [] [web] false}]",
		"clone all web\ncolocation c inf: vip all":                            "[{vip a 192.0.2.10 [] [] [] [web] false}]",
		"primitive off systemd:off meta target-role=Stopped\ngroup g vip off": "[{vip a 192.0.2.10 [] [] [] [off] true}]",
		"clone all vip": "[]",
	} {
		if got := fmt.Sprint(running(t, site+text, "").VirtualIPs()); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParsePorts(f *testing.F) {
	f.Add("80, 0 65536 none")
	f.Fuzz(func(t *testing.T, text string) {
		if ports, _ := ParsePorts(text); slices.Contains(ports, 0) {
			t.Errorf("%q has the port 0", text)
		}
	})
}
