package template

import "slices"

// This file has what the templates do with lists of names.

// Without returns those of all that are not in some.
func Without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// Union returns the names in some lists, sorted, and each once.
func Union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// Single is the only candidate that fits, or "".
func Single(candidates []string, fits func(string) bool) string {
	fitting := slices.DeleteFunc(slices.Clone(candidates), func(s string) bool { return !fits(s) })
	if len(fitting) != 1 {
		return ""
	}
	return fitting[0]
}

// First is the first candidate that a machine has, or "".
func First[V any](candidates []string, has map[string]V) string {
	for _, c := range candidates {
		if _, ok := has[c]; ok {
			return c
		}
	}
	return ""
}
