package isotime

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "systole/integration/structure/seeded"
)

var now = time.Date(2026, 11, 20, 8, 37, 35, 0, time.UTC)

// Recorded from iso8601 2.1.5 with TZ=UTC; offsets with a colon, which it drops, are as ISO 8601 says.
func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"2024-01-31":                  "2024-01-31 00:00:00Z",
		"2024-W05-3":                  "2024-01-31 00:00:00Z",
		"2024W053":                    "2024-01-31 00:00:00Z",
		"2024-060":                    "2024-02-29 00:00:00Z",
		"2024060":                     "2024-02-29 00:00:00Z",
		"20240131T120000Z":            "2024-01-31 12:00:00Z",
		"20240131 120000":             "2024-01-31 12:00:00Z",
		"2024-01-31T12":               "2024-01-31 12:00:00Z",
		"2024-01-31T12:30":            "2024-01-31 12:30:00Z",
		"2024-01-31T24:00:00":         "2024-02-01 00:00:00Z",
		"12:30:15":                    "2026-11-20 12:30:15Z",
		"T12:30":                      "2026-11-20 12:30:00Z",
		"2024-01-31 12:00:00 +0200":   "2024-01-31 10:00:00Z",
		"2024-01-31 12:00:00+02:00":   "2024-01-31 10:00:00Z",
		"2024-01-31T12:00:00-05":      "2024-01-31 17:00:00Z",
		"2024-01":                     "2024-01-01 00:00:00Z",
		"now":                         "2026-11-20 08:37:35Z",
		"epoch":                       "1970-01-01 00:00:00Z",
		" 2020-W53-7 ":                "2021-01-03 00:00:00Z",
		"2024-01-31T12:00:00.123456Z": "2024-01-31 12:00:00Z",
	} {
		got, err := Parse(text, now)
		if err != nil || Format(got.UTC()) != want {
			t.Errorf("Parse(%q) = %s, %v, want %s", text, Format(got.UTC()), err, want)
		}
	}
	for _, text := range []string{"", "2024", "2024-02-30", "2024-13-01", "2024-00-01", "2024-366x", "2023-366", "2024-000", "2024-W05", "2024-W05-8", "2021-W53-1",
		"@1706700000", "1706700000", "2024-01-31T25:00", "2024-01-31T12:60", "2024-01-31T1", "2024-01-31T12:00:00.", "2024-01-31T12:00+2", "24:00:01", "garbage", "２０２４-01-01"} {
		if got, err := Parse(text, now); err == nil {
			t.Errorf("Parse(%q) = %s", text, Format(got))
		}
	}
}

func TestParseLocal(t *testing.T) {
	cet := time.FixedZone("CET", 3600)
	got, err := Parse("2024-01-31 12:00:00", now.In(cet))
	if err != nil || Format(got) != "2024-01-31 12:00:00+01:00" {
		t.Errorf("%s, %v", Format(got), err)
	}
}

func TestFormat(t *testing.T) {
	at := time.Date(2024, 12, 30, 1, 2, 3, 0, time.UTC)
	if got := FormatOrdinal(at); got != "2024-365 01:02:03Z" {
		t.Error(got)
	}
	if got := FormatWeek(at); got != "2025-W01-1 01:02:03Z" {
		t.Error(got)
	}
}

func TestDuration(t *testing.T) {
	from := time.Date(2024, 1, 31, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"P1M": "2024-02-29 00:00:00Z", "P1Y2M3DT4H5M6S": "2025-04-03 04:05:06Z", "P2W": "2024-02-14 00:00:00Z",
		"PT90S": "2024-01-31 00:01:30Z", "P0D": "2024-01-31 00:00:00Z", "P-1D": "2024-01-30 00:00:00Z",
		"P1DT": "2024-02-01 00:00:00Z", "PT1M1M": "2024-01-31 00:02:00Z", "P1M1Y": "2025-02-28 00:00:00Z",
	} {
		d, err := ParseDuration(text)
		if err != nil || Format(d.AddTo(from)) != want {
			t.Errorf("%s: %s, %v, want %s", text, Format(d.AddTo(from)), err, want)
		}
	}
	for _, text := range []string{"", "P", "PT", "1D", "P1", "PT5M30", "PT1.5S", "P0001-02-03T04:05:06", "P1H2", "PT1D", "P99999999999D", "P1Y PT", "P--1D"} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("ParseDuration(%q) = %v", text, d)
		}
	}
}

func TestPeriod(t *testing.T) {
	for text, want := range map[string]string{
		"2024-01-01/2024-02-01": "2024-01-01 00:00:00Z to 2024-02-01 00:00:00Z",
		"2024-01-01/P1M":        "2024-01-01 00:00:00Z to 2024-02-01 00:00:00Z",
		"P1M/2024-03-31":        "2024-02-29 00:00:00Z to 2024-03-31 00:00:00Z",
		"P1D":                   "2026-11-20 08:37:35Z to 2026-11-21 08:37:35Z",
	} {
		p, err := ParsePeriod(text, now)
		if got := Format(p.Start) + " to " + Format(p.End); err != nil || got != want {
			t.Errorf("%s: %s, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2024-01-01", "2024-01-01/", "/2024-01-01", "P1D/P1D", "x/P1D", "P1X/2024-01-01"} {
		if p, err := ParsePeriod(text, now); err == nil {
			t.Errorf("ParsePeriod(%q) = %v", text, p)
		}
	}
}

func TestInterval(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "10": 10 * time.Second, "10s": 10 * time.Second, " 10 S ": 10 * time.Second, "5min": 5 * time.Minute, "5m": 5 * time.Minute, "1h": time.Hour, "2hr": 2 * time.Hour,
		"1500ms": 1500 * time.Millisecond, "1000us": time.Millisecond, "250msec": 250 * time.Millisecond, "PT5M": 5 * time.Minute, "P1DT1H": 25 * time.Hour, "P1M": 30 * 24 * time.Hour,
	} {
		if got, err := ParseInterval(text); err != nil || got != want {
			t.Errorf("ParseInterval(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "s", "-1", "1.5s", "10x", "10 s s", "INFINITY", "P-1D", "PT", "99999999999999999999", "9223372036854775807h", "P999999Y"} {
		if got, err := ParseInterval(text); err == nil {
			t.Errorf("ParseInterval(%q) = %v", text, got)
		} else if _, ok := errors.AsType[*SyntaxError](err); !ok {
			t.Errorf("%T", err)
		}
	}
}

func spelled(d Duration) string {
	return fmt.Sprintf("P%dY%dM%dW%dDT%dH%dM%dS", d.Years, d.Months, d.Weeks, d.Days, d.Hours, d.Minutes, d.Seconds)
}

func TestDurationRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := func(label string) int { return rapid.IntRange(-1000, 1000).Draw(t, label) }
		d := Duration{n("years"), n("months"), n("weeks"), n("days"), n("hours"), n("minutes"), n("seconds")}
		if got, err := ParseDuration(spelled(d)); err != nil || got != d {
			t.Fatalf("%v: %v, %v", d, got, err)
		}
	})
}

// What any form prints, Parse reads.
func TestFormatsAreParsed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := time.Unix(rapid.Int64Range(-62000000000, 253300000000).Draw(t, "unix"), 0).In(time.FixedZone("", rapid.IntRange(-14*60, 14*60).Draw(t, "zone")*60))
		for _, text := range []string{Format(at), FormatOrdinal(at), FormatWeek(at), at.Format(time.RFC3339)} {
			if got, err := Parse(text, now); err != nil || !got.Equal(at) {
				t.Fatalf("%s: %s, %v", text, Format(got), err)
			}
		}
	})
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"2024-01-31 12:00:00Z", "2024-W05-3", "2024-060T1230", "12:30", "now", "20240131T120000.5+0530"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, err := Parse(text, now)
		if err != nil {
			return
		}
		if y := at.UTC().Year(); y < 1 || y > 9999 {
			return
		}
		if again, err := Parse(Format(at.UTC()), now); err != nil || !again.Equal(at.Truncate(time.Second)) {
			t.Fatalf("%q is %s, read again %s, %v", text, Format(at), Format(again), err)
		}
	})
}

func FuzzDuration(f *testing.F) {
	for _, s := range []string{"P1Y2M3DT4H5M6S", "P2W", "PT-1S", "P1D/2024-01-01", "2024-01-01/P1M"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration(text); err == nil {
			if again, err := ParseDuration(spelled(d)); err != nil || again != d {
				t.Fatalf("%q is %v, read again %v, %v", text, d, again, err)
			}
			d.SubtractFrom(d.AddTo(now))
		}
		_, _ = ParsePeriod(text, now)
	})
}

func FuzzInterval(f *testing.F) {
	for _, s := range []string{"10s", "5min", "PT5M", "1500ms", " 0 ", "P1M"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseInterval(text); err == nil && d < 0 {
			t.Fatalf("%q is %v", text, d)
		}
	})
}

func TestDurationsWithoutT(t *testing.T) {
	for text, want := range map[string]string{"P2H": "PT2H", "P90S": "PT90S", "P1H30M": "PT1H30M", "P5M10S": "PT5M10S", "P5M": "P5M", "P1Y2M3D4H5M": "P1Y2M3DT4H5M"} {
		same, _ := ParseDuration(want)
		if d, err := ParseDuration(text); err != nil || d != same || d == (Duration{}) {
			t.Errorf("%s is %v (%v), want %s", text, d, err, want)
		}
	}
}
