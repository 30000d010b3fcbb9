package sitebackup

import (
	"fmt"
	"slices"
	"testing"
	"time"
	_ "time/tzdata" // a bare machine has no time zones
)

// archivesAt returns archives that are named after their hours.
func archivesAt(hours ...int) (archives []Archive) {
	for _, h := range hours {
		archives = append(archives, Archive{Path: fmt.Sprint(h), Time: hour(h), Size: 10})
	}
	return archives
}

func TestDue(t *testing.T) {
	for name, c := range map[string]struct {
		archives []int
		failed   Attempt
		now      int
		want     bool
	}{
		"just made":                    {archives: []int{3}, now: 3},
		"before the next time":         {archives: []int{3}, now: 26},
		"at the next time":             {archives: []int{12}, now: 27, want: true},
		"a machine that took over":     {now: 12, want: true},
		"dated by a wrong clock":       {archives: []int{3, 999}, now: 27, want: true},
		"just failed":                  {archives: []int{3}, failed: Attempt{Time: hour(27), Node: "a"}, now: 27},
		"failed an hour ago":           {archives: []int{3}, failed: Attempt{Time: hour(27), Node: "a"}, now: 28, want: true},
		"just failed on the other one": {archives: []int{3}, failed: Attempt{Time: hour(27), Node: "b"}, now: 27, want: true},
		"failed after today's":         {archives: []int{3}, failed: Attempt{Time: hour(5), Node: "a"}, now: 6, want: true},
		"made after a noted failure":   {archives: []int{6}, failed: Attempt{Time: hour(5), Node: "a"}, now: 7},
	} {
		// The note about the last success is wrong in every case, and must not count.
		s := Schedule{Directory: "/b", At: hour(3), Saved: Attempt{Time: hour(-50)}, Failed: c.failed}
		if c.want {
			s.Saved.Time = hour(c.now)
		}
		if got := s.Due(s.Days(archivesAt(c.archives...), hour(c.now)), "a", hour(c.now)); got != c.want {
			t.Errorf("%s: due is %v", name, got)
		}
	}
}

func TestDaysAreKeptAndNotRuns(t *testing.T) {
	for name, c := range map[string]struct {
		archives  []int
		shortfall uint64
		surplus   []int
	}{
		"one each day":                   {[]int{3, 27, 51, 75}, 0, []int{3}},
		"many on one day":                {[]int{27, 51, 75, 76, 77, 78, 98}, 0, []int{76, 77, 78}},
		"a day goes as a whole":          {[]int{3, 26, 27, 51, 75}, 0, []int{3, 26}},
		"after a long gap":               {[]int{-900, -800, 75}, 0, nil},
		"dated by a wrong clock":         {[]int{27, 51, 75, 200, 300, 400}, 0, nil},
		"a small disk":                   {[]int{51, 75}, 10, []int{51}},
		"a small disk, and one expiry":   {[]int{3, 27, 51, 75}, 10, []int{3}},
		"a small disk, and a manual run": {[]int{51, 75, 76}, 10, []int{75}},
		"a small disk, and growth":       {[]int{27, 51, 75}, 11, []int{27, 51}},
		"a small disk, and one backup":   {[]int{75}, 10, nil},
		"deleting would cost too much":   {[]int{27, 28, 51, 75}, 21, nil},
	} {
		s := Schedule{Directory: "/b", At: hour(3), Keep: 3}
		if got := s.Surplus(s.Days(archivesAt(c.archives...), hour(98)), c.shortfall); !slices.Equal(got, archivesAt(c.surplus...)) {
			t.Errorf("%s: the surplus is %v, want %v", name, got, c.surplus)
		}
	}
}

// The timer asks every ten minutes, through both changes of the clocks. 02:30 is missing on one day, and comes twice on another.
func TestOneBackupOnEachDayOfAYear(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	at, _ := time.Parse(Clock, "02:30")
	s := Schedule{Directory: "/b", At: at, Keep: 7}
	var archives []Archive
	made := 0
	for now := time.Date(2026, 1, 1, 2, 30, 0, 0, berlin); now.Year() == 2026; now = now.Add(10 * time.Minute) {
		if !s.Due(s.Days(archives, now), "a", now) {
			continue
		}
		made++
		archives = append(archives, Archive{Time: now.UTC()})
		archives = archives[len(s.Surplus(s.Days(archives, now), 0)):]
		if made != now.YearDay() || len(archives) != min(made, s.Keep) {
			t.Fatalf("at %v, %d backups were made, and %d are kept", now, made, len(archives))
		}
	}
}
