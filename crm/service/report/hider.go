package report

import (
	"context"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/redact"
)

// redactor takes the secrets out of documents and texts.
type redactor struct {
	marks  redact.Marks
	values []string // that are secret, or were
	texts  *strings.Replacer
}

// maxHistoryBytes bounds the earlier configurations that are searched for secrets: the newest are taken.
const maxHistoryBytes = 64 << 20

// newRedactor knows the secrets of the present CIB and of the configurations before it, because an old password may still be in a
// log or in another parameter. changes has the newest first.
func (l Local) newRedactor(ctx context.Context, root *cib.Element, changes []api.Change) redactor {
	h := redactor{marks: redact.Recorded(root, l.Private.In(ctx))}
	h.values = redact.Find(root, h.marks).Values()
	for room := maxHistoryBytes; room > 0 && len(changes) > 0; changes = changes[1:] {
		then, err := l.Backend.HistoryShow(ctx, changes[0].Version)
		if err != nil {
			continue // it has just dropped out of the history
		}
		room -= len(then.XML)
		if configuration, err := cib.Parse([]byte(then.XML)); err == nil {
			h.values = append(h.values, redact.Find(configuration, h.marks).Values()...)
		}
	}
	slices.Sort(h.values)
	h.values = slices.Compact(h.values)
	h.texts = redact.Blotter(h.values...)
	return h
}

func (h redactor) text(s string) string { return h.texts.Replace(s) }

// document is a CIB without secrets. A scheduler input may be older than the history, so its own secrets are looked for too.
func (h redactor) document(root *cib.Element) []byte {
	secrets := redact.Find(root, redact.Recorded(root, h.marks))
	return []byte(redact.Blotter(append(secrets.Values(), h.values...)...).Replace(secrets.Mask(root).String()) + "\n")
}
