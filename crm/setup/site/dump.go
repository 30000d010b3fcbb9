package site

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

// This file filters an SQL dump from another server, line by line, so that it loads on this one, and detects a
// truncated dump. It never changes string data, and it keeps the line numbers for error messages.

// dumpPatterns match lines of mysqldump, mariadb-dump, phpMyAdmin and Adminer.
type dumpPatterns struct {
	header, footer, charset, sandbox, use, serverWide, definer, collation, noise, insert, rows *regexp.Regexp
}

var patterns = sync.OnceValue(func() dumpPatterns {
	return dumpPatterns{
		header:     regexp.MustCompile(`^-- ((MySQL|MariaDB) dump |Adminer )`),
		footer:     regexp.MustCompile(`^-- (Dump completed|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d( \w+)?\s*$)`),
		charset:    regexp.MustCompile(`(?i)^(/\*!\d+ )?SET NAMES `),
		sandbox:    regexp.MustCompile(`^/\*M?!999999\\-`), // a command that only MariaDB's newer clients know
		use:        regexp.MustCompile("(?i)^USE +`?([^`;]+)"),
		serverWide: regexp.MustCompile(`(?i)^(/\*!\d+ )?(USE |(CREATE|DROP|ALTER) (DATABASE|SCHEMA) |SET (@@)?(GLOBAL|SESSION\.SQL_LOG_BIN)|CHANGE (MASTER|REPLICATION) )`),
		definer:    regexp.MustCompile("DEFINER=`[^`]*`@`[^`]*`"),
		collation:  regexp.MustCompile(`\b(utf8mb[34])_([a-z]+_)*(0900|uca1400)_\w+`), // only MySQL 8 has the former, and MariaDB the latter
		// These warnings and prompts of a dump program end up in the dump if its stderr was redirected too.
		noise:  regexp.MustCompile(`^(Enter password: ?)?((Warning: |WARNING: |\S*(mysqldump|mariadb-dump): (\[Warning\]|Deprecated program name|Error: .* dump tablespaces)).*)?`),
		insert: regexp.MustCompile(`^(INSERT|REPLACE) `),
		rows:   regexp.MustCompile(`(?i)^\s*(INSERT\s|REPLACE\s|VALUES|[(,])`),
	}
})

// adaptDump copies a dump, which may be compressed, without what ties it to its old server: the database's name, the definers of views
// and triggers, and the state of replication. It refuses a dump that is cut short or has several databases.
//
// For a load under another name, qualifier is the real name of the database, which is then removed from before the names of tables.
// collations are those that this server has.
func adaptDump(to io.Writer, from io.Reader, qualifier string, collations ...string) error {
	in, err := plainText(from)
	if err != nil {
		return err
	}
	a := adapter{collations: collations, awaited: map[ending]bool{}}
	if qualifier != "" {
		name := regexp.QuoteMeta(strings.ToValidUTF8(qualifier, ""))
		a.qualifier = regexp.MustCompile("(`" + name + "`|\\b" + name + `)\.`)
	}
	return a.copy(to, newLineReader(in))
}

func (a *adapter) copy(to io.Writer, lines *lineReader) error {
	err := lines.each(func(p piece) error {
		adapted, err := a.piece(p)
		if err == nil {
			_, err = to.Write(adapted)
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(a.awaited) > 0 {
		return errors.New("the dump is incomplete: its last lines are missing; make it again")
	}
	return nil
}

// plainText decompresses gzip and skips a byte order mark. It refuses other archives and encodings.
func plainText(from io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReader(from)
	begins := func(magic string) bool {
		first, _ := in.Peek(len(magic)) // a shorter file does not begin so
		return string(first) == magic
	}
	if begins("\x1f\x8b") {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReader(unpacked)
	}
	const byteOrderMark = "\xef\xbb\xbf"
	switch {
	case isTar(in):
		return nil, errors.New("the dump is a tar archive; unpack it with tar xf, and specify the SQL file")
	case begins(byteOrderMark):
		_, err := in.Discard(len(byteOrderMark))
		return in, err
	case begins("\xff\xfe"), begins("\xfe\xff"):
		return nil, errors.New("the dump is in UTF-16; make it again with --result-file, or convert it with iconv -f UTF-16 -t UTF-8")
	case begins("PK\x03"), begins("BZh"), begins("\xfd7zXZ"), begins("\x28\xb5\x2f\xfd"):
		return nil, errors.New("the dump is compressed, but not with gzip; unpack it first")
	}
	return in, nil
}

func isTar(in *bufio.Reader) bool {
	const offset, magic = 256, "\x00ustar"
	header, err := in.Peek(offset + len(magic))
	return err == nil && string(header[offset:]) == magic
}

// ending is a closing statement that a complete dump must have, once the matching opening statement has been seen. A dump that
// ends while an ending is still awaited is truncated.
type ending int

const (
	footer     ending = iota // a comment such as "-- Dump completed", after a header
	commit                   // COMMIT, after START TRANSACTION
	oldCharset               // the statement that restores the character set
	unlock                   // UNLOCK TABLES
	endOfRows                // the semicolon of an INSERT
)

// adapter is the state of the filter between two lines.
type adapter struct {
	database   string          // the name in the last USE statement
	qualifier  *regexp.Regexp  // matches "database." before a table name; nil to keep it
	hasCharset bool            // SET NAMES has been seen
	hasTables  bool            // a CREATE statement has been seen
	collations []string        // those that this server has
	awaited    map[ending]bool // the dump is truncated if any is left at the end
	skipping   bool            // within a statement that is left out
	quote      byte            // the quote that began the current string, or 0 outside strings
}

// piece adapts a line, or a part of a very long line. Only a line with table rows may be that long.
func (a *adapter) piece(p piece) ([]byte, error) {
	switch {
	case !p.first:
		return a.text(p.text)
	case !p.last && !a.hasRows(p.text):
		return nil, errLineTooLong
	}
	return a.line(p.text)
}

func (a *adapter) hasRows(line []byte) bool {
	return !a.skipping && (a.quote != 0 || a.awaited[endOfRows] || patterns().rows.Match(line))
}

// line adapts the start of a line. It blanks the statements that concern the old server.
func (a *adapter) line(line []byte) ([]byte, error) {
	p := patterns()
	if a.quote == 0 {
		line = line[len(p.noise.Find(line)):]
	}
	switch {
	case a.quote != 0:
	case a.skipping, p.serverWide.Match(line):
		a.skipping = !bytes.Contains(line, []byte(";"))
		return []byte("\n"), a.noteDatabase(line)
	case p.sandbox.Match(line):
		return []byte("\n"), nil
	default:
		a.noteFrame(line)
	}
	return a.text(line)
}

// text adapts a line that is kept, or any piece of one.
func (a *adapter) text(line []byte) ([]byte, error) {
	p := patterns()
	if !a.hasCharset && !bytes.HasPrefix(line, []byte("--")) && !utf8.Valid(line) {
		return nil, errors.New(`the dump is not in UTF-8, and does not name its character set; add a first line such as "SET NAMES latin1;"`)
	}
	// Accept the footer even if a string seems to be open: an apostrophe in a stored routine's comment can cause that.
	if p.footer.Match(line) {
		clear(a.awaited)
	}
	if bytes.HasPrefix(line, []byte("/*!40101 SET CHARACTER_SET_CLIENT=@OLD_")) {
		delete(a.awaited, oldCharset)
	}
	var adapted []byte
	for len(line) > 0 {
		var part []byte
		if a.quote != 0 {
			part = a.restOfString(line)
			adapted = append(adapted, part...)
		} else {
			part = a.upToString(line)
			a.noteEndings(part)
			adapted = append(adapted, a.code(part)...)
		}
		line = line[len(part):]
	}
	return adapted, nil
}

// noteFrame records the opening and closing statements that surround the table data.
func (a *adapter) noteFrame(line []byte) {
	switch {
	case patterns().header.Match(line):
		a.awaited[footer] = true
	case patterns().charset.Match(line):
		a.hasCharset = true
	case bytes.HasPrefix(line, []byte("CREATE ")):
		a.hasTables = true
	case bytes.HasPrefix(line, []byte("START TRANSACTION;")) && !a.hasTables: // as phpMyAdmin begins
		a.awaited[commit] = true
	case bytes.HasSuffix(bytes.TrimSpace(line), []byte("COMMIT;")):
		delete(a.awaited, commit)
	case patterns().insert.Match(line):
		a.awaited[endOfRows] = true
	case bytes.HasPrefix(line, []byte("LOCK TABLES ")):
		a.awaited[unlock] = true
	case bytes.HasPrefix(line, []byte("/*!40101 SET @OLD_CHARACTER_SET_CLIENT=")): // as most tools begin
		a.awaited[oldCharset] = true
	}
}

func (a *adapter) noteEndings(code []byte) {
	if bytes.ContainsRune(code, ';') {
		delete(a.awaited, endOfRows)
	}
	if bytes.Contains(code, []byte("UNLOCK TABLES")) {
		delete(a.awaited, unlock)
	}
}

// restOfString returns text up to and including the quote that closes the current string, or all of text.
func (a *adapter) restOfString(text []byte) []byte {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case a.quote:
			a.quote = 0
			return text[:i+1]
		}
	}
	return text
}

// upToString returns text up to and including the quote that opens the next string, and records that quote. It skips quotes
// within backticked names and comments.
func (a *adapter) upToString(text []byte) []byte {
	for i := 0; i < len(text); i++ {
		switch rest := text[i:]; {
		case rest[0] == '`':
			i += 1 + bytes.IndexByte(rest[1:], '`')
		case bytes.HasPrefix(rest, []byte("/* ")):
			i += 1 + bytes.Index(rest, []byte("*/"))
		case rest[0] == '#', bytes.HasPrefix(rest, []byte("-- ")):
			return text
		case rest[0] == '\'', rest[0] == '"':
			a.quote = rest[0]
			return text[:i+1]
		}
	}
	return text
}

// code adapts SQL outside strings: table qualifiers, definers and collations.
func (a *adapter) code(code []byte) []byte {
	if a.qualifier != nil && bytes.ContainsRune(code, '.') {
		code = a.qualifier.ReplaceAll(code, nil)
	}
	code = patterns().definer.ReplaceAll(code, []byte("DEFINER=CURRENT_USER"))
	if !bytes.Contains(code, []byte("utf8mb")) { // the pattern is slow on megabytes of rows
		return code
	}
	return patterns().collation.ReplaceAllFunc(code, func(name []byte) []byte { return []byte(a.collation(string(name))) })
}

// collation returns the collation of this server that is nearest to name.
func (a *adapter) collation(name string) string {
	charset, _, _ := strings.Cut(name, "_")
	switch {
	case slices.Contains(a.collations, name):
		return name
	case strings.HasSuffix(name, "_ci"):
		return charset + "_unicode_520_ci"
	}
	return charset + "_bin"
}

func (a *adapter) noteDatabase(line []byte) error {
	m := patterns().use.FindSubmatch(line)
	if m == nil {
		return nil
	}
	name := string(m[1])
	if a.database != "" && a.database != name {
		return fmt.Errorf("the dump has more than one database (%s and %s); dump only the site's", a.database, name)
	}
	a.database = name
	return nil
}
