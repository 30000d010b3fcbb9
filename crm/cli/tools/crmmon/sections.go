package crmmon

import (
	"strings"

	"systole/crm/api/exit"
	"systole/crm/view/display"
)

// sections records the options that show or hide sections of crm_mon's output. They are applied in command-line order
// once the output format, and thus the default, is known. The methods named …Flag return pflag values for them.
type sections struct {
	steps []func(shown, defaults display.Show) display.Show
	bans  string // the ID prefix of the bans to show
	full  bool   // show every fencing event
}

func add(show display.Show) func(shown, _ display.Show) display.Show {
	return func(shown, _ display.Show) display.Show { return shown | show }
}

func remove(show display.Show) func(shown, _ display.Show) display.Show {
	return func(shown, _ display.Show) display.Show { return shown &^ show }
}

func (s *sections) apply(defaults display.Show) display.Show {
	shown := defaults
	for _, step := range s.steps {
		shown = step(shown, defaults)
	}
	return shown
}

// Set, String and Type implement pflag.Value for --include.
func (s *sections) Set(list string) error { return s.each(list, true) }

func (s *sections) String() string { return "" }

func (s *sections) Type() string { return "sections" }

// each applies a comma-separated list of section names.
func (s *sections) each(list string, include bool) error {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.ToLower(strings.TrimSpace(name))
		if prefix, ok := strings.CutPrefix(name, "bans:"); ok {
			name, s.bans = "bans", prefix
		}
		switch show, known := display.SectionNames[name]; {
		case name == "all" && include, name == "none" && !include:
			s.steps = append(s.steps, add(display.ShowAll))
		case name == "none", name == "all":
			s.steps = append(s.steps, remove(display.ShowAll))
		case (name == "default" || name == "defaults") && include:
			s.steps = append(s.steps, func(shown, defaults display.Show) display.Show { return shown | defaults })
		case known && include:
			s.steps = append(s.steps, add(show))
		case known:
			s.steps = append(s.steps, remove(show))
		default:
			return exit.Errorf(exit.Usage, "there is no section %q", name)
		}
	}
	return nil
}

// value is a flag value that calls a function.
type value struct {
	set  func(string) error
	kind string
}

func (v value) Set(text string) error { return v.set(text) }

func (v value) String() string { return "" }

func (v value) Type() string { return v.kind }

func (s *sections) excludeFlag() value {
	return value{func(list string) error { return s.each(list, false) }, "sections"}
}

// includeFlag returns a boolean option that adds sections.
func (s *sections) includeFlag(show display.Show) value {
	return value{func(string) error { s.steps = append(s.steps, add(show)); return nil }, "bool"}
}

func (s *sections) hideHeadersFlag() value {
	return value{func(string) error { s.steps = append(s.steps, remove(display.ShowSummary)); return nil }, "bool"}
}

func (s *sections) bansFlag() value {
	return value{func(prefix string) error {
		s.steps = append(s.steps, add(display.ShowBans))
		s.bans = strings.TrimPrefix(prefix, "*")
		return nil
	}, "prefix"}
}

// fencingFlag returns the option -m, whose level selects how much fencing history is shown.
func (s *sections) fencingFlag() value {
	return value{func(level string) error {
		s.steps = append(s.steps, remove(display.ShowFencing))
		switch level {
		case "0":
		case "1":
			s.steps = append(s.steps, add(display.ShowFencingFailed|display.ShowFencingPending))
		case "2", "3":
			s.steps = append(s.steps, add(display.ShowFencing))
			s.full = level == "3"
		default:
			return exit.Errorf(exit.Usage, "invalid fencing history level %q: use 0, 1, 2 or 3", level)
		}
		return nil
	}, "level"}
}
