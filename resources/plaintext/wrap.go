package plaintext

import (
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// Wrap joins words with spaces into lines of at most width columns. The first line begins with lead, and the others with indent.
// A word that is too wide gets a line of its own. There is always one line at least.
func Wrap(words []string, width int, lead, indent string) (lines []string) {
	line := lead
	for i, word := range words {
		switch {
		case i == 0:
			line += word
		case word != "" && displaywidth.String(line+" "+word) > width:
			lines, line = append(lines, strings.TrimRight(line, " ")), indent+word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}
