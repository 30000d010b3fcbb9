package node

import (
	"testing"
)

// FuzzAgentID: what is accepted prints as it was written.
func FuzzAgentID(f *testing.F) {
	for _, s := range []string{"ocf:heartbeat:Dummy", "systemd:nginx@1", "lsb:x", "ocf:x", "", ":::", "stonith:fence_virsh"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		id, err := agentID(s)
		if err == nil && id.String() != s {
			t.Errorf("%q reads as %q", s, id)
		}
	})
}
