package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"systole/agents/ipvs/config"
	"systole/agents/support/check"
)

// DropInvalid checks an imported IPVS director with the agent's parser, and removes and reports what that refuses. It
// drops as little as possible, so that one odd word does not take a service down: an option, else a check or a server,
// and only then the service.
func (d *Director) DropInvalid(r *Report) {
	first := map[string]Place{}
	d.Services = slices.DeleteFunc(slices.Clone(d.Services), func(s Service) bool {
		at, twice := first[s.Name()]
		if twice {
			r.Unsupported(s.At, "%s is left out: it is already defined at %s", s.Name(), at)
			s.reportDropped(r)
			return true
		}
		first[s.Name()] = s.At
		return false
	})
	var valid []Service
	for _, s := range d.Services {
		s.Lines = slices.Clone(s.Lines)
		s.dropDuplicateServers(r)
		s.dropUnusedOptions(r)
		if s.repair(r) {
			valid = append(valid, s)
		}
	}
	d.Services = valid
	if found := parseErrors([]Statement{d.Timeouts}); len(found) > 0 && d.Timeouts != nil {
		r.Unsupported(d.Timeouts[0].At, "%s", found[0].text)
		d.Timeouts = nil
	}
}

// dropDuplicateServers keeps only the first definition of each real server.
func (s *Service) dropDuplicateServers(r *Report) {
	first := map[string]Place{}
	for i := 0; i < len(s.Lines); i++ {
		l := s.Lines[i]
		if l[0].Text != "real" {
			continue
		}
		if at, twice := first[l[1].Text]; twice {
			r.Changed(l[0].At, "%s is already a server of %s (%s): the first definition is used", l[1].Text, s.Name(), at)
			s.Lines = slices.Delete(s.Lines, i, s.end(i))
			i--
			continue
		}
		first[l[1].Text] = l[0].At
	}
}

// dropUnusedOptions drops the options that have no effect on this service.
func (s *Service) dropUnusedOptions(r *Report) {
	drop := func(option, why string) {
		if i := s.Lines[0].Option(option); i >= 0 {
			r.Needless(s.Lines[0][i].At, "%s", why)
			s.Lines[0] = slices.Delete(slices.Clone(s.Lines[0]), i, i+1)
		}
	}
	if s.Lines[0].Option("persistent") < 0 {
		drop("netmask", "a client netmask applies only to a service with persistence")
	}
	if strings.HasPrefix(s.Name(), "tcp") || strings.HasPrefix(s.Name(), "sctp") {
		drop("ops", "one-packet scheduling is for UDP only")
	}
}

// end returns the index after statement i and, if that is a real server, after its checks.
func (s *Service) end(i int) int {
	next := i + 1
	for s.Lines[i][0].Text == "real" && next < len(s.Lines) && s.Lines[next][0].Text == "check" {
		next++
	}
	return next
}

// repair drops options and lines until the service is valid. It returns false if the whole service must be left out.
func (s *Service) repair(r *Report) bool {
	for {
		found := parseErrors(s.Lines)
		if len(found) == 0 {
			return true
		}
		if !s.dropOption(r, found) && !s.dropLine(r, found) {
			r.Unsupported(s.At, "%s is left out: %s", s.Name(), found[0].text)
			s.reportDropped(r)
			return false
		}
	}
}

// essential lists the options that are never dropped, because the service would be a different one without them.
var essential = []string{"forward", "family"}

// dropOption drops the option whose removal fixes the most errors. It tries the options of the first faulty line, and of the
// "virtual" line, which the servers inherit. In a tie, it drops the later option. It returns false if no removal helps.
func (s *Service) dropOption(r *Report, errs []parseError) bool {
	best, fewestErrors := Word{}, len(errs)
	var bestLines []Statement
	for _, n := range slices.Compact([]int{0, errs[0].line}) {
		for i, w := range s.Lines[n] {
			name, _, _ := strings.Cut(w.Text, "=")
			if i < 2 || w.Silent || slices.Contains(essential, name) { // the first two words are the keyword and the address
				continue
			}
			without := slices.Clone(s.Lines)
			without[n] = slices.Delete(slices.Clone(s.Lines[n]), i, i+1)
			if remaining := len(parseErrors(without)); remaining < len(errs) && remaining <= fewestErrors {
				best, fewestErrors, bestLines = w, remaining, without
			}
		}
	}
	if bestLines == nil {
		return false
	}
	r.Unsupported(best.At, "%s is left out: %s", best.Text, s.reason(errs[0]))
	s.Lines = bestLines
	return true
}

// dropLine drops the first faulty line, or else the fallback ("sorry") server, whose errors appear at the "virtual" line.
func (s *Service) dropLine(r *Report, found []parseError) bool {
	sorry := slices.IndexFunc(s.Lines, func(l Statement) bool { return l[0].Text == "sorry" })
	for _, i := range []int{found[0].line, sorry} {
		if i <= 0 {
			continue
		}
		lines := slices.Delete(slices.Clone(s.Lines), i, s.end(i))
		if len(parseErrors(lines)) < len(found) {
			r.Unsupported(s.Lines[i][0].At, "%s is left out: %s", s.Lines[i], s.reason(found[0]))
			s.Lines = lines
			return true
		}
	}
	return false
}

// reason returns an error's text without the service's name, because one source line may belong to many services.
func (s Service) reason(p parseError) string {
	return strings.ReplaceAll(p.text, "virtual "+s.Name()+": ", "")
}

// reportDropped marks the other lines of a service that is left out.
func (s Service) reportDropped(r *Report) {
	for _, l := range s.Lines {
		for _, w := range l {
			if w.At != s.At {
				r.Unsupported(w.At, "this line belongs to the service %s, which is left out", s.Name())
			}
		}
	}
}

// parseError is an error of the agent's parser, with the index of its statement.
type parseError struct {
	line int
	text string
}

// numbered matches a parser error that has a line number.
var numbered = regexp.MustCompile(`^line (\d+): (.*)$`)

// parseErrors runs the agent's parser on some statements.
func parseErrors(lines []Statement) []parseError {
	text := make([]string, len(lines))
	for i, l := range lines {
		text[i] = l.String()
	}
	_, err := config.Parse(strings.Join(text, "\n"), config.Defaults{})
	if err == nil {
		return nil
	}
	var out []parseError
	for l := range strings.SplitSeq(err.Error(), "\n") {
		p := parseError{text: l}
		if m := numbered.FindStringSubmatch(l); m != nil {
			n, _ := strconv.Atoi(m[1])
			p = parseError{min(n, len(lines)) - 1, m[2]}
		}
		out = append(out, p)
	}
	return out
}

// Check validates a health check (its kind, then its options), and returns it as a "check" statement of the director. Invalid
// options are dropped and reported one by one. If that does not help, it reports the whole check and returns false.
func (r *Report) Check(words Statement) (Statement, bool) {
	for {
		spec, err := check.Parse(words.String())
		if err == nil {
			line := Statement{{At: words[0].At, Text: "check"}, {At: words[0].At, Text: spec.String()}}
			for _, w := range words[1:] {
				line = append(line, Word{At: w.At, Text: w.Text, Silent: true}) // spec.String has already written the option
			}
			return line, true
		}
		i := slices.IndexFunc(words[1:], func(w Word) bool {
			_, remaining := check.Parse(words.without(w).String())
			return countErrors(remaining) < countErrors(err)
		})
		reason := strings.ReplaceAll(err.Error(), "\n", "; ")
		if i < 0 {
			r.Unsupported(words[0].At, "the %s check is left out: %s", words[0].Text, reason)
			return nil, false
		}
		r.Unsupported(words[i+1].At, "%s is left out: %s", words[i+1].Text, reason)
		words = words.without(words[i+1])
	}
}

func (s Statement) without(w Word) Statement {
	i := slices.Index(s, w)
	return slices.Delete(slices.Clone(s), i, i+1)
}

func countErrors(err error) int {
	if err == nil {
		return 0
	}
	return strings.Count(err.Error(), "\n") + 1
}
