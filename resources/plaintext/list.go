package plaintext

import (
	"fmt"
	"strings"
)

// Some lists the first names for a message, and says how many more there are.
func Some(names []string, shown int) string {
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// And joins names for a message: "a, b and c".
func And(names []string) string { return join(names, " and ") }

// Or joins names for a message: "a, b or c".
func Or(names []string) string { return join(names, " or ") }

func join(names []string, beforeLast string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + beforeLast + names[last]
}
