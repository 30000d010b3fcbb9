package leaseholder

import (
	"testing"
	"time"
)

// A deputy or a daemon of another release reads these numbers.
func TestAllowanceInANote(t *testing.T) {
	for number, want := range map[time.Duration]allowance{
		0:                {},
		5 * time.Second:  {deduction: 5 * time.Second},
		-5 * time.Second: {fixed: 5 * time.Second},
	} {
		if got := decodeAllowance(number); got != want || want.encode() != number {
			t.Errorf("%v is read as %+v, and %+v is written as %v", number, got, want, want.encode())
		}
	}
	if got := decodeAllowance(LeaveAlone); got != (allowance{}) {
		t.Errorf("LeaveAlone is read as %+v", got)
	}
}

func TestStrictestAllowance(t *testing.T) {
	const byTimeouts = time.Minute
	fixed := allowance{fixed: 90 * time.Second}
	for other, want := range map[allowance]time.Duration{
		{}:                           90 * time.Second, // it outlasts the timeouts, which may grow later
		{fixed: 5 * time.Second}:     5 * time.Second,
		{deduction: 5 * time.Second}: 55 * time.Second,
		{deduction: 2 * time.Minute}: time.Millisecond,
	} {
		if got := strictest(byTimeouts, other, fixed); got != (allowance{fixed: want}) {
			t.Errorf("%+v beside %+v gives %+v, want a fixed time of %v", other, fixed, got, want)
		}
	}
}
