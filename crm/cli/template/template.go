// Package template makes the configuration and the files of a site, for the command crm template.
//
// Most sites come from the examples. An example is complete and proven as it is; a [Template] is a table
// that says which of its literals belong to that one site, and what may take their place. With every
// variable at its default the files are the example, byte for byte.
//
// The sites for two machines (pairs.go) can also be applied. They find most values in what crm/service/inspect reports
// of the machines, and [Site.Plan] says what is left to do on each.
//
// Everything here is a function of texts: nothing is asked, opened or written.
// Values are held to characters that mean nothing to crm, nginx, PHP, MariaDB or
// DRBD, so that none can say more than itself. Secrets are never variables.
package template

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"systole/conf/examples"
	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// Template is an example with its variables. It is immutable.
type Template struct {
	Name  string
	Short string // what comes of it, in one line
	// dir and files are the example's; scripts are in the order they are loaded in.
	dir       string
	files     []string
	pair      *pairSite  // in their place, for a site of two machines
	site      string     // the name of one of several such sites; see [Template.For]
	subject   values     // its leading variables
	Variables []Variable // later ones may build on earlier ones
}

// Variable is something of which each site has its own.
type Variable struct {
	Name    string
	Meaning string
	Prices  []string // a line for each value, if a person must weigh them
	// Default is what the example has; {name} in it is another variable's value, {name.part} a part of it.
	Default string
	kind    kind
	// forms are where the value stands, {} for all of it and {part} for a part
	// (kind says which there are). None is {} alone. The nodes of a list stand by
	// their fields.
	forms []string
	// in names the network that must contain the address, or the nodes' addresses.
	in string
	// when is NAME=VALUE, with a name as in [values], if the variable has a use only then.
	when string
	// find looks for the value in a cluster. Only if it returns "" may a person be asked.
	find  func(Cluster, values) string
	found string // where find takes the value from, for people
	asked asking
	// follows names the variable from which it is found. When that is corrected, the saved value no longer counts.
	follows string
	// recorded says that it is saved with the answers, but that nobody can set it.
	recorded bool
	// leads says that the machines can only be inspected once its value is known.
	leads bool
	// unsaved says that its default is not saved, because releases without the variable must find the same answers.
	unsaved bool
}

// asking says what happens to a variable that is neither given nor found.
type asking int

const (
	offered asking = iota // a person is asked, and may take the default
	never                 // it has its default
	always                // the default is only an example: a real cluster needs an answer
)

// Applies says whether the site can be set up in a running cluster.
func (t *Template) Applies() bool { return t.pair != nil }

// implicit says that an answer is not saved while it is the default. One that builds on another value then follows that value.
func (v Variable) implicit() bool {
	return v.unsaved || strings.Contains(v.Default, "{") && !v.Example() && !v.recorded
}

// Kind says what a value is, as a noun with its article.
func (v Variable) Kind() string { return v.kind.what }

// Example says that the default is only an example, which is never used in a running cluster.
func (v Variable) Example() bool { return v.asked == always }

// When says in which sites the variable has a use, or "" if in all.
func (v Variable) When() string {
	return strings.NewReplacer("storage_kind=disk", "storage on mirrored disks", "storage_on=disks", "storage on disks", "exports_any=yes", "exports", "storage_kind=nfs", "storage on NFS",
		"app_layout=own", "app=own or app=upstream", "app_installed=yes", "app=wordpress or app=upstream",
		"after_crash", afterCrash, "fencing_by=setup", "a new fence device other than ipmi").Replace(v.when)
}

// File is one file of a site, by its path below the site's directory.
type File struct {
	Path, Text string
}

// IsScript tells whether the file is for crm -f.
func (f File) IsScript() bool { return path.Ext(f.Path) == ".crm" }

// Site is what a template makes.
type Site struct {
	Files []File   // scripts first, in the order they are loaded in
	Nodes []string // whom the cluster consists of

	// Only a site for two machines has the rest.
	template *Template
	values   values
	needs    needs
	answers  File // from which the second machine learns them
}

// Script is all scripts as one.
func (s Site) Script() string {
	var all []string
	for _, f := range s.Files {
		if f.IsScript() {
			all = append(all, f.Text)
		}
	}
	return strings.Join(all, "up\n\n")
}

// Find looks up a template by name.
func Find(name string) (*Template, error) {
	var names []string
	for _, t := range All {
		if t.Name == name {
			return t, nil
		}
		names = append(names, t.Name)
	}
	return nil, exit.Errorf(exit.NoSuch, "there is no template %q; the available templates are %s", name, strings.Join(names, ", "))
}

// Answers reads assignments of the form name=value.
func (t *Template) Answers(assignments []string) (map[string]string, error) {
	answers := map[string]string{}
	names := t.names()
	var wrong []error
	for _, a := range assignments {
		name, value, ok := strings.Cut(a, "=")
		_, twice := answers[name]
		switch {
		case !ok:
			wrong = append(wrong, fmt.Errorf("%q has no value: expected NAME=VALUE", a))
		case !slices.Contains(names, name):
			hint := "its variables are " + strings.Join(names, ", ")
			if near := clitext.Nearest(name, names); near != "" {
				hint = "did you mean " + near + "?"
			}
			wrong = append(wrong, fmt.Errorf("%s has no variable %q; %s", t.Name, name, hint))
		case twice:
			wrong = append(wrong, fmt.Errorf("%s is given twice", name))
		default:
			answers[name] = value
		}
	}
	if wrong != nil {
		return nil, exit.With(exit.Usage, errors.Join(wrong...))
	}
	return answers, nil
}

// Settable are the variables that a person can set.
func (t *Template) Settable() []Variable {
	return slices.DeleteFunc(slices.Clone(t.Variables), func(v Variable) bool { return v.recorded })
}

func (t *Template) names() []string {
	var names []string
	for _, v := range t.Settable() {
		names = append(names, v.Name)
	}
	return names
}

// Question asks a person for a variable. It gets the default, and what was wrong with the last answer.
// An empty answer is the default.
type Question func(v Variable, def string, wrong error) (string, error)

// Complete adds the missing answers: those with which a machine was prepared, those that can be found in the cluster, and
// those of a person, who is asked again while an answer will not do. Without a person, question is nil.
func (t *Template) Complete(answers map[string]string, c Cluster, question Question) error {
	_, err := t.Choose(answers, c, question)
	return err
}

// Choice is the value of a variable, and where it came from.
type Choice struct {
	Name, Value, Origin string
}

const fromPerson = "your answer"

// Choose is [Template.Complete], and also returns all values of the site that a person can set.
func (t *Template) Choose(answers map[string]string, c Cluster, question Question) (choices []Choice, err error) {
	s, real := newSettings(), c.Machines != nil
	saved := t.latest(c)
	t.implyAfterCrash(answers)
	if t.Name == lampPair {
		implyApp(answers)
	}
	if !t.Loaded(c) {
		delete(saved, "edition")
		delete(saved, "machines") // see findPlaces
	}
	for _, v := range t.Variables {
		if !s.uses(v) {
			continue
		}
		text, known := answers[v.Name]
		origin := "command line"
		if !known && len(saved) > 0 && saved[v.follows] == s.values[v.follows].text {
			text, known = saved[v.Name]
			origin = "saved on " + c.lastPrepared().Node + " in " + path.Join(inspect.AnswersDir, t.key())
		}
		if !known && real && v.find != nil {
			text = v.find(c, s.flat().with("bmc", answers["bmc"])) // which is given before it is known to have a use
			known = text != ""
			origin = cmp.Or(v.found, "detected")
		}
		def := s.expand(v.Default)
		if real && v.asked == always {
			def = ""
		}
		keptDefault := len(saved) > 0 && v.implicit()
		if !known && !keptDefault && question != nil && v.asked != never {
			if answers[v.Name], err = s.ask(v, def, question); err != nil {
				return nil, err
			}
			choices = append(choices, Choice{v.Name, answers[v.Name], fromPerson})
			continue
		}
		if !known && def == "" {
			return nil, exit.Errorf(exit.Usage, "%s is missing: %s; specify %[1]s=VALUE (%[3]s)", v.Name, v.Meaning, v.Kind())
		}
		if !known {
			text = def
			origin = "default"
		}
		answers[v.Name] = text
		if s.set(v, text) != nil {
			_, err := t.Render(answers, "") // which reports all wrong values
			return nil, err
		}
		if !v.recorded {
			choices = append(choices, Choice{v.Name, text, origin})
		}
	}
	return choices, nil
}

// Render makes the site of some answers; what is not answered has its default. All wrong values are
// reported together. today is the date on which a risk is accepted, if the site has one.
func (t *Template) Render(answers map[string]string, today string) (Site, error) {
	answers = maps.Clone(answers)
	t.implyAfterCrash(answers)
	mine, err := t.settle(answers)
	if err == nil {
		err = mine.flat().checkAfterCrash()
	}
	if err != nil {
		return Site{}, exit.With(exit.DataErr, err)
	}
	if v := mine.flat(); v["edition"] == firstEdition && v["app_layout"] == ownApp {
		return Site{}, exit.Errorf(exit.Usage, "this site already runs WordPress; to convert it, run crm template %s --update app=%s", t.Name, v["app"])
	}
	if t.Applies() {
		return t.pairSite(mine, today)
	}
	example, err := t.settle(nil)
	if err != nil {
		return Site{}, exit.With(exit.Software, err) // a slip in the table
	}
	files, err := t.read()
	if err != nil {
		return Site{}, exit.With(exit.Software, err)
	}
	literals := t.literals(example, mine)
	for i, f := range files {
		if files[i].Text, err = render(f, literals); err != nil {
			return Site{}, exit.With(exit.Software, err)
		}
	}
	return Site{Files: files, Nodes: mine.nodes}, nil
}

// settle gives each variable its answer or its default.
func (t *Template) settle(answers map[string]string) (*settings, error) {
	s := newSettings()
	var wrong []error
	for _, v := range t.Variables {
		text, given := answers[v.Name]
		if !given {
			text = s.expand(v.Default)
		}
		if !s.uses(v) {
			if given && wrong == nil {
				wrong = append(wrong, fmt.Errorf("%s does not apply to this site: it is only used with %s", v.Name, v.When()))
			}
		} else if err := s.set(v, text); err != nil && (given || !strings.Contains(text, "{")) { // else what it builds on is wrong
			wrong = append(wrong, err)
		}
	}
	return s, errors.Join(wrong...)
}

// read gives the example's files.
func (t *Template) read() ([]File, error) {
	var files []File
	for _, name := range t.files {
		err := fs.WalkDir(examples.Files, path.Join(t.dir, name), func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			text, err := examples.Files.ReadFile(p)
			files = append(files, File{strings.TrimPrefix(p, t.dir+"/"), string(text)})
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
