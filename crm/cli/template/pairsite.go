package template

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	text "text/template"

	"systole/crm/clitext"
	"systole/crm/exit"
	"systole/crm/options"
	"systole/crm/service/fencesetup"
	"systole/crm/service/inspect"
)

// This file renders a site for two machines. It has too many variants to be an example with other literals, so its files are Go templates.

//go:embed sites farm service edition1 edition2
var siteFiles embed.FS

var (
	siteTexts = sync.OnceValue(func() *text.Template { return parseTexts("sites/*", "farm/*", "service/*") })
	// formerTexts have the files of lamp-pair's earlier editions in place of today's.
	formerTexts = map[string]func() *text.Template{
		firstEdition:  sync.OnceValue(func() *text.Template { return parseTexts("sites/*", "farm/*", "edition2/*", "edition1/*") }),
		secondEdition: sync.OnceValue(func() *text.Template { return parseTexts("sites/*", "farm/*", "edition2/*") }),
	}
)

func parseTexts(patterns ...string) *text.Template {
	functions := text.FuncMap{"split": items, "host": host, "mysql": isMySQL, "script": fencesetup.ScriptText}
	functions["private"] = privatePatterns
	functions["members"] = membersIn
	functions["places"] = values.places
	functions["instances"] = instancesOn
	functions["id"] = idPart
	functions["words"] = func(list string) string { return strings.Join(items(list), " ") }
	functions["uuid"] = uuidOf
	functions["installer"] = func() string { return installerPattern }
	return text.Must(text.New("").Option("missingkey=error").Funcs(functions).ParseFS(siteFiles, patterns...))
}

// items are those of a variable that is a list, or none.
func items(list string) []string {
	if list == "none" || list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

// values are the variables and their parts, by names that a Go template can use: admin_email, storage_kind, nodes_1.
type values map[string]string

// render fills in a file of sites/. The tests render all of them in all variants, so an error is a bug.
func (v values) render(name string) string {
	texts := siteTexts
	if former, found := formerTexts[v["edition"]]; found {
		texts = former
	}
	var b strings.Builder
	if err := texts().ExecuteTemplate(&b, name, v); err != nil {
		panic(err)
	}
	return strings.TrimLeft(b.String(), "\n")
}

// with returns the values and one more.
func (v values) with(name, value string) values {
	v = maps.Clone(v)
	v[name] = value
	return v
}

// host is an address as it is written before a port.
func host(address string) string {
	if strings.Contains(address, ":") {
		return "[" + address + "]"
	}
	return address
}

// pairSite makes the site of settled values.
func (t *Template) pairSite(s *settings, today string) (Site, error) {
	v := s.flat().with("template", t.Name).with("today", today)
	if t.pair.check != nil {
		if err := t.pair.check(v); err != nil {
			return Site{}, exit.With(exit.DataErr, err)
		}
	}
	t = t.named(v["name"])
	v["noun"] = t.Noun()
	v["prefix"] = t.prefix()
	v["group"] = cmp.Or(t.site, unnamedGroup)
	v["attribute"] = t.key()
	v["stores"], v["stateless"] = "", ""
	switch {
	case t.stores():
		v["stores"] = "yes"
	case v["runs"] != "once": // no data is tied to the address, so it need not wait for fencing
		v["stateless"] = "yes"
	}
	if t.pair.derive != nil {
		v = t.pair.derive(v)
	}
	site := Site{Nodes: s.nodes, template: t, values: v, needs: t.pair.needs(v), Files: []File{{"site.crm", v.render(t.Name + ".crm")}}}
	n := &site.needs
	n.addresses = append(n.addresses, v["address"])
	if v["tiebreaker"] != "none" {
		n.hosts = append(n.hosts, v["tiebreaker"])
	}
	if v["fencing"] == "ipmi" {
		n.packages = append(n.packages, debian{"fence-agents", []string{"/usr/sbin/fence_ipmilan"}}, debian{"ipmitool", []string{"/usr/bin/ipmitool"}})
	}
	for _, f := range n.files {
		site.Files = append(site.Files, File{path.Join("files", f.path), v.render(f.name)})
	}
	var answers strings.Builder
	for _, variable := range t.Variables {
		value, used := s.values[variable.Name]
		implied := value.text == s.expand(variable.Default) && variable.implicit()
		if used && !implied {
			fmt.Fprintf(&answers, "%s=%s\n", variable.Name, value.text)
		}
	}
	site.answers = File{path.Join(inspect.AnswersDir, t.key()), answers.String()}
	return site, nil
}

// Price says what happens when a machine fails, and what that may cost.
func (s Site) Price(c Cluster) string {
	v := s.values.with("voters", fmt.Sprint(min(c.Voters, 3)))
	policy := c.Options.UnfencedTakeover()
	if policy == options.TakeoverUnchosen && v.further() != nil {
		policy = options.TakeoverOnConfirmation // as crashSettings will choose
	}
	v["confirms"] = fmt.Sprint(c.Voters > 2 && policy == options.TakeoverOnConfirmation)
	v["tiebreaker"] = s.tiebreaker(c)
	return strings.TrimSpace(v.render("price.txt"))
}

// Afterwards says what a person does when the site is loaded.
func (s Site) Afterwards() string { return s.values.render(s.template.Name + ".txt") }

// statements returns the arguments of the script's statements that begin with one of some keywords.
func (s Site) statements(keywords ...string) (found [][]string) {
	all, _ := clitext.Statements(s.Script()) // the tests read all variants
	for _, st := range all {
		if slices.Contains(keywords, st.Keyword()) {
			found = append(found, st.Args())
		}
	}
	return found
}

// Named returns the ids of what the script defines with some keywords, such as primitive.
func (s Site) Named(keywords ...string) (ids []string) {
	for _, args := range s.statements(keywords...) {
		ids = append(ids, args[0])
	}
	return ids
}

// Generates says whether a secret, "RESOURCE PARAMETER", is a password that nobody has to choose.
func (s Site) Generates(secret string) bool { return slices.Contains(s.needs.secrets, secret) }
