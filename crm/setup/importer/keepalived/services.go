package keepalived

import (
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// This file merges the virtual servers of all files. All directors get the same table, so every difference is reported.
// It compares the translated lines. Each is a keyword, a subject and options, such as "real 10.0.0.1:80 weight=2".

func keywordOf(l importer.Statement) string { return l[0].Text }

func placeOf(l importer.Statement) importer.Place { return l[0].At }

// mergeServices collects the services of all files. If they differ, the first file wins, and the differences are reported.
func (p *plan) mergeServices() {
	type known struct {
		service importer.Service
		site    *site
	}
	first := map[string]known{}
	for n, s := range p.sites {
		inThisFile := map[string]bool{}
		for _, v := range s.services {
			inThisFile[v.Name()] = true
			earlier, seen := first[v.Name()]
			if !seen && n > 0 {
				p.report.Changed(v.At, "%s appears only in this file, but every director will now serve it", v.Name())
			}
			switch {
			case !seen:
				first[v.Name()] = known{v, s}
				p.services = append(p.services, v)
			case earlier.site == s: // defined twice in one file; DropInvalid reports that later
				p.services = append(p.services, v)
			default:
				p.compare(earlier.service, v)
			}
		}
		for _, v := range p.services {
			if !inThisFile[v.Name()] {
				p.report.Changed(v.At, "this service is missing from %s, but every director will now serve it", s.file)
			}
		}
	}
}

// missingLineNote is the note for a line that now applies to all directors, although another file lacks it.
const missingLineNote = "%s does not have this line, but the line now applies to every director; if that is wrong, make the files agree"

// compare reports where two files differ in a service, at the lines of both.
func (p *plan) compare(first, other importer.Service) {
	firstParts, otherParts := parts(first), parts(other)
	for _, l := range first.Lines {
		if key := partKey(l); keywordOf(l) != "check" && otherParts[key] == nil {
			p.report.Changed(placeOf(l), "this server is missing from the service definition at %s, but will now be used by every director", other.At)
		}
	}
	for _, head := range other.Lines {
		switch key := partKey(head); {
		case keywordOf(head) == "check": // compared as a part of its server
		case firstParts[key] == nil:
			p.report.Unsupported(placeOf(head), "this line is left out: the import uses the definition at %s for the service %s, and that definition does not have this line", first.At, first.Name())
		default:
			p.comparePart(firstParts[key], otherParts[key])
		}
	}
}

// parts groups a service's lines by subject: the service itself, its sorry server, or a real server with its checks.
func parts(s importer.Service) map[string][]importer.Statement {
	all, key := map[string][]importer.Statement{}, ""
	for _, l := range s.Lines {
		if keywordOf(l) != "check" {
			key = partKey(l)
		}
		all[key] = append(all[key], l)
	}
	return all
}

// partKey returns a line's keyword with its address or its kind of check, such as "real 10.0.0.1:80".
func partKey(l importer.Statement) string {
	subject, _, _ := strings.Cut(l[1].Text, " ")
	return keywordOf(l) + " " + subject
}

// comparePart reports each word that only one of two files has for a service or server. The first file's words are used.
func (p *plan) comparePart(first, other []importer.Statement) {
	for _, l := range other {
		match := counterpart(first, l)
		for _, w := range l {
			if i := indexOfWord(match, w); i >= 0 {
				p.equalLines = append(p.equalLines, [2]importer.Place{w.At, match[i].At})
			} else if partKey(l) != noCheck {
				p.report.Unsupported(w.At, "these settings differ from those at %s, which are used instead: use the same settings in every file", placeOf(first[0]))
			}
		}
	}
	for _, l := range first {
		match := counterpart(other, l)
		for _, w := range l {
			if indexOfWord(match, w) < 0 && w.Text != "" && partKey(l) != noCheck {
				p.report.Changed(w.At, missingLineNote, placeOf(other[0]))
			}
		}
	}
}

// noCheck is the statement that the import adds for a server without checks.
const noCheck = "check none"

// counterpart returns the line that equals l, else the first with the same subject, else nil.
func counterpart(lines []importer.Statement, l importer.Statement) (found importer.Statement) {
	for _, o := range lines {
		if o.String() == l.String() {
			return o
		}
		if found == nil && partKey(o) == partKey(l) {
			found = o
		}
	}
	return found
}

func indexOfWord(l importer.Statement, w importer.Word) int {
	return slices.IndexFunc(l, func(o importer.Word) bool { return o.Text == w.Text && o.Silent == w.Silent })
}
