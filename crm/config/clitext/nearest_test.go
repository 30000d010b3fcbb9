package clitext

import (
	"testing"

	"systole/resources/plaintext"
)

func TestNearest(t *testing.T) {
	known := []string{"start", "stop", "status", "move", "IPaddr2", "Dummy", "Delay", "a", "b", "fence_ibmz", "fence_ipmilanplus", "fence_ipmilan"}
	for word, want := range map[string]string{
		"stpo": "stop", "sta": "", "stat": "status", "statu": "status", "mvoe": "move", "ipaddr2": "IPaddr2", "Du": "Dummy", "Dumy": "Dummy",
		"x": "a", "B": "b", "STOP": "stop", "zz": "", "completely": "", "": "a", "fence_ipmi": "fence_ipmilan",
	} {
		if got := plaintext.Nearest(word, known); got != want {
			t.Errorf("plaintext.Nearest(%q) = %q, want %q", word, got, want)
		}
	}
}
