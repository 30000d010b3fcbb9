package command

import (
	"testing"
	"time"
)

func FuzzSplitWatchdog(f *testing.F) {
	f.Add(int64(8667*time.Millisecond), "5s 6s")
	f.Add(int64(5*time.Second), "5s 6s") // after a downgrade
	f.Fuzz(func(t *testing.T, total int64, text string) {
		if got := watchdogTotal(splitWatchdog(time.Duration(total), text)); got != time.Duration(total) {
			t.Errorf("%q turns %v into %v", text, time.Duration(total), got)
		}
	})
}
