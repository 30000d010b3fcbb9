package cibtools

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/isotime"
)

// timeFormat holds the options that select how a time is printed.
type timeFormat struct{ seconds, epoch, local, ordinal, week bool }

// yearZero is what -s counts from: the beginning of the first year.
var yearZero = time.Date(1, time.January, 1, 0, 0, 0, 0, time.UTC)

func (f timeFormat) format(t time.Time) string {
	if !f.local {
		t = t.UTC()
	}
	switch {
	case f.epoch:
		return strconv.FormatInt(t.Unix(), 10)
	case f.seconds:
		return strconv.FormatInt(t.Unix()-yearZero.Unix(), 10)
	}
	text := isotime.Format(t)
	if f.ordinal {
		text = isotime.FormatOrdinal(t)
	} else if f.week {
		text = isotime.FormatWeek(t)
	}
	if _, offset := t.Zone(); offset != 0 { // Pacemaker's iso8601 prints a space before the offset
		return text[:len(text)-len("+00:00")] + " " + text[len(text)-len("+00:00"):]
	}
	return strings.Replace(text, "+00:00", "Z", 1)
}

// ISO8601 is the program iso8601, which parses and prints dates, periods and durations.
var ISO8601 = cmdline.Tool{
	Name:      "iso8601",
	About:     "parse and print ISO 8601 dates",
	Notes:     "\nExample:\n  iso8601 --date '2024-01-31 12:00:00 +01:00' --duration P1M\n",
	OnCIB:     true,
	TextOnly:  true,
	Exclusive: []string{"now date", "epoch seconds ordinal week"},
	ReadOnly:  true,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var f timeFormat
		now := fs.BoolP("now", "n", false, "print the current time")
		date := fs.StringP("date", "d", "", "parse a date and time")
		period := fs.StringP("period", "p", "", "parse a period that has a start or an end")
		duration := fs.StringP("duration", "D", "", "parse a duration; if a date is given, print when the duration ends")
		expected := fs.StringP("expected", "E", "", "exit with status 1 unless the result of -n or -d equals this value")
		fs.BoolVarP(&f.seconds, "seconds", "s", false, "print seconds since the year 0")
		fs.BoolVarP(&f.epoch, "epoch", "S", false, "print seconds since 1970")
		fs.BoolVarP(&f.local, "local", "L", false, "print the time in its original time zone")
		fs.BoolVarP(&f.ordinal, "ordinal", "O", false, "print the day of the year")
		fs.BoolVarP(&f.week, "week", "W", false, "print week and weekday")
		return func(r *cmdline.Call, _ []string) error {
			currentTime := time.Now()
			at, result := time.Time{}, ""
			switch {
			case *date == "now" || *now:
				at = currentTime
				result = f.format(at)
				r.Printf("Current date/time: %s\n", result)
			case fs.Changed("date"):
				var err error
				if at, err = isotime.Parse(*date, currentTime); err != nil {
					return exit.Errorf(exit.InvalidParam, "%q is not a valid date: %w", *date, err)
				}
				result = f.format(at)
				r.Printf("Date: %s\n", result)
			}
			if fs.Changed("duration") {
				d, err := isotime.ParseDuration(*duration)
				if err != nil {
					return exit.Errorf(exit.InvalidParam, "%q is not a valid duration: %w", *duration, err)
				}
				r.Printf("Duration: %s\n", describeDuration(d))
				if !at.IsZero() {
					result = f.format(d.AddTo(at))
					r.Printf("Duration ends at: %s\n", result)
				}
			}
			if fs.Changed("period") {
				p, err := isotime.ParsePeriod(*period, currentTime)
				if err != nil {
					return exit.Errorf(exit.InvalidParam, "%q is not a valid period: %w", *period, err)
				}
				r.Printf("Period: %s to %s\n", f.format(p.Start), f.format(p.End))
			}
			if fs.Changed("expected") && result != *expected {
				return cmdline.ExitSilently(exit.Error)
			}
			return nil
		}
	},
}.Run

// describeDuration formats a duration: years, months and days, then the total seconds and, from a minute on, their breakdown.
func describeDuration(d isotime.Duration) string {
	var b strings.Builder
	part := func(width, n int, unit string) {
		if n != 0 {
			fmt.Fprintf(&b, "%*d %s ", width, n, plural(n, unit))
		}
	}
	part(4, d.Years, "year")
	part(2, d.Months, "month")
	part(2, 7*d.Weeks+d.Days, "day")
	seconds := d.Hours*3600 + d.Minutes*60 + d.Seconds
	if seconds == 0 && b.Len() > 0 {
		return b.String()
	}
	fmt.Fprintf(&b, "%d %s", seconds, plural(seconds, "second"))
	if seconds < 60 && seconds > -60 {
		return b.String()
	}
	var parts []string
	for _, u := range []struct {
		n    int
		unit string
	}{{seconds / 86400, "day"}, {seconds / 3600 % 24, "hour"}, {seconds / 60 % 60, "minute"}, {seconds % 60, "second"}} {
		if u.n != 0 {
			parts = append(parts, fmt.Sprintf("%d %s", u.n, plural(u.n, u.unit)))
		}
	}
	return b.String() + " (" + strings.Join(parts, " ") + ")"
}

func plural(n int, unit string) string {
	if n == 1 {
		return unit
	}
	return unit + "s"
}
