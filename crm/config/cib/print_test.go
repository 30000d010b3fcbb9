package cib

import (
	"slices"
	"strings"
	"testing"
)

type writes []string

func (w *writes) Write(b []byte) (int, error) {
	*w = append(*w, string(b))
	return len(b), nil
}

func TestLargeDocumentIsWrittenInPieces(t *testing.T) {
	e := New("a").Append(New("b").WithChildren(slices.Repeat([]*Element{New("c", "id", "<€>")}, 10_000)...))
	want := string(e.AppendXML(nil))
	var w writes
	if n, err := e.WriteTo(&w); err != nil || n != int64(len(want)) || strings.Join(w, "") != want {
		t.Errorf("WriteTo: %d bytes, error %v; want the %d of AppendXML", n, err, len(want))
	}
	if slices.ContainsFunc(w, func(s string) bool { return len(s) > 2*chunkSize }) {
		t.Errorf("%d bytes in only %d pieces", len(want), len(w))
	}
	if e.String()+"\n" != want {
		t.Error("String differs from AppendXML")
	}
}
