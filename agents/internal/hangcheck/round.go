package hangcheck

import (
	"context"
	"fmt"
	"time"

	"systole/resources"
)

// Parameter is the monitor parameter that sets the length of a round: how long a monitor waits for an answer.
const Parameter = "check_timeout"

// Round returns the monitor's check_timeout, or usual if it is not set. For an invalid value it returns usual and an error.
func Round(params map[string]string, usual time.Duration) (time.Duration, error) {
	text := params[Parameter]
	if text == "" {
		return usual, nil
	}
	length, err := resources.ParseTime(text)
	if err != nil || length < time.Second {
		return usual, fmt.Errorf("%s=%q is not valid: expected 1s or more", Parameter, text)
	}
	return length, nil
}

// LongRound returns a round length of 3/4 of the operation's remaining time, but at least [Brief].
func LongRound(ctx context.Context) time.Duration { return max(Brief, remaining(ctx)*3/4) }

func remaining(ctx context.Context) time.Duration {
	if end, bounded := ctx.Deadline(); bounded {
		return time.Until(end)
	}
	return resources.DefaultTimeout
}
