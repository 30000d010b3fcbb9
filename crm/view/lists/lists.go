// Package lists has two operations that package slices lacks. Neither changes its argument.
package lists

import (
	"cmp"
	"slices"
)

// Filter returns the elements for which keep is true; nil if there are none.
func Filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}

// SortedSet returns the elements in order and without duplicates; nil if there are none.
func SortedSet[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }

// Map returns the result of convert for each element.
func Map[T, U any](all []T, convert func(T) U) (converted []U) {
	for _, element := range all {
		converted = append(converted, convert(element))
	}
	return converted
}
