package main

import (
	"testing"
	"time"

	"systole/crm/node/leaseholder"
)

// "systemctl reload" returns when the node has a new lease, not when a new program runs.
func TestBackWithALeaseOfItsOwn(t *testing.T) {
	before := leaseholder.Saved{Incarnation: 7, End: 10 * time.Second}
	var w renewalDetector
	for _, step := range []struct {
		what string
		now  leaseholder.Saved
		want bool
	}{
		{"nothing has happened", before, false},
		{"the old run has its grant", leaseholder.Saved{Incarnation: 7, End: 40 * time.Second}, false},
		{"the new run has taken it over", leaseholder.Saved{Incarnation: 8, End: 40 * time.Second}, false},
		{"its first beat cuts it", leaseholder.Saved{Incarnation: 8, End: 12 * time.Second}, false},
		{"the DC has answered", leaseholder.Saved{Incarnation: 8, End: 13 * time.Second}, true},
	} {
		if got := w.renewed(before, step.now); got != step.want {
			t.Errorf("%s: back is %v, want %v", step.what, got, step.want)
		}
	}
}
