// Package preview shows what a change of the configuration would make the
// cluster do, by asking the scheduler; it is what --dry-run prints.
package preview

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/scheduler"
)

// Write prints the actions that the scheduler plans for the CIB after, but not for the CIB before.
func Write(w io.Writer, before, after *cib.Element, now time.Time) error {
	old := map[string]bool{}
	for _, line := range changes(before, now) {
		old[line] = true
	}
	fresh := slices.DeleteFunc(changes(after, now), func(line string) bool { return old[line] })
	text := "This change would cause no new cluster actions."
	if len(fresh) > 0 {
		text = "The cluster would:\n  * " + strings.Join(fresh, "\n  * ")
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// changes runs the scheduler, and returns one line for each planned action.
func changes(root *cib.Element, now time.Time) []string {
	var lines []string
	for _, c := range scheduler.Schedule(root, now, scheduler.Options{}).Plan.Changes {
		line := fmt.Sprintf("%-10s %s", c.Verb, c.Subject)
		if c.Detail != "" {
			line += " ( " + c.Detail + " )"
		}
		if c.Reason != "" && !c.Unplaced { // an unplaced resource always has the same reason, even if the user stopped it
			line += " due to " + c.Reason
		}
		if c.Blocked {
			line += " (blocked)"
		}
		lines = append(lines, line)
	}
	return lines
}
