package filesystem

import (
	"context"
	"os"
	"testing"
	"time"
)

// The child finds the device busy once, and is killed each time after that.
func TestUnansweredClaimIsNotFree(t *testing.T) {
	child := t.TempDir() + "/child"
	const script = "#!/bin/sh\n[ ! -e $0.asked ] || kill -9 $$\n: >$0.asked\nexit 16\n"
	if err := os.WriteFile(child, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if New(Config{Self: child}).checkReleased(ctx, config{device: child, dir: "/nowhere"}, true) == nil {
		t.Error("the stop has succeeded, although the device was last seen busy")
	}
}
