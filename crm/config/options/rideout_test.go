package options

import (
	"testing"
	"time"
)

func TestRideOutValues(t *testing.T) {
	const usual = 6 * time.Second
	for text, want := range map[string]time.Duration{"0": 0, "20": 20 * time.Second, "7.5s": 7500 * time.Millisecond, "-3s": usual, "soon": usual} {
		o := Options{values: map[string]string{"ride-out": text}}
		if got := o.RideOut(); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
