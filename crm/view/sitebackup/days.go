package sitebackup

import (
	"slices"
	"time"
)

// This file decides, from the archives in a schedule's directory, whether a backup is due and which archives are no longer needed.
// A day runs from one scheduled time to the next, in the time zone of now.

// retryAfter is how long a node waits after a failed backup.
const retryAfter = time.Hour

// Archive is a complete backup in a schedule's directory.
type Archive struct {
	Path string
	Time time.Time // when the backup began
	Size uint64    // in bytes
}

// Day has the archives of one day, the oldest first. It has at least one.
type Day []Archive

// Days groups archives by their day, the oldest first. An archive that a wrong clock has dated after now belongs to no day, so it
// neither delays a backup, nor displaces one, nor is deleted.
func (s Schedule) Days(archives []Archive, now time.Time) (days []Day) {
	var current time.Time
	for _, archive := range slices.SortedFunc(slices.Values(archives), func(a, b Archive) int { return a.Time.Compare(b.Time) }) {
		if archive.Time.After(now) {
			break
		}
		if start := s.startOfDay(archive.Time.In(now.Location())); !start.Equal(current) {
			days, current = append(days, nil), start
		}
		days[len(days)-1] = append(days[len(days)-1], archive)
	}
	return days
}

// startOfDay returns the last scheduled time that is not after t.
func (s Schedule) startOfDay(t time.Time) time.Time {
	on := func(day int) time.Time {
		return time.Date(t.Year(), t.Month(), day, s.At.Hour(), s.At.Minute(), 0, 0, t.Location())
	}
	if on(t.Day()).After(t) {
		return on(t.Day() - 1)
	}
	return on(t.Day())
}

// Newest returns the last archive of the last day, or the zero value if there is none.
func Newest(days []Day) Archive {
	if len(days) == 0 {
		return Archive{}
	}
	last := days[len(days)-1]
	return last[len(last)-1]
}

// Due reports whether a node should make a backup now: its directory has none of today, or none since the last failure.
func (s Schedule) Due(days []Day, node string, now time.Time) bool {
	hasJustFailed := s.Failed.Node == node && now.Sub(s.Failed.Time).Abs() < retryAfter
	if !s.Exists() || hasJustFailed {
		return false
	}
	newest := Newest(days).Time
	return newest.Before(s.startOfDay(now)) || newest.Before(s.Failed.Time)
}

// Surplus returns the archives that are no longer kept, after a new one has been made. Of each of the last days that have a backup,
// the first and the newest archive stay. The first stays so that a backup which is made by hand after a mistake does not replace the
// one from before it.
//
// shortfall is how many bytes the disk lacks for the next backup; see [makeRoom].
func (s Schedule) Surplus(days []Day, shortfall uint64) (surplus []Archive) {
	if s.Keep > 0 && len(days) > s.Keep {
		expired := len(days) - s.Keep
		surplus, days = slices.Concat(days[:expired]...), days[expired:]
	}
	for _, day := range days {
		if len(day) > 2 {
			surplus = append(surplus, day[1:len(day)-1]...)
		}
	}
	for _, archive := range surplus {
		shortfall -= min(shortfall, archive.Size)
	}
	if shortfall > 0 {
		surplus = append(surplus, makeRoom(days, shortfall)...)
	}
	return surplus
}

// maxEarlyDeletions is how many archives may go before their time after one backup: one for the new archive, and one for the site's growth.
const maxEarlyDeletions = 2

// makeRoom returns the archives whose deletion frees some bytes: first those whose day has a newer one, and then the oldest days.
// It returns none if that would take too many. The next backup then fails, and the owner decides.
func makeRoom(days []Day, bytes uint64) []Archive {
	var superseded, earlierDays []Archive
	for i, day := range days {
		if len(day) > 1 {
			superseded = append(superseded, day[0])
		}
		if i < len(days)-1 {
			earlierDays = append(earlierDays, day[len(day)-1])
		}
	}
	candidates := slices.Concat(superseded, earlierDays)
	var freed uint64
	for i, archive := range candidates[:min(len(candidates), maxEarlyDeletions)] {
		if freed += archive.Size; freed >= bytes {
			return candidates[:i+1]
		}
	}
	return nil
}
