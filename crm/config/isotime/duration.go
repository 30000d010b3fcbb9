package isotime

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Duration is a length of time by the calendar: a month is as long as the month is.
type Duration struct {
	Years, Months, Weeks, Days, Hours, Minutes, Seconds int
}

// maxDurationField keeps sums of durations and dates far from overflow.
const maxDurationField = 1_000_000_000

// ParseDuration reads an ISO 8601 duration: P1Y2M3DT4H5M6S, P2W, PT90S. Parts
// may come in any order, more than once, and be negative, as Pacemaker allows;
// each is at most a thousand million. The T may be left out before hours and
// seconds (P1H, P1D2H30M, P5M10S); P5M alone is five months.
func ParseDuration(text string) (Duration, error) {
	fail := func(why string) (Duration, error) { return Duration{}, &SyntaxError{text, "duration", why} }
	rest, ok := strings.CutPrefix(strings.TrimSpace(text), "P")
	if !ok {
		return fail("it does not begin with P")
	}
	var d Duration
	inTime, parts := false, 0
	if !strings.Contains(rest, "T") {
		rest = withT(rest)
	}
	for rest != "" {
		if rest[0] == 'T' && !inTime {
			inTime, rest = true, rest[1:]
			continue
		}
		end := strings.IndexFunc(rest, func(r rune) bool { return (r < '0' || r > '9') && r != '-' && r != '+' })
		if end <= 0 {
			return fail(fmt.Sprintf("%q is not a number with a unit", rest))
		}
		n, err := strconv.Atoi(rest[:end])
		if err != nil || n > maxDurationField || n < -maxDurationField {
			return fail(fmt.Sprintf("%q must be a number no larger than %d", rest[:end], maxDurationField))
		}
		field := d.field(rest[end], inTime)
		if field == nil {
			return fail(fmt.Sprintf("unit %q is not valid in that position", rest[end]))
		}
		*field += n
		if *field > maxDurationField || *field < -maxDurationField {
			return fail("the total is too large")
		}
		rest = rest[end+1:]
		parts++
	}
	if parts == 0 {
		return fail("it has no components")
	}
	return d, nil
}

// withT inserts the missing T before the hours or seconds of a duration. An M before them means minutes (5M10S becomes T5M10S),
// unless the duration also has years, weeks or days; then it means months (1Y5M10S becomes 1Y5MT10S).
func withT(parts string) string {
	at := strings.IndexAny(parts, "HS")
	switch {
	case at < 0:
		return parts
	case !strings.ContainsAny(parts, "YWD"):
		return "T" + parts
	}
	at = strings.LastIndexAny(parts[:at], "YMWD") + 1
	return parts[:at] + "T" + parts[at:]
}

func (d *Duration) field(unit byte, inTime bool) *int {
	switch {
	case !inTime && unit == 'Y':
		return &d.Years
	case !inTime && unit == 'M':
		return &d.Months
	case !inTime && unit == 'W':
		return &d.Weeks
	case !inTime && unit == 'D':
		return &d.Days
	case inTime && unit == 'H':
		return &d.Hours
	case inTime && unit == 'M':
		return &d.Minutes
	case inTime && unit == 'S':
		return &d.Seconds
	}
	return nil
}

// AddTo returns t plus the duration: years and months first, then days, then the rest. If the resulting month is too short, its
// last day is used: 31 January + 1 month is 28 or 29 February.
func (d Duration) AddTo(t time.Time) time.Time { return d.move(t, 1) }

// SubtractFrom is t moved back by the duration, in the same manner.
func (d Duration) SubtractFrom(t time.Time) time.Time { return d.move(t, -1) }

func (d Duration) move(t time.Time, sign int) time.Time {
	t = addMonths(t, sign*(12*d.Years+d.Months))
	t = t.AddDate(0, 0, sign*(7*d.Weeks+d.Days))
	seconds := int64(d.Hours)*3600 + int64(d.Minutes)*60 + int64(d.Seconds)
	// time.Duration overflows at 292 years, so very long times are added as days.
	days := seconds / 86400
	if days > 100_000 || days < -100_000 {
		t = t.AddDate(0, 0, sign*int(days))
		seconds -= days * 86400
	}
	return t.Add(time.Duration(sign) * time.Duration(seconds) * time.Second)
}

func addMonths(t time.Time, months int) time.Time {
	if months == 0 {
		return t
	}
	firstOfMonth := t.AddDate(0, 0, 1-t.Day()).AddDate(0, months, 0)
	daysInMonth := firstOfMonth.AddDate(0, 1, -1).Day()
	return firstOfMonth.AddDate(0, 0, min(t.Day(), daysInMonth)-1)
}

// ParseInterval parses an operation interval or timeout: a number with a unit (us, ms, s, min, h or their longer names; seconds
// by default), or an ISO 8601 duration, in which a month has 30 days and a year 365. Surrounding white space and the case of
// units are ignored. The result is never negative, and at most 292 years.
func ParseInterval(text string) (time.Duration, error) {
	fail := func(why string) (time.Duration, error) { return 0, &SyntaxError{text, "interval", why} }
	trimmed := strings.TrimSpace(text)
	if strings.HasPrefix(trimmed, "P") {
		d, err := ParseDuration(trimmed)
		if err != nil {
			return fail(err.(*SyntaxError).Why)
		}
		days := float64(d.Years)*365 + float64(d.Months)*30 + float64(d.Weeks)*7 + float64(d.Days)
		seconds := days*86400 + float64(d.Hours)*3600 + float64(d.Minutes)*60 + float64(d.Seconds)
		if seconds < 0 || seconds > float64(math.MaxInt64/int64(time.Second)) {
			return fail("it is negative or more than 292 years")
		}
		return time.Duration(seconds) * time.Second, nil
	}
	end := strings.IndexFunc(trimmed, func(r rune) bool { return r < '0' || r > '9' })
	if end < 0 {
		end = len(trimmed)
	}
	n, err := strconv.ParseInt(trimmed[:end], 10, 64)
	if err != nil {
		return fail("it does not begin with a whole number")
	}
	unit, ok := units[strings.ToLower(strings.TrimSpace(trimmed[end:]))]
	if !ok {
		return fail(fmt.Sprintf("unit %q is not valid: use us, ms, s, min or h", strings.TrimSpace(trimmed[end:])))
	}
	if n > int64(math.MaxInt64/unit) {
		return fail("it is more than 292 years")
	}
	return time.Duration(n) * unit, nil
}

var units = map[string]time.Duration{
	"us": time.Microsecond, "usec": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond,
	"": time.Second, "s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
}
