package release

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

// This file says which releases may run beside this one. The packages' scripts read the file OLDEST too.

//go:embed OLDEST
var oldestFile string

// Oldest is the oldest release that may run in one cluster with this one, and from which a daemon may be reloaded.
func Oldest() string { return strings.TrimSpace(oldestFile) }

// IsTooOld reports whether a version comes before [Oldest]. So does one without a number, as the releases before 1.0.0 have.
func IsTooOld(version string) bool { return slices.Compare(numbers(version), numbers(Oldest())) < 0 }

// CheckPeer returns the refusal for a node whose release is too old, or nil.
func CheckPeer(node, version string) error {
	if !IsTooOld(version) {
		return nil
	}
	if numbers(version) == nil {
		version = "before 1.0.0"
	}
	return fmt.Errorf("%s runs Systole %s, which is too old for this release: upgrade all nodes to %s first, "+
		"or stop all nodes and upgrade them together", node, version, Oldest())
}

// numbers returns 1, 5 and 0 for "1.5.0" or "1.5.0~rc1", and nil if the version has another form.
func numbers(version string) []int {
	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return nil
	}
	return []int{major, minor, patch}
}
