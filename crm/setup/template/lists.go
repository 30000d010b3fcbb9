package template

import "slices"

// Without returns the names in all that are not in some.
func Without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// Union returns the names in some lists, sorted, and each once.
func Union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// Single returns the candidate that fits, or "" unless there is exactly one.
func Single(candidates []string, fits func(string) bool) string {
	fitting := slices.DeleteFunc(slices.Clone(candidates), func(s string) bool { return !fits(s) })
	if len(fitting) != 1 {
		return ""
	}
	return fitting[0]
}

// First returns the first candidate that is a key of has, or "".
func First[V any](candidates []string, has map[string]V) string {
	for _, c := range candidates {
		if _, ok := has[c]; ok {
			return c
		}
	}
	return ""
}
