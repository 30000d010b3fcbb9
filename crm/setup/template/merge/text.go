// Package merge applies a template's changes to what its owner may have edited: to a file, and to the cluster's
// configuration. It is pure, and where both have changed the same thing, the owner's version stays.
package merge

import (
	"cmp"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// hunk replaces the lines from start up to end of the original.
type hunk struct {
	start, end int
	lines      []string
}

func (h hunk) overlaps(other hunk) bool { return h.start < other.end && other.start < h.end }

// Text applies the changes from original to wanted to current: a three-way merge. It never drops a line that the owner
// has written; the template's conflicting lines are returned in skipped. Unlike diff3, it accepts changes on adjacent
// lines, because each line of these files is an independent setting.
func Text(original, current, wanted string) (merged string, skipped []string) {
	before, now := lines(original), lines(current)
	ownerEdits := hunks(before, now)
	all := slices.Clone(ownerEdits)
	for _, h := range hunks(before, lines(wanted)) {
		conflicts := slices.ContainsFunc(ownerEdits, h.overlaps)
		alreadyAdded := occurrences(now, h.lines) > occurrences(before, h.lines)
		inserts := h.start == h.end
		switch {
		case alreadyAdded && (inserts || conflicts): // current has the change already
		case conflicts:
			skipped = append(skipped, trimmed(h.lines)...)
		default:
			all = append(all, h)
		}
	}
	slices.SortStableFunc(all, func(a, b hunk) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var result []string
	at := 0
	for _, h := range all {
		result = slices.Concat(result, before[at:h.start], h.lines)
		at = h.end
	}
	result = append(result, before[at:]...)
	if slices.Equal(trimmed(result), trimmed(now)) {
		return current, skipped
	}
	return strings.Join(result, "\n") + "\n", skipped
}

// hunks returns the diff, ignoring indentation. Lines replaced one for one get a hunk each, to keep conflicts small.
func hunks(from, to []string) (all []hunk) {
	for _, d := range lcs.DiffLines(trimmed(from), trimmed(to)) {
		replacement := to[d.ReplStart:d.ReplEnd]
		if len(replacement) != d.End-d.Start {
			all = append(all, hunk{d.Start, d.End, replacement})
			continue
		}
		for i := range replacement {
			all = append(all, hunk{d.Start + i, d.Start + i + 1, replacement[i : i+1]})
		}
	}
	return all
}

func occurrences(text, part []string) (count int) {
	text, part = trimmed(text), trimmed(part)
	for i := 0; i+len(part) <= len(text); i++ {
		if slices.Equal(text[i:i+len(part)], part) {
			count++
		}
	}
	return count
}

func lines(text string) (all []string) {
	for line := range strings.Lines(text) {
		all = append(all, strings.TrimRight(line, "\r\n"))
	}
	return all
}

func trimmed(lines []string) (all []string) {
	for _, line := range lines {
		all = append(all, strings.TrimSpace(line))
	}
	return all
}
