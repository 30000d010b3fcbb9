package isotime

import (
	"strings"
	"time"
)

// ParsePast reads a moment of the past as people type it: 3:00 or 3pm (the last time the clock showed that), yesterday,
// yesterday 3:00, today 3:00, -2h or -30min (so long ago), or anything that [Parse] reads.
func ParsePast(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if ago, ok := strings.CutPrefix(text, "-"); ok {
		length, err := ParseInterval(ago)
		if err != nil || ago == "" {
			return time.Time{}, &SyntaxError{text, "time", "expected a duration such as 2h or 30min after the minus sign"}
		}
		return now.Add(-length), nil
	}
	for _, layout := range []string{"3pm", "3:04pm"} { // convert the last word to the 24-hour clock
		at := strings.LastIndexByte(text, ' ') + 1
		if t, err := time.Parse(layout, strings.ToLower(text[at:])); err == nil {
			text = text[:at] + t.Format("15:04")
		}
	}
	for _, layout := range []string{"2006-1-2 15:4:5", "2006-1-2 15:4", "2006/1/2 15:4:5", "2006/1/2 15:4", "2006/1/2"} { // also without leading zeros
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, nil
		}
	}
	day, clock, _ := strings.Cut(text, " ")
	daysAgo := 0
	switch strings.ToLower(day) {
	case "yesterday":
		daysAgo = 1
	case "today":
	default:
		if len(text) > 1 && text[1] == ':' { // 3:00
			text = "0" + text
		}
		t, err := Parse(text, now)
		if date, _ := split(text); err == nil && date == "" && t.After(now) {
			t = t.AddDate(0, 0, -1) // that time of day is still to come today, so yesterday is meant
		}
		return t, pastError(err, text)
	}
	clock = strings.TrimSpace(clock)
	if len(clock) > 1 && clock[1] == ':' {
		clock = "0" + clock
	}
	year, month, date := now.AddDate(0, 0, -daysAgo).Date()
	midnight := time.Date(year, month, date, 0, 0, 0, 0, now.Location())
	if clock == "" {
		return midnight, nil
	}
	if len(clock) < 3 || clock[2] != ':' {
		return time.Time{}, &SyntaxError{text, "time", "the day must be followed by a time, such as 3:00"}
	}
	t, err := Parse(clock, midnight)
	return t, pastError(err, text)
}

// pastError replaces a parse error with one that lists the forms which ParsePast accepts. It returns nil for nil.
func pastError(err error, text string) error {
	if err == nil {
		return nil
	}
	return &SyntaxError{text, "time", "use a form such as 3:00, \"yesterday 3:00\", -2h or 2026-03-09T04:05"}
}
