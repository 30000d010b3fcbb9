package lvs

import (
	"cmp"
	"strings"

	"systole/agents/support/check"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file turns the variable check into the line that the director gets.

// defaultTiming applies unless the check has its own interval or timeout.
const defaultTiming = "interval=1s timeout=1s"

var checkKind = form.Text("a health check", func(text string) (template.Check, error) {
	_, err := template.ParseCheck(withScheme(text))
	if err == nil {
		_, err = parseWithTiming(text)
	}
	return template.Check(text), err
})

// withScheme expands a bare path such as /health to a plain HTTP check, even on port 443, as all releases' directors do.
func withScheme(text string) string {
	if strings.HasPrefix(text, "/") {
		return "http path=" + text
	}
	return text
}

func parseWithTiming(text string) (check.Spec, error) {
	defaults, _ := check.ParseDefaults(defaultTiming) // it is valid
	return defaults.Parse(withScheme(text))
}

// Checked returns the real servers' check in the director's syntax, with its timing.
func (v *Values) Checked() template.Check {
	spec, _ := parseWithTiming(string(v.Check)) // its variable has accepted it
	text := spec.String()
	if spec.Kind == check.HTTP && spec.Path == "/" { // spell out the default path, so that it is easy to edit
		text = "http path=/" + strings.TrimPrefix(text, "http")
	}
	return template.Check(text)
}

func (v *Values) Protocols() []string {
	if kind := v.Checked().Spec().Kind; kind == check.DNS || kind == check.UDP || v.Port == template.DNSPort {
		return []string{"tcp", "udp"}
	}
	return []string{"tcp"}
}

func (v *Values) Warnings(template.Cluster) []string {
	spec := v.Checked().Spec()
	breaksHandshake := spec.Kind == check.Alive || spec.Kind == check.TCP && !spec.Expect.Empty()
	if breaksHandshake && cmp.Or(spec.Port, v.Port) == check.MySQL.WellKnownPort() {
		return []string{"MariaDB and MySQL block a director after 100 checks of this kind; specify check=mysql"}
	}
	return nil
}
