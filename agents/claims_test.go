package agents

import (
	"testing"

	"systole/agents/support/substitute"
)

// The commands read it to distinguish the active machine of a farm from the others.
func TestClaimsAreInTheDefaultDirectory(t *testing.T) {
	if got := (Config{}).claims(); got != substitute.DefaultDir {
		t.Errorf("claims are in %s, not in %s", got, substitute.DefaultDir)
	}
}
