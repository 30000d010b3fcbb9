// Package frozen renders a site as the releases up to 1.2.0 did. They saved only their answers, so this is the base
// against which the first update of such a site is merged. Package template calls it.
//
// It is frozen: its output must never change, and it must use nothing of today's templates. So it has its own texts,
// and works on the saved strings as those releases did. The files in testdata were written by the released programs.
package frozen

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	text "text/template"

	"systole/crm/control/catalog"
)

//go:embed 1.0 1.1 1.2
var texts embed.FS

// Release names a directory of texts. Each has only the texts that differ from the next release's.
type Release string

const (
	release10 Release = "1.0"
	Release11 Release = "1.1"
	// Release12 is the last release that saved no record of its texts.
	Release12 Release = "1.2"
)

// Of infers from a site's saved answers (NAME=VALUE lines) which release wrote them. Only lamp-pair saves a version ("edition"),
// and a vip site without a check is from 1.0. Everything else is assumed to be from 1.2.
func Of(template catalog.Template, answers string) Release {
	saved := read(answers)
	switch {
	case template == catalog.LampTemplate && saved["edition"] == "2":
		return Release11
	case template == catalog.LampTemplate && saved["edition"] != "3":
		return release10
	case template == catalog.VIPTemplate && saved["check"] == "":
		return release10
	}
	return Release12
}

const (
	commonVariables = "address nodes interface fencing fence-options bmc bmc-user bmc-options watchdog tiebreaker notify " +
		"mail-server "
	storageVariables = "storage mirror drbd nfs-options after-crash takeover-deadline "
)

// alwaysSaved are the variables that these releases saved even with their defaults.
var alwaysSaved = map[catalog.Template]string{
	catalog.VIPTemplate: commonVariables + "service runs port check",
	catalog.LVSTemplate: commonVariables + "servers port forward gateway check scheduler",
	catalog.ServiceTemplate: commonVariables + storageVariables +
		"name exports units dirs from members clients export-options address-first port check mount-options minor",
	catalog.LampTemplate: commonVariables + storageVariables +
		"aliases app archive webroot title admin admin-email web web-user database wordpress edition",
}

// sometimesSaved are the other variables that these releases know.
var sometimesSaved = map[catalog.Template]string{
	catalog.VIPTemplate:     "name clone",
	catalog.ServiceTemplate: "hostnames",
	catalog.LampTemplate:    "hostnames host webs php directors share-address machines",
}

// Saves reports whether these releases expect a variable among the saved answers even if it has its default.
func Saves(template catalog.Template, variable string) bool {
	return slices.Contains(strings.Fields(alwaysSaved[template]), variable)
}

// readsCheck reports whether these releases accept the check among some answers.
func readsCheck(template catalog.Template, answers string) bool {
	words := []string{"", "tcp", "auto", "none", "alive"}
	if template == catalog.LVSTemplate {
		words = []string{"", "tcp"}
	}
	check := read(answers)["check"]
	isPage, _ := regexp.MatchString(`^/[A-Za-z0-9._~/+-]*$`, check) // the pattern is valid
	return isPage || slices.Contains(words, check)
}

// Site is a rendered configuration with its files. In accept-unfenced-data=, it has the placeholder TODAY instead of a date.
type Site struct {
	Configuration string
	Files         []File
}

type File struct{ Path, Text string }

// Render returns the site for complete, valid answers. known is false if they use a later variable or kind of check.
func (r Release) Render(template catalog.Template, answers string) (s Site, known bool) {
	if !readsCheck(template, answers) {
		return Site{}, false
	}
	v := values{}
	for name, value := range read(answers) {
		if !Saves(template, name) && !slices.Contains(strings.Fields(sometimesSaved[template]), name) {
			return Site{}, false
		}
		v[strings.ReplaceAll(name, "-", "_")] = value
	}
	v.derive(template)
	all := r.parse()
	render := func(name string) string {
		var b strings.Builder
		if err := all.ExecuteTemplate(&b, name, v); err != nil {
			panic(err) // the tests render all texts
		}
		return strings.TrimLeft(b.String(), "\n")
	}
	s.Configuration = render(string(template) + ".crm")
	for _, f := range r.files(template, v) {
		s.Files = append(s.Files, File{f.path, render(f.name)})
	}
	return s, true
}

func read(answers string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(answers) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			all[name] = value
		}
	}
	return all
}

// parse loads the texts of 1.2, and overrides them with those of each earlier release down to r.
func (r Release) parse() *text.Template {
	all := text.New("").Option("missingkey=error").Funcs(functions)
	for _, layer := range []Release{Release12, Release11, release10} {
		if layer >= r {
			own, _ := fs.Sub(texts, string(layer)) // the name is valid
			all = text.Must(all.ParseFS(own, "*"))
		}
	}
	return all
}

type source struct{ name, path string }

func (r Release) files(template catalog.Template, v values) (all []source) {
	if template == catalog.LampTemplate {
		all = r.lampFiles(v["web"])
	}
	if v["storage_kind"] == "disk" {
		all = append(all, source{"site.res", "/etc/drbd.d/systole-" + v["group"] + ".res"})
	}
	return all
}

func (r Release) lampFiles(web string) []source {
	all := []source{{"my.cnf", "/etc/systole/site/my.cnf"}}
	if web == "nginx" {
		all = append(all, source{"nginx.conf", "/etc/nginx/conf.d/systole-site.conf"},
			source{"php-fpm.conf", "/etc/systole/site/php-fpm.conf"})
	} else {
		all = append(all, source{"apache.conf", "/etc/apache2/sites-enabled/systole-site.conf"})
	}
	if r == release10 {
		return all
	}
	if web != "nginx" {
		all = append(all, source{"apache-tls.conf", "/etc/apache2/sites-enabled/systole-site-tls.conf"})
	}
	units := []string{"cron.service", "cron.timer", "renew.service", "renew.timer"}
	if r == Release12 {
		units = append(units, "backup.service", "backup.timer")
	}
	for _, unit := range units {
		all = append(all, source{unit, path.Join("/etc/systemd/system", "systole-site-"+unit)})
	}
	return all
}
