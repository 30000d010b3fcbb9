package plaintext

import (
	"slices"
	"strings"
)

// Nearest returns the known word that a misspelled word most likely means, or "" if none is close. It tries the same word in
// another case, then the only known word that begins with it, then the word with the smallest edit distance. That distance may be
// a third of the word's length, but at least 2; for up to three letters it may be 1. Ties go to the first in sorted order.
func Nearest(word string, known []string) string {
	if i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, word) }); i >= 0 && !slices.Contains(known, word) {
		return known[i]
	}
	if only := onlyWithPrefix(word, known); only != "" {
		return only
	}
	limit := max(2, len(word)/3)
	if len(word) <= 3 {
		limit = 1 // with 2, a short word would be close to almost any other
	}
	best, bestDistance := "", limit+1
	for _, k := range slices.Sorted(slices.Values(known)) {
		d := distance(word, k, limit+1)
		if d <= limit && len(word) > 3 && strings.HasPrefix(k, word) {
			d -= limit // an abbreviation is more likely than a typo
		}
		if d < bestDistance {
			best, bestDistance = k, d
		}
	}
	return best
}

// onlyWithPrefix returns the one known word that begins with a word of at least two letters.
func onlyWithPrefix(word string, known []string) string {
	only := ""
	for _, k := range known {
		if len(word) < 2 || !strings.HasPrefix(k, word) || k == only {
			continue
		}
		if only != "" {
			return ""
		}
		only = k
	}
	return only
}

// distance returns the Levenshtein distance, or limit when it is not below that.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next := min(row[j+1]+1, row[j]+1, diagonal+cost)
			diagonal, row[j+1] = row[j+1], next
		}
	}
	return min(row[len(b)], limit)
}
