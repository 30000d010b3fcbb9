package watchdog

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// dial is a watchdog whose driver takes timeouts up to a limit.
type dial struct {
	Device
	limit, length time.Duration
	reset         time.Time
}

func (d *dial) Timeout() time.Duration { return 5 * time.Second }

func (d *dial) Feed() error {
	d.reset = time.Now().Add(d.length)
	return nil
}

func (d *dial) setTimeout(length time.Duration) error {
	if length > d.limit {
		return errors.New("invalid argument")
	}
	d.length = length
	return d.Feed()
}

func TestTimeoutCoversTheRideOut(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct{ limit, allowed, rest, after, thenAllowed, want time.Duration }{
		"with a lease":           {60 * s, 6 * s, 6 * s, 0, 6 * s, 11 * s},
		"late in the ride-out":   {60 * s, 6 * s, 5 * s / 2, 0, 6 * s, 7 * s},
		"not on record yet":      {60 * s, 0, 6 * s, 0, 0, 5 * s},
		"a driver with a limit":  {8 * s, 6 * s, 6 * s, 0, 6 * s, 8 * s},
		"a fixed timeout":        {5 * s, 6 * s, 6 * s, 0, 6 * s, 5 * s},
		"lowered":                {60 * s, 30 * s, 30 * s, s, 2 * s, 7 * s},
		"lowered while starving": {60 * s, 6 * s, s, 4 * s, 0, 2 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &dial{limit: tc.limit, length: 5 * s}
			p := &Extender{Device: d, Rest: func() time.Duration { return tc.rest }, Log: slog.New(slog.DiscardHandler)}
			err := errors.Join(p.Allow(tc.allowed), p.Feed())
			time.Sleep(tc.after)
			err = errors.Join(err, p.Allow(tc.thenAllowed))
			if got := time.Until(d.reset); got != tc.want || err != nil {
				t.Errorf("%s: reset in %v, want %v; %v", name, got, tc.want, err)
			}
		})
	}
}
