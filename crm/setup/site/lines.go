package site

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// This file reads the lines of an SQL dump in bounded memory.

const (
	// longestLine is the highest max_allowed_packet that a server can have.
	longestLine = 1 << 30
	// longestStatement is the most that is held in memory. Only the rows of a table can make a longer line.
	longestStatement = 16 << 20
)

var (
	errRowsTooLong = errors.New("it is longer than 1 GiB, which no database server accepts; make the dump again")
	errLineTooLong = errors.New("it is longer than 16 MiB, and has no rows, so the dump is damaged; make or copy it again")
)

// lineReader returns each line whole, or a long one in pieces.
type lineReader struct {
	in             *bufio.Reader
	piece, longest int // the longest piece and the longest line, in bytes

	number, length int    // the current line's number, and its bytes returned so far
	midLine        bool   // the current line has more pieces
	rest           []byte // what was read beyond the last piece
}

func newLineReader(in *bufio.Reader) *lineReader {
	return &lineReader{in: in, piece: longestStatement, longest: longestLine}
}

// piece is a line or a part of one.
type piece struct {
	text        []byte
	first, last bool
}

// each calls use for every piece, and adds the line number to any error.
func (r *lineReader) each(use func(piece) error) error {
	for {
		p, readErr := r.next()
		if readErr != nil && readErr != io.EOF {
			return fmt.Errorf("line %d: %w; copy the dump again", r.number, readErr)
		}
		if r.length > r.longest {
			return fmt.Errorf("line %d: %w", r.number, errRowsTooLong)
		}
		if err := use(p); err != nil {
			return fmt.Errorf("line %d: %w", r.number, err)
		}
		if readErr == io.EOF {
			return nil
		}
	}
}

// next returns the rest of the current line, or the next piece of it if it is too long.
func (r *lineReader) next() (piece, error) {
	p := piece{text: r.rest, first: !r.midLine}
	if p.first {
		r.number++
		r.length = 0
	}
	err := bufio.ErrBufferFull
	for err == bufio.ErrBufferFull && len(p.text) <= r.piece {
		var more []byte
		more, err = r.in.ReadSlice('\n')
		p.text = append(p.text, more...)
	}
	r.rest = nil
	r.midLine = err == bufio.ErrBufferFull
	p.last = !r.midLine
	if r.midLine {
		at := splitPoint(p.text)
		p.text, r.rest, err = p.text[:at], bytes.Clone(p.text[at:]), nil
	}
	r.length += len(p.text)
	return p, err
}

// splitPoint returns an offset at which a long line of rows can be split. It prefers the last comma. Otherwise it splits near
// the end, but not inside a UTF-8 character or after an escaping backslash.
func splitPoint(text []byte) int {
	half := len(text) / 2
	if comma := bytes.LastIndexByte(text[half:], ','); comma >= 0 {
		return half + comma + 1
	}
	at := len(text) - 1
	for at > len(text)-utf8.UTFMax && !utf8.RuneStart(text[at]) {
		at--
	}
	backslashes := at - len(bytes.TrimRight(text[:at], `\`))
	return at - backslashes%2
}
