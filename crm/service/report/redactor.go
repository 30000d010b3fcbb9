package report

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
)

// redactor removes secrets, arguments and descriptions from the CIBs and texts of a report.
type redactor struct {
	marks      redact.Marks      // which parameters are private
	values     []string          // the values that are secret now, or were earlier
	secrets    *strings.Replacer // replaces each of values by a placeholder
	free       []string          // the arguments and descriptions, also earlier ones
	redactFree func(string) string
}

// maxHistoryBytes bounds the earlier configurations that are searched for secrets: the newest are taken.
const maxHistoryBytes = 64 << 20

// newRedactor collects the secrets of the current CIB and of earlier configurations, because an old password may still be
// in a log or in another parameter. changes has the newest first.
func (l Local) newRedactor(ctx context.Context, root *cib.Element, changes []api.Change) redactor {
	r := redactor{marks: status.RecordedMarks(root, l.Private.In(ctx))}
	r.values = redact.Find(root, r.marks).Values()
	var free freeText
	shown := free.mask(root)
	for bytesLeft := maxHistoryBytes; bytesLeft > 0 && len(changes) > 0; changes = changes[1:] {
		earlier, err := l.Backend.HistoryShow(ctx, changes[0].Version)
		if err != nil {
			continue // it has just dropped out of the history
		}
		bytesLeft -= len(earlier.XML)
		if configuration, err := cib.Parse([]byte(earlier.XML)); err == nil {
			r.values = append(r.values, redact.Find(configuration, r.marks).Values()...)
			free.mask(configuration)
		}
	}
	r.values, r.free = distinct(r.values), distinct(free.masked)
	r.secrets, r.redactFree = redact.Blotter(r.values...), wordBlotter(r.free, shown)
	return r
}

func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

func (r redactor) text(s string) string { return r.redactFree(r.secrets.Replace(s)) }

// jsonString matches a string of JSON, with the colon that follows a key.
var jsonString = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"(?:\\.|[^"\\])*":?`) })

// json returns a value as JSON. An argument may be any word or number, so it is removed only from strings that are no keys.
func (r redactor) json(v any) []byte {
	return []byte(jsonString().ReplaceAllStringFunc(r.secrets.Replace(asJSON(v)), func(quoted string) string {
		if strings.HasSuffix(quoted, ":") {
			return quoted
		}
		return `"` + r.redactFree(quoted[1:len(quoted)-1]) + `"`
	}))
}

// document returns a CIB as XML without secrets. It also searches that CIB for secrets, because it may be older than the history.
func (r redactor) document(root *cib.Element) []byte {
	secrets := redact.Find(root, status.RecordedMarks(root, r.marks))
	values := append(secrets.Values(), r.values...)
	var free freeText
	free.mask(root) // also collects the arguments of commands that are masked whole, as secrets
	shown := free.mask(secrets.Mask(root))
	shown = withAgentOutput(shown, wordBlotter(slices.Concat(r.free, free.masked), shown))
	return []byte(redact.Blotter(values...).Replace(shown.String()) + "\n")
}

// agentOutput is the attribute in which the operation history has an agent's message.
const agentOutput = "exit-reason"

// withAgentOutput returns an element in which all messages of agents have gone through redactText.
func withAgentOutput(e *cib.Element, redactText func(string) string) *cib.Element {
	if output := e.Get(agentOutput); redactText(output) != output {
		e = e.With(agentOutput, redactText(output))
	}
	for i, child := range e.Children() {
		if changed := withAgentOutput(child, redactText); changed != child {
			e = e.ReplaceChild(i, changed)
		}
	}
	return e
}

var (
	plainWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[[:alnum:]]+`) })
	// shortWord matches the arguments that are also parts of many other words, as "all" is of "called".
	shortWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[[:alnum:]]{3,5}$`) })
)

// wordBlotter returns a function that removes words from a text. It spares those that the masked CIB shows anyway, such as
// the names of nodes and resources, and the names of operations: scripts often get them, and a log is of no use without them.
func wordBlotter(words []string, shown *cib.Element) func(string) string {
	public := map[string]bool{"start": true, "stop": true, "monitor": true, "promote": true, "demote": true}
	for e := range cib.All(shown) {
		for _, attribute := range e.Attrs() {
			if attribute.Name != agentOutput {
				public[attribute.Value] = true
			}
		}
	}
	short := map[string]bool{}
	var long []string
	for _, word := range words {
		switch {
		case public[word]:
		case shortWord().MatchString(word):
			short[word] = true
		default:
			long = append(long, word)
		}
	}
	blotter := redact.Blotter(long...)
	return func(text string) string {
		if text = blotter.Replace(text); len(short) == 0 {
			return text
		}
		return plainWord().ReplaceAllStringFunc(text, func(word string) string {
			if short[word] {
				return redact.Blotted
			}
			return word
		})
	}
}
