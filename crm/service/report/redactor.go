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
	marks  redact.Marks      // which parameters are private
	values []string          // the values that are secret now, or were earlier
	texts  *strings.Replacer // replaces each of values by a placeholder
}

// maxHistoryBytes bounds the earlier configurations that are searched for secrets: the newest are taken.
const maxHistoryBytes = 64 << 20

// newRedactor collects the secrets of the current CIB and of earlier configurations, because an old password may still be
// in a log or in another parameter. changes has the newest first.
func (l Local) newRedactor(ctx context.Context, root *cib.Element, changes []api.Change) redactor {
	r := redactor{marks: redact.Recorded(root, l.Private.In(ctx))}
	r.values = redact.Find(root, r.marks).Values()
	for bytesLeft := maxHistoryBytes; bytesLeft > 0 && len(changes) > 0; changes = changes[1:] {
		earlier, err := l.Backend.HistoryShow(ctx, changes[0].Version)
		if err != nil {
			continue // it has just dropped out of the history
		}
		bytesLeft -= len(earlier.XML)
		if configuration, err := cib.Parse([]byte(earlier.XML)); err == nil {
			r.values = append(r.values, redact.Find(configuration, r.marks).Values()...)
		}
	}
	slices.Sort(r.values)
	r.values = slices.Compact(r.values)
	r.texts = redact.Blotter(r.values...)
	return r
}

func (r redactor) text(s string) string { return r.texts.Replace(s) }

// document returns a CIB as XML without secrets. It also searches that CIB for secrets, because it may be older than the history.
func (r redactor) document(root *cib.Element) []byte {
	secrets := redact.Find(root, redact.Recorded(root, r.marks))
	values := append(secrets.Values(), r.values...)
	return []byte(redact.Blotter(values...).Replace(secrets.Mask(root).String()) + "\n")
}
