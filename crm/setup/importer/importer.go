// Package importer has what the importers of "crm import" share. Each package below it translates the files of one
// program (keepalived, ldirectord, ipvsadm, Piranha, Heartbeat, Pacemaker) into crm configure syntax.
//
// An importer is a pure function: the shell reads the files, and supplies included ones through an [Opener]. The result
// is a [Config], and a [Report] that says for every source line what became of it, even after a syntax error.
package importer

import (
	"fmt"
	"slices"
	"strings"
)

type File struct {
	Name string
	Text string
	// Guessed is true if nothing was at the requested path, and the [Opener] chose a file whose path ends the same way.
	Guessed bool
	// NotExecutable is true if the [Opener] knows that the file has no execute permission.
	NotExecutable bool
}

// Opener returns the files that name, which may be a glob pattern, refers to from within the file called from.
type Opener func(from, name string) ([]File, error)

// Lines returns the file's lines without their line endings.
func (f File) Lines() []string {
	lines := strings.Split(strings.TrimSuffix(f.Text, "\n"), "\n")
	for i, l := range lines {
		lines[i] = strings.TrimSuffix(l, "\r")
	}
	return lines
}

// Result is what an importer made of its source.
type Result struct {
	Config Config
	Report *Report
	// Nodes are the machines of the old site, as far as the source names them.
	Nodes []string
	// Err reports syntax errors in the source. Whatever could be read is still in Config.
	Err error
}

// Config is a configuration under construction: objects in the order in which they were defined.
type Config struct {
	objects  []Object
	index    map[string]int // the position in objects, by ID
	numbers  map[string]int // for each requested ID, the last numeric suffix that was added to make it unique
	verbatim string         // text that precedes the objects
}

// Verbatim returns a configuration that consists of finished crm text, which must define resources.
func Verbatim(text string) Config { return Config{verbatim: text} }

// Object is one statement of crm configure.
type Object struct {
	Kind, ID string
	// Words follow the id, already quoted where needed.
	Words []string
}

// Define adds an object, and returns its ID, which gets a numeric suffix if it is already in use.
func (c *Config) Define(o Object) (id string) {
	if c.index == nil {
		c.index, c.numbers = map[string]int{}, map[string]int{}
	}
	wanted := SanitizeID(o.ID)
	for id = wanted; c.Defined(id); {
		c.numbers[wanted] = max(2, c.numbers[wanted]+1)
		id = fmt.Sprintf("%s-%d", wanted, c.numbers[wanted])
	}
	o.ID, c.index[id] = id, len(c.objects)
	c.objects = append(c.objects, o)
	return id
}

func (c *Config) Extend(id string, words ...string) {
	o := &c.objects[c.index[id]]
	o.Words = slices.Concat(o.Words, words)
}

func (c *Config) Defined(id string) bool {
	_, ok := c.index[id]
	return ok
}

// Empty reports whether the configuration has nothing but properties and defaults.
func (c *Config) Empty() bool {
	return c.verbatim == "" && !slices.ContainsFunc(c.objects, func(o Object) bool { return !optionSets[o.Kind] })
}

func (c *Config) Objects() []Object { return slices.Clone(c.objects) }

// optionSets are the kinds of objects whose ID is followed by a colon.
var optionSets = map[string]bool{"property": true, "rsc_defaults": true, "op_defaults": true}

// Text returns the configuration in the form that "crm configure load update FILE" reads.
func (c *Config) Text() string {
	var b strings.Builder
	b.WriteString(c.verbatim)
	for _, o := range c.objects {
		b.WriteString(o.Kind + " " + o.ID)
		if optionSets[o.Kind] {
			b.WriteByte(':')
		}
		for _, w := range o.Words {
			b.WriteByte(' ')
			b.WriteString(w)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// Script returns heading, followed by the configuration as a script for "crm -f".
func (c *Config) Script(heading string) string {
	if len(c.objects) == 0 && c.verbatim == "" {
		return heading
	}
	return heading + "\nconfigure\n" + c.Text() + "commit\n"
}

// Break is a word that continues a statement on the next line.
const Break = "\\\n       "

// Set formats NAME=VALUE for crm configure.
func Set(name, value string) string { return name + "=" + Quote(value) }

// Quote writes a value as one word of crm configure.
func Quote(s string) string {
	if s != "" && strings.IndexFunc(s, needsQuotes) < 0 {
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// needsQuotes reports whether a character may not appear in an unquoted word.
func needsQuotes(r rune) bool {
	alphanumeric := r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
	return !alphanumeric && !strings.ContainsRune("-_./:", r)
}

// SanitizeID makes a valid XML ID of a name, by replacing other characters with dashes.
func SanitizeID(s string) string {
	id := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '_', r == '.':
			return r
		}
		return '-'
	}, s)
	if id == "" || id[0] >= '0' && id[0] <= '9' || id[0] == '-' || id[0] == '.' {
		id = "x-" + id
	}
	return strings.TrimRight(id, "-.")
}
