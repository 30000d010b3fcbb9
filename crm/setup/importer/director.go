package importer

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// This file models the configuration language of the agent ocf:systole:ipvs, such as "virtual tcp 192.0.2.1:80; real
// 10.0.0.1:80; check http". Each word carries its source line, so that the report can say what became of that line.

// Director is an imported IPVS director: the contents of the agent's parameter "services", and its connection sync.
type Director struct {
	Timeouts Statement // nil: none
	Services []Service
	Sync     Sync
}

// Sync configures the IPVS connection sync daemons.
type Sync struct {
	At        Place
	Interface string // "": no sync daemons
	// NodeInterfaces has the interface by node, if the directors name it differently.
	NodeInterfaces map[string]string
	ID             int
	Group          netip.Addr
	MaxLen         int
}

// Service is a virtual service. Its first statement is "virtual", and the others are its servers and checks.
type Service struct {
	At    Place
	Addr  netip.Addr // the virtual IP; zero for a service that is selected by a firewall mark
	Lines []Statement
}

// Word is one word of a [Statement], with the source line that it comes from.
type Word struct {
	At   Place
	Text string
	// Silent is true for a word that is not written, but only marks its source line as imported, such as the default weight=1.
	Silent bool
}

// Statement is one line of the director's configuration.
type Statement []Word

func (s Statement) String() string {
	words := make([]string, 0, len(s))
	for _, w := range s {
		if !w.Silent {
			words = append(words, w.Text)
		}
	}
	return strings.Join(words, " ")
}

// With adds an option, or replaces the one of the same name, because the last setting in a file wins.
func (s Statement) With(w Word) Statement {
	name, _, _ := strings.Cut(w.Text, "=")
	if i := s.Option(name); i >= 0 {
		return slices.Replace(slices.Clone(s), i, i+1, w)
	}
	return append(s, w)
}

// Option returns the index of the option with this name, or -1.
func (s Statement) Option(name string) int {
	return slices.IndexFunc(s, func(w Word) bool { n, _, _ := strings.Cut(w.Text, "="); return n == name })
}

// Option formats NAME=VALUE for a [Statement], with quotes if necessary.
func Option(name, value string) string {
	if value != "" && !strings.ContainsAny(value, " \t\"'\\;#") {
		return name + "=" + value
	}
	return name + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
}

// Name returns the service's key, such as "tcp 192.0.2.1:80" or "fwmark 1".
func (s Service) Name() string {
	w := strings.Fields(s.Lines[0].String())
	if len(w) > 3 && w[3] == "family=ipv6" {
		return strings.Join(w[1:4], " ")
	}
	return strings.Join(w[1:min(3, len(w))], " ")
}

// Define adds the director to a configuration, and reports its source lines as imported. Without connection sync, it returns a
// primitive to put into a group. With sync, the standby must run it too, so it returns a promotable clone, for [Config.Follow].
func (d Director) Define(c *Config, r *Report, id string) (resourceID string, promotable bool) {
	var lines []string
	add := func(s Statement) {
		lines = append(lines, s.String())
		for _, w := range s {
			r.Taken(w.At)
		}
	}
	if d.Timeouts != nil {
		add(d.Timeouts)
	}
	for _, s := range d.Services {
		for _, l := range s.Lines {
			add(l)
		}
	}
	words := []string{"ocf:systole:ipvs", Break, "params", longValue("services", lines)}
	if d.Sync.Interface == "" {
		return c.Define(Object{Kind: "primitive", ID: id, Words: append(words, Break, "op monitor", "interval=5s", "timeout=20s")}), false
	}
	r.Taken(d.Sync.At)
	words = append(words, Break)
	if d.Sync.NodeInterfaces == nil {
		words = append(words, Set("sync_interface", d.Sync.Interface))
	}
	words = append(words, Set("sync_id", fmt.Sprint(d.Sync.ID)))
	if d.Sync.Group.IsValid() {
		words = append(words, Set("sync_group", d.Sync.Group.String()))
	}
	if d.Sync.MaxLen > 0 {
		words = append(words, Set("sync_maxlen", fmt.Sprint(d.Sync.MaxLen)))
	}
	words = append(words, PerNode("sync_interface", d.Sync.NodeInterfaces)...)
	words = append(words, Break, "op monitor", "role=Promoted", "interval=5s", "timeout=20s", Break, "op monitor", "role=Unpromoted", "interval=6s", "timeout=20s")
	prim := c.Define(Object{Kind: "primitive", ID: id, Words: words})
	return c.Define(Object{Kind: "clone", ID: prim + "s", Words: []string{prim, "meta", "promotable=true", "promoted-max=1", "clone-max=2", "interleave=true"}}), true
}

// PerNode returns the "params rule" clauses that give a parameter a different value on each node.
func PerNode(name string, values map[string]string) []string {
	var words []string
	for _, node := range slices.Sorted(maps.Keys(values)) {
		words = append(words, Break, "params rule", "#uname", "eq", Quote(node), Set(name, values[node]))
	}
	return words
}

// Follow colocates a resource with the promoted instance of a clone, and starts it after the promotion.
func (c *Config) Follow(rsc, clone string) {
	c.Define(Object{Kind: "colocation", ID: rsc + "-with-" + clone, Words: []string{"inf:", rsc, clone + ":Promoted"}})
	c.Define(Object{Kind: "order", ID: clone + "-before-" + rsc, Words: []string{"Mandatory:", clone + ":promote", rsc + ":start"}})
}

// longValue formats a parameter whose statements are joined by semicolons, each on its own continuation line.
func longValue(name string, lines []string) string {
	quoted := make([]string, len(lines))
	for i, l := range lines {
		quoted[i] = strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(l)
	}
	return name + `="` + strings.Join(quoted, ";"+Break+"  ") + `"`
}
