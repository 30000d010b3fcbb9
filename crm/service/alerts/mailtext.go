package alerts

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/view/incident"
)

// This file composes the text of an alert mail. The subject must be enough by itself, because a pager may show no more.

// maxSubject keeps the subject readable in a list of mails.
const maxSubject = 150

// mailWidth is below the length at which quoted-printable breaks a line.
const mailWidth = 72

// composeMail returns the complete message for c, with headers. Names chosen by users cannot inject a header.
func composeMail(c Call, from, to *mail.Address) []byte {
	incidents, unresolved, others := groupEvents(c.events())
	more := ""
	if n := len(incidents) + len(others) - 1; n > 0 {
		more = fmt.Sprintf(" (and %d more)", n)
	}
	subject := []rune(OneLine("[" + c.Cluster + "] " + subjectLine(incidents, unresolved, others)))
	if len(subject) > maxSubject {
		subject = append(subject[:maxSubject], '…')
	}
	var b bytes.Buffer
	header := func(name, value string) { fmt.Fprintf(&b, "%s: %s\r\n", name, value) }
	header("From", from.String())
	header("To", to.String())
	header("Subject", mime.QEncoding.Encode("utf-8", string(subject)+more))
	header("Date", c.Time.Format(time.RFC1123Z))
	header("Message-ID", "<"+rand.Text()+"@systole>")
	header("Auto-Submitted", "auto-generated")
	header("MIME-Version", "1.0")
	header("Content-Type", "text/plain; charset=utf-8")
	header("Content-Transfer-Encoding", "quoted-printable")
	b.WriteString("\r\n")
	body := quotedprintable.NewWriter(&b) // writes to a buffer cannot fail
	layout := incident.Layout{Now: time.Now(), Width: mailWidth, Brief: true}
	writeIncidents(body, layout, incidents, unresolved)
	for _, e := range others {
		fmt.Fprintf(body, "%s  %s\n", e.Time.Format(mailTimeFormat), e.Text())
	}
	fmt.Fprint(body, "\n", layout.Wrap("", "Sent by the cluster "+c.Cluster+`. "crm health" shows what is wrong now, and "crm history events" shows what happened.`))
	body.Close()
	return b.Bytes()
}

const mailTimeFormat = time.DateTime + " MST"

// groupEvents splits a batch into the latest state of each incident (worst first), the other incidents that are still open,
// and the events that are not about problems.
func groupEvents(events []Event) (incidents, unresolved []incident.Incident, others []Event) {
	for _, e := range events {
		if e.Kind != Problem {
			others = append(others, e)
			continue
		}
		incidents = slices.DeleteFunc(incidents, func(earlier incident.Incident) bool {
			return slices.ContainsFunc(e.Incidents, func(later incident.Incident) bool { return later.Includes(earlier.Problem) })
		})
		incidents, unresolved = append(incidents, e.Incidents...), e.Unresolved
	}
	slices.SortFunc(incidents, func(a, b incident.Incident) int { return problem.Compare(a.Problem, b.Problem) })
	return incidents, unresolved, others
}

// subjectLine picks the subject: an open incident (a group of related problems), else a failure, else a resolved incident, else
// the first event. With a resolved incident it also names one that is still open, which may have had no mail of its own.
func subjectLine(incidents, unresolved []incident.Incident, others []Event) string {
	firstFailure := slices.IndexFunc(others, Event.Failed)
	switch {
	case len(incidents) == 0, firstFailure >= 0 && incidents[0].Over():
		return others[max(firstFailure, 0)].Text()
	case incidents[0].Over() && len(unresolved) > 0:
		return incidents[0].Headline() + ". Still open: " + unresolved[0].Summary
	}
	return incidents[0].Headline()
}

// writeIncidents writes each incident, then lists the unresolved ones. Those appear in full if an incident has ended,
// because the problems that remain after an outage get no mail of their own.
func writeIncidents(w io.Writer, layout incident.Layout, incidents, unresolved []incident.Incident) {
	for _, in := range incidents {
		if in.Over() {
			fmt.Fprintf(w, "%s  It began at %s.\n\n", layout.Wrap("", in.Headline()), in.Since.Local().Format(mailTimeFormat))
		} else {
			fmt.Fprintln(w, layout.Text(in))
		}
	}
	for _, in := range unresolved {
		fmt.Fprint(w, layout.Wrap("", "Also unresolved: "+in.Summary))
		if slices.ContainsFunc(incidents, incident.Incident.Over) {
			fmt.Fprintln(w, layout.Body(in))
		}
	}
}
