package site

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
)

// This file finds the sections of a dump that a backup has made. A restore never changes their text. It only chooses
// among them: it may want some of the databases, and it creates the views last, because a view can use the tables of
// any database.

// span is a range of bytes in a dump.
type span struct{ offset, length int64 }

type sectionKind int

const (
	// headerSection sets the character set, the time zone and the SQL mode, which every other section needs.
	headerSection sectionKind = iota
	// dataSection has a database's tables, rows, triggers and routines, and a placeholder for each of its views.
	dataSection
	// viewSection replaces the placeholder of one view.
	viewSection
	// gtidSection has MySQL's position in replication, which release 1.4.0 saved.
	// A server that has run before refuses it.
	gtidSection
)

type section struct {
	span
	kind sectionKind
	// database is "" in the dump of a single database, which does not name it.
	database string
	// view is the name of a viewSection's view.
	view string
}

// dumpIndex describes a dump of mysqldump or mariadb-dump.
type dumpIndex struct {
	sections   []section
	tables     []string // and views
	collations []string // only those that some servers lack
}

// databases returns the names of the dumped databases.
func (d dumpIndex) databases() (names []string) {
	for _, s := range d.sections {
		if s.database != "" && !slices.Contains(names, s.database) {
			names = append(names, s.database)
		}
	}
	return names
}

// spans returns the sections of one kind that belong to a database.
func (d dumpIndex) spans(kind sectionKind, database string) (all []span) {
	for _, s := range d.sections {
		if s.kind == kind && s.database == database {
			all = append(all, s.span)
		}
	}
	return all
}

// viewAt returns the name of the view that a span creates.
func (d dumpIndex) viewAt(place span) string {
	return d.sections[slices.IndexFunc(d.sections, func(s section) bool { return s.span == place })].view
}

// statements returns the dump's header, followed by some spans.
func (d dumpIndex) statements(dump io.ReaderAt, spans ...span) io.Reader {
	var parts []io.Reader
	for _, s := range append(d.spans(headerSection, ""), spans...) {
		parts = append(parts, io.NewSectionReader(dump, s.offset, s.length))
	}
	return io.MultiReader(parts...)
}

var errDumpIncomplete = errors.New("it is incomplete")

// indexDump reads a whole dump, and refuses one that is cut short.
func indexDump(dump io.Reader) (dumpIndex, error) {
	x := indexer{
		dataBegins: regexp.MustCompile(`^-- (Table structure|Temporary \w+ structure|Sequence structure|Dumping )`),
		creation:   regexp.MustCompile("^(?:/\\*!50001 )?CREATE (?:TABLE|VIEW) (`.*`)"),
	}
	x.begin(headerSection)
	err := newLineReader(bufio.NewReader(dump)).each(x.read)
	if err == nil && !x.completed {
		err = errDumpIncomplete
	}
	return x.dumpIndex, err
}

// indexer is the state of [indexDump] between two lines.
type indexer struct {
	dumpIndex
	dataBegins *regexp.Regexp // matches a comment that announces a part of a dataSection
	creation   *regexp.Regexp // matches CREATE TABLE or CREATE VIEW; its group is the quoted name

	offset    int64  // of the next piece, in bytes
	database  string // the one that the current section belongs to
	heading   string // the lines so far of a comment that names a database; a name may contain newlines
	inRoutine bool   // the lines are the owner's text, and may look like the dump's own comments
	completed bool   // the last line that is not empty is the dump's closing comment
}

func (x *indexer) current() *section { return &x.sections[len(x.sections)-1] }

func (x *indexer) begin(kind sectionKind) {
	x.sections = append(x.sections, section{span: span{offset: x.offset}, kind: kind, database: x.database})
}

// read takes the next piece of the dump: a whole line, or a part of a very long one.
func (x *indexer) read(p piece) error {
	switch {
	case !p.first, patterns().insert.Match(p.text), bytes.HasPrefix(p.text, []byte("(")):
		// These are table rows, which need no parsing: the rest of a long line, an INSERT, or a row on its own line.
		x.completed = false
	case !p.last: // only rows may be too long for one piece
		return errLineTooLong
	default:
		x.readLine(string(p.text))
	}
	x.offset += int64(len(p.text))
	x.current().length += int64(len(p.text))
	return nil
}

const databaseHeading = "-- Current Database: "

// readLine begins a new section if the line is one of the comments with which the dump program announces it.
func (x *indexer) readLine(line string) {
	if strings.TrimSpace(line) != "" {
		x.completed = strings.HasPrefix(line, "-- Dump completed")
	}
	switch { // the first case that matches decides
	case strings.HasPrefix(line, "DELIMITER "): // another delimiter is set around routines and triggers
		x.inRoutine = strings.TrimSpace(line) != "DELIMITER ;"
	case x.inRoutine: // nothing in it counts
	case x.heading != "": // the database's name goes on
		x.readHeading(strings.TrimPrefix(line, "-- "))
	case strings.HasPrefix(line, databaseHeading):
		x.begin(dataSection)
		x.readHeading(strings.TrimPrefix(line, databaseHeading))
	case strings.HasPrefix(line, "-- Final view structure "):
		x.begin(viewSection)
		_, name, _ := strings.Cut(strings.TrimSpace(line), " for view ")
		x.current().view = unquoted(name)
	case strings.HasPrefix(line, "-- GTID state at the "):
		x.begin(gtidSection)
	case x.current().kind != dataSection && x.dataBegins.MatchString(line):
		x.begin(dataSection)
	default:
		x.readDefinition(line)
	}
}

// readHeading reads a line of a database's quoted name. The name is complete when its backticks are balanced.
func (x *indexer) readHeading(line string) {
	x.heading += line
	if strings.Count(x.heading, "`")%2 == 0 {
		x.database, x.heading = unquoted(strings.TrimSpace(x.heading)), ""
		x.current().database = x.database
	}
}

// readDefinition collects the names of tables and collations.
func (x *indexer) readDefinition(line string) {
	if created := x.creation.FindStringSubmatch(line); created != nil {
		x.tables = append(x.tables, unquoted(created[1]))
	}
	definition, _, _ := strings.Cut(line, "'") // a comment or a default value may say anything
	for _, name := range patterns().collation.FindAllString(definition, -1) {
		if !slices.Contains(x.collations, name) {
			x.collations = append(x.collations, name)
		}
	}
}

// unquoted reverses [quoted].
func unquoted(name string) string {
	return strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(name, "`"), "`"), "``", "`")
}
