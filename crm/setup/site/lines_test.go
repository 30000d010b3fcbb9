package site

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// endless repeats a byte, and counts.
type endless struct {
	c    byte
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.c
	}
	e.read += len(p)
	return len(p), nil
}

func TestAnEndlessLineIsRefusedEarly(t *testing.T) {
	zeros := &endless{}
	err := adaptDump(io.Discard, io.MultiReader(strings.NewReader("SELECT 1;\n"), zeros), "")
	if !errors.Is(err, errLineTooLong) || !strings.HasPrefix(err.Error(), "line 2: ") || zeros.read > 2*longestStatement {
		t.Errorf("after %d bytes: %v", zeros.read, err)
	}
	if _, err := indexDump(&endless{}); !errors.Is(err, errLineTooLong) {
		t.Errorf("the dump of a backup: %v", err)
	}
}

// inPieces adapts a dump with tiny limits.
func inPieces(dump io.Reader, piece int) (string, error) {
	var out strings.Builder
	a := adapter{awaited: map[ending]bool{}}
	err := a.copy(&out, &lineReader{in: bufio.NewReaderSize(dump, 16), piece: piece, longest: 1 << 16})
	return out.String(), err
}

func TestEndlessRowsAreRefused(t *testing.T) {
	for _, start := range []string{"INSERT INTO t VALUES ('", "INSERT INTO t VALUES (0x", "INSERT INTO t VALUES\n("} {
		if _, err := inPieces(io.MultiReader(strings.NewReader(start), &endless{c: 'A'}), 64); !errors.Is(err, errRowsTooLong) {
			t.Errorf("%q: %v", start, err)
		}
	}
}

func FuzzLongRowsPassUnchanged(f *testing.F) {
	for _, value := range []string{"a", `\`, "'", `x\'`, "é", "😀", ",", "DEFINER=`a`@`b`,", "utf8mb4_0900_ai_ci"} {
		for size := range uint8(5) {
			f.Add(value, size)
		}
	}
	f.Fuzz(func(t *testing.T, value string, size uint8) {
		value = strings.ToValidUTF8(value[:min(len(value), 100)], "?")
		value = strings.NewReplacer(`\`, `\\`, "'", `\'`, "\n", `\n`).Replace(value)
		row := "(" + strings.Repeat("7", int(size)) + ",'" + strings.Repeat(value, 100) + "')"
		dump := "INSERT INTO t VALUES " + row + "," + row + ";\n"
		got, err := inPieces(strings.NewReader(dump+"CREATE DEFINER=`a`@`b` VIEW v;\n"), 64)
		if want := dump + "CREATE DEFINER=CURRENT_USER VIEW v;\n"; err != nil || got != want {
			t.Errorf("%v; got %q, want %q", err, got, want)
		}
	})
}

func TestAnInterruptEndsAProgramsChildren(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	began := time.Now()
	if err := run(exec.CommandContext(ctx, "sh", "-c", "sleep 60; :")); err == nil || time.Since(began) > 30*time.Second {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}
