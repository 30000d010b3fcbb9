package client

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"systole/resources/visit"
)

// This file compares what a port answers after a move with what it answered before.

// Again returns the question with which to repeat this test after a move.
func (a Answer) Again() Question {
	return Question{Port: a.Port, HTTP: a.Status != 0 || a.Certificate != nil}
}

// String describes the answer, as in "port 443 with TLS, HTTP 200".
func (a Answer) String() string {
	text := fmt.Sprint("port ", a.Port)
	if a.Certificate != nil {
		text += " with TLS"
	}
	if a.Status != 0 {
		text += fmt.Sprint(", HTTP ", a.Status)
	}
	return text
}

// Regression describes how a is worse than before, the answer that node gave, as in "no longer offers TLS". It may return "".
func (a Answer) Regression(before Answer, node string) string {
	repaired := before.Status >= http.StatusInternalServerError || before.Status >= http.StatusBadRequest && a.Status < http.StatusBadRequest
	switch {
	case before.Refusal != "":
		return ""
	case a.Refusal != "":
		return "cannot be reached (" + a.Refusal + ")"
	case a.IsKnock:
		return ""
	case before.Certificate != nil && a.Certificate == nil:
		return "no longer offers TLS"
	case before.Status != 0 && a.Status == 0:
		return "does not answer HTTP requests"
	case before.Status != 0 && a.Status != before.Status && !repaired:
		return fmt.Sprintf("answers with HTTP status %d instead of %d", a.Status, before.Status)
	case before.Certificate != nil:
		return certificateRegression(a.Certificate, before.Certificate, node)
	}
	return ""
}

// certificateRegression is like [Answer.Regression] for certificates. Nodes may have different ones, if clients accept each.
func certificateRegression(c, before *visit.Certificate, node string) string {
	// Ignore the names of the old node itself, which the new node's certificate need not have.
	names := slices.DeleteFunc(slices.Clone(before.Names), func(name string) bool { return name == "localhost" || strings.HasPrefix(name+".", node+".") })
	lost := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return hasName(c, name) })
	switch {
	case before.Expired:
		return ""
	case c.Expired:
		return "has an expired certificate"
	case len(lost) > 0:
		return "has a certificate that is not for " + lost[0]
	case before.Trusted && !c.Trusted:
		return "has a certificate that is not trusted"
	case c.SelfSigned && c.Key != before.Key && len(names) > 0:
		return "has another certificate, which is self-signed"
	}
	return ""
}

// hasName is like [visit.Certificate.Covers], but name may be a wildcard itself.
func hasName(c *visit.Certificate, name string) bool {
	_, domain, _ := strings.Cut(name, ".")
	return slices.Contains(c.Names, name) || slices.Contains(c.Names, "*."+domain)
}
