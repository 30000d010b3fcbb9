package report

import (
	"context"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/redact"
)

// redactor removes secrets from the CIBs and texts of a report.
type redactor struct {
	marks  redact.Marks // which parameters are private
	values []string     // the values that are secret now, or were earlier
	texts  *strings.Replacer
}

// maxHistoryBytes bounds the earlier configurations that are searched for secrets: the newest are taken.
const maxHistoryBytes = 64 << 20

// newRedactor collects the secrets of the current CIB and of earlier configurations, because an old password may still be
// in a log or in another parameter. changes has the newest first.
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

// document returns a CIB as XML without secrets. It also redacts the document's own, as it may be older than the history.
func (h redactor) document(root *cib.Element) []byte {
	secrets := redact.Find(root, redact.Recorded(root, h.marks))
	return []byte(redact.Blotter(append(secrets.Values(), h.values...)...).Replace(secrets.Mask(root).String()) + "\n")
}
