// Package report collects diagnostic data for a period of time from all reachable nodes into one archive that can be shared.
//
// Each node packs its own data ([Local]), and relays the archives of other nodes ([Server]). [Write] merges them, and adds a
// table of contents that also lists what is missing. Only one file is in memory at a time. Keys and certificates are never
// read, and secret values (crm/config/redact), the arguments of commands and descriptions are removed from all files.
package report

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/service/apiserver"
)

// Span is the period that a report covers.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

const (
	// maxInputs and maxInputBytes bound the scheduler inputs of one node: the newest are taken.
	maxInputs     = 50
	maxInputBytes = 32 << 20
	// maxLog bounds the log of one node, in bytes; the end is taken.
	maxLog = 16 << 20
)

// Local collects this node's part of a report.
type Local struct {
	Node    string
	Version string
	// Backend answers for this node.
	Backend apiserver.Backend
	Private redact.Source // reports which parameters agents mark as private; may be nil
	// Log returns the daemon's log for a period, up to the given number of bytes.
	Log func(context.Context, Span, int) ([]byte, error)
}

// Pack writes this node's data as a tar archive. It lists what it cannot collect in missingFile, and goes on with the rest.
func (l Local) Pack(ctx context.Context, s Span, w io.Writer) error {
	p := packer{out: tar.NewWriter(w), at: time.Now()}
	current, err := l.Backend.CIB(ctx, true)
	var root *cib.Element
	if err == nil {
		root, err = cib.Parse([]byte(current.XML))
	}
	if err != nil { // without the CIB, the secrets cannot be identified, so nothing else may be included
		p.add("everything", nil, fmt.Errorf("the CIB cannot be read: %w", err))
		return p.close()
	}
	changes, historyErr := l.Backend.History(ctx)
	hide := l.newRedactor(ctx, root, changes)
	p.hide = hide.text
	p.add("cib.xml", hide.document(root), nil)
	events, err := l.Backend.Events(ctx, api.EventQuery{Since: s.From, Until: s.To})
	p.add("events.txt", []byte(hide.text(eventLines(events))), err)
	p.add("events.json", hide.json(events), nil)
	status, err := l.Backend.Status(ctx)
	p.add("status.json", hide.json(status), err)
	timing, err := l.Backend.Timing(ctx)
	p.add("timing.json", []byte(asJSON(timing)), err)
	p.add("changes.json", hide.json(changes), historyErr)
	p.add("version.txt", fmt.Appendf(nil, "systole %s\n%s %s/%s\n", l.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH), nil)
	log, err := l.Log(ctx, s, maxLog)
	p.add("systoled.log", []byte(hide.text(string(log))), err)
	l.inputs(ctx, s, hide, &p)
	return p.close()
}

// inputs adds the scheduler inputs of the period, and the last one before it, which was in effect when the period began.
func (l Local) inputs(ctx context.Context, s Span, hide redactor, p *packer) {
	files, err := l.Backend.Inputs(ctx)
	if err != nil {
		p.add("inputs", nil, err)
		return
	}
	slices.SortFunc(files, func(a, b api.InputFile) int { return b.Time.Compare(a.Time) })
	files = slices.DeleteFunc(files, func(f api.InputFile) bool { return f.Time.After(s.To) })
	bytesLeft := maxInputBytes
	for i, f := range files {
		if i == maxInputs || bytesLeft < 0 {
			p.add("inputs", nil, errors.New("there are too many scheduler inputs, so the report includes only the most recent ones; specify a shorter period"))
			return
		}
		doc, err := l.Backend.Input(ctx, f.Name)
		var root *cib.Element
		if err == nil {
			root, err = cib.Parse(doc)
		}
		name := "inputs/" + strings.TrimSuffix(f.Name, ".gz") + ".xml"
		if err != nil {
			p.add(name, nil, err)
			continue
		}
		clean := hide.document(root)
		bytesLeft -= len(clean)
		p.add(name, clean, nil)
		if f.Time.Before(s.From) {
			return
		}
	}
}

// eventLines formats the events as text, one per line. Warnings are marked with "!".
func eventLines(events []api.HistoryEvent) string {
	var b strings.Builder
	for _, e := range events {
		mark := " "
		if e.Warning {
			mark = "!"
		}
		fmt.Fprintf(&b, "%s %s %s\n", e.Time.UTC().Format("2006-01-02 15:04:05.000Z"), mark, e.Text)
	}
	return b.String()
}

func asJSON(v any) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", " ")
	_ = enc.Encode(v) // plain data, into memory
	return b.String()
}
