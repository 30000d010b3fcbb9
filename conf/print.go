package conf

//go:generate go run ./internal/gen

import (
	"fmt"
	"strings"

	"systole/conf/release"
	"systole/resources/plaintext"
)

// Sample returns the commented sample file: every key with its default, commented out.
func Sample() string {
	var b strings.Builder
	b.WriteString("# Configuration of systoled. Every setting is optional; the commented-out values\n# are the defaults. Cluster-wide settings are stored in the CIB (crm configure).\n")
	for _, o := range options {
		b.WriteString("\n")
		for _, line := range plaintext.Wrap(strings.Fields(o.Help), 78, "", "") {
			fmt.Fprintf(&b, "# %s\n", line)
		}
		b.WriteString(strings.TrimRight(fmt.Sprintf("#%s = %s", o.Key, o.Default), " ") + "\n")
	}
	return b.String()
}

// Manual returns the manual page systole.conf(5), in man(7) markup.
func Manual() string {
	var b strings.Builder
	b.WriteString(`.TH SYSTOLE.CONF 5 "" "Systole ` + release.Version() + `" "Systole"
.SH NAME
systole.conf \- configuration of the cluster daemon systoled
.SH SYNOPSIS
.B ` + Path + `
.SH DESCRIPTION
Lines of the form
.IR key " = " value .
Empty lines are ignored. A comment begins with # at the start of a line or after a space.
Every setting is optional, each key may appear only once, and the file itself does not have to exist.
The file is read when systoled starts. Cluster-wide settings are stored in the CIB, not in this file.
.SH KEYS
`)
	for _, o := range options {
		fmt.Fprintf(&b, ".TP\n.BR %s \" = \\fI%s\\fR\"\n%s\n", roff(o.Key), roff(o.Value), roff(o.Help))
		if o.Default != "" {
			fmt.Fprintf(&b, "Default: %s.\n", roff(o.Default))
		}
	}
	b.WriteString(".SH SEE ALSO\n.BR systoled (8),\n.BR crm (8)\n")
	return b.String()
}

// roff escapes text for man(7).
func roff(s string) string {
	s = strings.ReplaceAll(s, `\`, `\e`)
	s = strings.ReplaceAll(s, "-", `\-`)
	if strings.HasPrefix(s, ".") || strings.HasPrefix(s, "'") {
		s = `\&` + s
	}
	return s
}
