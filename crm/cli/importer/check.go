package importer

import (
	"slices"
	"strings"

	"systole/agents/check"
)

// Check validates a health check (its kind, then its options), and returns it as a "check" statement of the director. Invalid
// options are dropped and reported one by one. If that does not help, it reports the whole check and returns false.
func (r *Report) Check(words Statement) (Statement, bool) {
	for {
		spec, err := check.Parse(words.String())
		if err == nil {
			line := Statement{{At: words[0].At, Text: "check"}, {At: words[0].At, Text: spec.String()}}
			for _, w := range words[1:] {
				line = append(line, Word{w.At, w.Text, true})
			}
			return line, true
		}
		i := slices.IndexFunc(words[1:], func(w Word) bool {
			_, left := check.Parse(words.without(w).String())
			return countErrors(left) < countErrors(err)
		})
		reason := strings.ReplaceAll(err.Error(), "\n", "; ")
		if i < 0 {
			r.Unsupported(words[0].At, "the %s check is left out: %s", words[0].Text, reason)
			return nil, false
		}
		r.Unsupported(words[i+1].At, "%s is left out: %s", words[i+1].Text, reason)
		words = words.without(words[i+1])
	}
}

func (s Statement) without(w Word) Statement {
	i := slices.Index(s, w)
	return slices.Delete(slices.Clone(s), i, i+1)
}

func countErrors(err error) int {
	if err == nil {
		return 0
	}
	return strings.Count(err.Error(), "\n") + 1
}
