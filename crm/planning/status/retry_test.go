package status

import (
	"testing"
	"time"
)

func TestUndatedFailureIsRetriedEachMinute(t *testing.T) {
	minute := time.Date(2027, 1, 1, 3, 0, 0, 0, time.UTC)
	for after, want := range map[time.Duration]time.Time{
		time.Second:      minute,
		3 * time.Second:  minute.Add(time.Minute),
		59 * time.Second: minute.Add(time.Minute),
	} {
		if got := undatedRetry(minute.Add(after)); !got.Equal(want) {
			t.Errorf("%v after the minute, the retry is at %v, want %v", after, got, want)
		}
	}
}
