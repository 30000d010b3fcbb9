package nscluster

import (
	"os"
	"regexp"
	"strings"
)

// PatchDayScript returns the manual's unattended patch day. It must be called in the directory of a suite beside this package.
func PatchDayScript() (string, error) {
	page, err := os.ReadFile("../../../docs/maintenance.md")
	_, section, _ := strings.Cut(string(page), "## Patch day")
	return regexp.MustCompile(`(?m)(^    .*\n)+`).FindString(section), err
}
