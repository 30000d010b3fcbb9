package verify

import (
	"slices"

	"systole/crm/config/cib"
	"systole/resources/plaintext"
)

// namesInFold is how many objects with the same warning are named.
const namesInFold = 3

// Fold formats the warnings among found, the worst first, and merges a warning that many objects share into one line.
// Beyond limit lines, minor warnings are only counted in omitted; serious ones are always returned.
func Fold(found []Finding, limit int) (lines []string, omitted int) {
	var serious, ordinary, advice []Finding
	objects := map[string][]string{}
	for _, f := range found {
		switch {
		case f.Severity != cib.Warning:
			continue
		case f.serious():
			serious = append(serious, f)
		case f.Agent:
			advice = append(advice, f)
		default:
			ordinary = append(ordinary, f)
		}
		objects[f.Msg] = append(objects[f.Msg], f.Object)
	}
	folded := map[string]bool{}
	for _, f := range slices.Concat(serious, ordinary, advice) {
		switch sharing := objects[f.Msg]; {
		case folded[f.Msg]:
		case len(lines) >= limit && !f.serious():
			omitted++
		case f.Object == "":
			lines = append(lines, f.Msg)
		case len(sharing) > namesInFold:
			folded[f.Msg] = true
			lines = append(lines, plaintext.Some(sharing, namesInFold)+": "+f.Msg)
		default:
			lines = append(lines, f.Object+": "+f.Msg)
		}
	}
	return lines, omitted
}

func (f Finding) serious() bool { return f.Rank > Ordinary || f.Foreign || f.Fails || f.Refused }
