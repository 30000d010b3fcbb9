package importer

import (
	"fmt"
	"net/mail"
	"slices"
	"strconv"
	"strings"

	"systole/crm/service/alerts"
)

// Mails holds the email settings of one source, which [Config.DefineMails] turns into an alert.
type Mails struct {
	To           []Word // each is one address or several
	From, Server Word
	Timeout      Word // in whole seconds
	// Wanted has the source's on/off settings, such as smtp_alert, as "yes" or "no". Email is on unless all of them are "no".
	Wanted []Word
	// Servers is true if email about individual real servers is on, whatever Wanted says.
	Servers bool
}

// recipient is one address of the alert.
type recipient struct {
	Word
	attributes Statement // the server and the sender
	wanted     bool      // false: the recipient is written with enabled=false
}

// DefineMails merges the email settings of all sources into one alert. An address that appears several times gets each
// email once, with the server and the sender of its first source.
func (c *Config) DefineMails(r *Report, all []Mails) {
	var recipients []recipient
	known := map[string]int{} // the index in recipients, by address
	defaultSeconds := int(alerts.DefaultTimeout.Seconds())
	timeout := defaultSeconds
	for _, m := range all {
		listed := m.recipients(r)
		if len(listed) == 0 {
			continue
		}
		r.Changed(listed[0].At, "these recipients will still get email about real servers, and will now also get email about the cluster's nodes and resources")
		for _, a := range listed {
			i, duplicate := known[a.Text]
			if !duplicate {
				i, known[a.Text] = len(recipients), len(recipients)
				recipients = append(recipients, a)
			}
			recipients[i].wanted = recipients[i].wanted || a.wanted
			a.report(r, recipients[i])
		}
		if n, err := strconv.Atoi(m.Timeout.Text); err == nil {
			r.Changed(m.Timeout.At, "this timeout now limits the total time for all delivery attempts: the cluster keeps trying to deliver an email for up to %ds", max(defaultSeconds, n))
			timeout = max(timeout, n)
		}
	}
	if len(recipients) == 0 {
		return
	}
	words := []string{"mail"}
	if len(recipients[0].attributes) > 0 {
		words = append(words, Break, "attributes", recipients[0].attributes.String())
	}
	if timeout > defaultSeconds {
		words = append(words, Break, "meta", fmt.Sprintf("timeout=%ds", timeout))
	}
	for _, a := range recipients {
		words = append(words, Break, "to", Quote(a.Text))
		if attributes := a.attributes.String(); attributes != "" && attributes != recipients[0].attributes.String() {
			words = append(words, "attributes", attributes)
		}
		if !a.wanted {
			words = append(words, "meta", "enabled=false")
		}
	}
	c.Define(Object{Kind: "alert", ID: "mails", Words: words})
}

// report marks a recipient's source lines, and notes the settings that differ from the address's first occurrence.
func (a recipient) report(r *Report, first recipient) {
	r.Taken(a.At)
	for _, o := range a.attributes {
		if slices.ContainsFunc(first.attributes, func(f Word) bool { return f.Text == o.Text }) {
			r.Taken(o.At)
		} else {
			r.Changed(o.At, "this setting is ignored for %s, because that recipient is also listed at %s, and the email settings there take precedence", a.Text, first.At)
		}
	}
}

// recipients returns the valid addresses, each with the source's settings.
func (m Mails) recipients(r *Report) (out []recipient) {
	for _, w := range m.To {
		for _, address := range r.mailAddresses(w) {
			out = append(out, recipient{Word: Word{At: w.At, Text: address}})
		}
	}
	if len(out) > 0 {
		attributes, wanted := m.attributes(r), m.wanted(r)
		for i := range out {
			out[i].attributes, out[i].wanted = attributes, wanted
		}
	}
	return out
}

// wanted reports whether email is on, and marks the lines of the switches.
func (m Mails) wanted(r *Report) bool {
	on := m.Servers || len(m.Wanted) == 0 || slices.ContainsFunc(m.Wanted, func(w Word) bool { return w.Text == "yes" })
	for _, w := range m.Wanted {
		switch {
		case !on:
			r.Changed(w.At, "this line turns email off, so the recipients are imported with enabled=false, unless another setting turns email on for them")
		case w.Text == "yes":
			r.Taken(w.At)
		default:
			r.Changed(w.At, "this line no longer turns email off: Systole uses a single email alert for all resources, and another line turns email on")
		}
	}
	return on
}

// attributes returns the server and the sender as attributes of the alert, and reports invalid ones.
func (m Mails) attributes(r *Report) (out Statement) {
	for _, o := range []struct {
		name string
		Word
	}{{"server", m.Server}, {"from", m.From}} {
		if o.Text == "" {
			continue
		}
		if err := checkAlert("root@localhost", o.name, o.Text); err != nil {
			r.Unsupported(o.At, "this email setting is left out: %v", err)
			continue
		}
		out = append(out, Word{At: o.At, Text: Set(o.name, o.Text)})
		if o.name == "server" {
			r.Changed(o.At, "email is sent to this server without TLS (tls=no), as before")
			out = append(out, Word{At: o.At, Text: "tls=no"})
		}
	}
	return out
}

// mailAddresses splits a word at blanks and commas into valid addresses. A bare user name gets "@localhost".
func (r *Report) mailAddresses(w Word) (out []string) {
	all := []string{w.Text}
	if _, err := mail.ParseAddress(w.Text); err != nil {
		all = strings.FieldsFunc(w.Text, func(c rune) bool { return strings.ContainsRune(" \t,", c) })
	}
	for _, a := range all {
		if !strings.Contains(a, "@") {
			a += "@localhost"
			r.Changed(w.At, "this email address has no domain, so %s is used", a)
		}
		if err := checkAlert(a, "from", "root@localhost"); err != nil {
			r.Unsupported(w.At, "this recipient is left out: %v", err)
			continue
		}
		out = append(out, a)
	}
	return out
}

// checkAlert validates a mail alert with this recipient and attribute. It always sets a sender, because the default one
// depends on this machine's name.
func checkAlert(to, name, value string) error {
	params := map[string]string{"from": "root@localhost"}
	params[name] = value
	return alerts.Target{Path: "mail", Recipient: to, Params: params}.Check()
}
