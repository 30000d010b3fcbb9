package status

import (
	"cmp"
	"strings"

	"systole/crm/config/effective"
)

// BaseName returns a resource name without an instance number: "web" for "web:3".
func BaseName(id string) string {
	i := strings.LastIndexByte(id, ':')
	if i < 1 || i == len(id)-1 || strings.Trim(id[i+1:], digits) != "" {
		return id
	}
	return id[:i]
}

// CompareNames orders node names as Pacemaker does: runs of digits by their number, the rest byte by byte without case.
func CompareNames(a, b string) int {
	a, b = strings.ToLower(a), strings.ToLower(b)
	for a != "" && b != "" {
		x, afterX := cutNumber(a)
		y, afterY := cutNumber(b)
		if afterX == a || afterY == b { // not two numbers: one letter each
			x, afterX, y, afterY = a[:1], a[1:], b[:1], b[1:]
		}
		if c := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); c != 0 {
			return c
		}
		a, b = afterX, afterY
	}
	return cmp.Compare(len(a), len(b))
}

// cutNumber splits s into its leading digits, without leading zeros, and the rest.
func cutNumber(s string) (number, rest string) {
	rest = strings.TrimLeft(s, digits)
	return strings.TrimLeft(s[:len(s)-len(rest)], "0"), rest
}

const digits = "0123456789"

// MergeSort is a stable merge sort with a fixed sequence of comparisons. Pacemaker's orders of operations (a pending one
// has no call id) and of instances are not transitive, so the result depends on which pairs are compared. MergeSort
// compares the pairs that give Pacemaker's results.
func MergeSort[T any](list []T, compare func(a, b T) int) {
	if len(list) < 2 {
		return
	}
	half := len(list) / 2
	MergeSort(list[:half], compare)
	MergeSort(list[half:], compare)
	left := append([]T(nil), list[:half]...)
	right := list[half:]
	for at := 0; len(left) > 0; at++ {
		if len(right) > 0 && compare(left[0], right[0]) > 0 {
			list[at], right = right[0], right[1:]
		} else {
			list[at], left = left[0], left[1:]
		}
	}
}

// amounts parses utilization values as integers.
func amounts(values map[string]string) map[string]int {
	out := make(map[string]int, len(values))
	for name, value := range values {
		out[name] = effective.Number(value)
	}
	return out
}

// FalseFirst compares two booleans for sorting, with false before true.
func FalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
