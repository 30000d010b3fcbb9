package cib

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// processorTime is what the tests have used so far. Unlike the clock, it does not depend on what else the machine does.
func processorTime(t *testing.T) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return time.Duration(used.Utime.Nano())
}

// numbered repeats a format that has one %d.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestCheckRequest(t *testing.T) {
	resources := func(n int) string { return "<resources>" + numbered(`<primitive id="r%d"/>`, n) + "</resources>" }
	overLimit, err := Parse([]byte("<cib><configuration>" + resources(MaxResources+5) + "</configuration></cib>"))
	if err != nil {
		t.Fatal(err)
	}
	empty, half := Empty().Root(), strings.Repeat("<a/>", maxRequestElements/2+1)
	for _, c := range []struct {
		what      string
		current   *Element
		documents []string
		want      string
	}{
		{"the most resources", empty, []string{resources(MaxResources)}, ""},
		{"one more", empty, []string{resources(MaxResources + 1)}, "more than 10000 resources"},
		{"deleted and created again", empty, []string{resources(MaxResources), resources(MaxResources)}, ""},
		{"as many as there are", overLimit, []string{resources(MaxResources + 5)}, ""},
		{"more than there are", overLimit, []string{resources(MaxResources + 6)}, "more than 10000 resources"},
		{"an unknown CIB", nil, []string{resources(MaxResources + 1)}, ""},
		{"elements of all operations", empty, []string{half, half}, "more than 500000 XML elements"},
		{"comments", empty, []string{strings.Repeat("<!---->", maxRequestElements+1)}, "more than 500000 XML elements"},
		{"attributes", empty, []string{"<a" + numbered(` a%d=""`, 1000) + "/>"}, "more than 200 attributes"},
		{"names", empty, []string{numbered("<a%d/>", 30_000)}, "different tags"},
		{"malformed XML", empty, []string{"<a <", ""}, ""},
	} {
		err := CheckRequest(c.current, c.documents...)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.what, err, c.want)
		}
	}
}

// The check must count at least the elements that the parser builds.
func FuzzCheckRequest(f *testing.F) {
	f.Add(`<?xml version="1.0"?><a b='c'><!-- <d/> --><e/><![CDATA[<f/>]]></a>`)
	f.Fuzz(func(t *testing.T, document string) {
		m := requestMeter{forms: map[string]bool{}}
		if m.read(document) != nil {
			return
		}
		root, _ := Parse([]byte(document))
		for range All(root) {
			m.elements--
		}
		if m.elements < 0 {
			t.Errorf("%d elements were not counted", -m.elements)
		}
	})
}
