package structure

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retiredWords are metaphors that the code once used, each with the word of the trade that has replaced it.
var retiredWords = map[string]string{
	"anew": "again", "blot": "redact", "crier": "notifier", "deed": "action", "doubt": "unknown", "duty": "action",
	"fate": "outcome", "keeper": "reconciler", "knock": "probe", "mend": "repair", "news": "changes", "obstacle": "blocker",
	"partner": "peer", "patience": "timeout", "pulse": "heartbeat", "regime": "mode", "reprieve": "ride-out",
	"rival": "conflicting process", "seat": "placement", "seclude": "disconnect", "sight": "snapshot", "stake": "workload",
	"standing": "state", "station": "MAC address", "trouble": "fault", "wish": "request",
}

// retiredInNames are ordinary words in a sentence, but say nothing in a name.
var retiredInNames = map[string]string{"look": "poll", "said": "output", "tell": "notify", "told": "notified"}

// notYetRenamed are the names that still have a retired word. Remove each with its renaming, and add none.
var notYetRenamed = strings.Fields(`Blot Doubtful Duty DutyCatchUp DutyConfirm DutyNone DutyResign Keeper KindTold Knock
	LinkPatience Look LookBeneath Looked Obstacle Patience ReplicaDuty Rival Said Sight Standing Station Stations
	Tell TellProvider Told Trouble Wish Wishes`)

// ordinaryName matches the names in which "look" is the trade's own word.
var ordinaryName = regexp.MustCompile(`[lL]ook(Up|Path|sLike)`)

var (
	wordInName    = regexp.MustCompile(`[A-Z]?[a-z]+`)
	wordInComment = regexp.MustCompile(`\b[a-z]+\b`)
)

// replacement returns the word to use instead of a retired word or one of its forms, or "".
func replacement(retired map[string]string, word string) string {
	word = strings.Replace(strings.ToLower(word), "ies", "y", 1)
	for _, ending := range []string{"", "s", "es", "d", "ed", "ing", "ful"} {
		if stem, found := strings.CutSuffix(word, ending); found && retired[stem] != "" {
			return retired[stem]
		}
	}
	return ""
}

func TestRetiredWordsStayAway(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		for _, s := range all[pkg] {
			for _, name := range declaredNames(s.file) {
				for _, word := range wordInName.FindAllString(name.Name, -1) {
					better := replacement(retiredWords, word) + replacement(retiredInNames, word)
					if better != "" && !ordinaryName.MatchString(name.Name) && !slices.Contains(notYetRenamed, name.Name) {
						t.Errorf("%s: %s has the retired word %q: write %q, or another term of the trade", s.position(name), name.Name, word, better)
					}
				}
			}
			for _, comment := range s.file.Comments {
				for _, word := range wordInComment.FindAllString(comment.Text(), -1) {
					if better := replacement(retiredWords, word); better != "" {
						t.Errorf("%s: the comment has the retired word %q: write %q, or another term of the trade", s.position(comment), word, better)
					}
				}
			}
		}
	}
}

// declaredNames returns the names of a file's functions, types, fields, parameters, constants and variables.
func declaredNames(file *ast.File) (names []*ast.Ident) {
	for n := range ast.Preorder(file) {
		var variables []ast.Expr
		switch n := n.(type) {
		case *ast.FuncDecl:
			names = append(names, n.Name)
		case *ast.TypeSpec:
			names = append(names, n.Name)
		case *ast.ValueSpec:
			names = append(names, n.Names...)
		case *ast.Field:
			names = append(names, n.Names...)
		case *ast.AssignStmt:
			variables = n.Lhs
		case *ast.RangeStmt:
			variables = []ast.Expr{n.Key, n.Value}
		}
		for _, variable := range variables {
			if name, ok := variable.(*ast.Ident); ok {
				names = append(names, name)
			}
		}
	}
	return names
}
