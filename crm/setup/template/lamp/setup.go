package lamp

import (
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// Setup describes an installed site for the commands of crm site. Get it from [ReadSetup] or [SetupOf].
type Setup struct {
	Outdated bool // release 1.0.0 made the site, and it was never updated
	OwnApp   bool // the application's code is on the storage, and not from a package
	IsFarm   bool
	Address  string   // as it is written in a URL
	Names    []string // the host name, which may be the address, and its aliases
	Nginx    bool
	WebUser  string
	// Webroot is the document root that the template has set, relative to an own site's directory.
	Webroot  string
	Database string // the server's program
	MySQL    bool
	// ServerFiles are the patterns of the configuration of the web server, PHP and the database.
	ServerFiles []string

	content     string
	virtualHost template.File // as the template wrote it
}

// Reader returns the text of a file, and "" for one that does not exist.
type Reader func(path string) (string, error)

// ReadSetup reads what this machine has saved. found is false if it has no site.
func ReadSetup(read Reader) (s Setup, found bool, err error) {
	answers, err1 := read(Template.AnswersFile())
	record, err2 := read(Template.RecordFile())
	if err := errors.Join(err1, err2); err != nil || answers == "" {
		return Setup{}, false, err
	}
	site, err := Template.SiteOn(inspect.Machine{Answers: answers, Rendered: &record})
	s, _ = SetupOf(site)
	return s, true, err
}

// SetupOf returns the Setup of a site, or false if the site belongs to another template.
func SetupOf(site template.Site) (Setup, bool) {
	v, ours := site.Values.(*Values)
	if !ours {
		return Setup{}, false
	}
	return setupOf(v, site.Rendered), true
}

func setupOf(v *Values, r template.Rendering) Setup {
	file := stacks[v.Web].files[0].path
	return Setup{
		Outdated: v.Edition == firstEdition, OwnApp: v.HasOwnFiles(), IsFarm: v.IsFarm(),
		Address: form.AsHost(v.Address), Names: append([]string{v.Host}, v.Aliases...),
		Nginx: v.Web == Nginx, WebUser: v.WebUser, Webroot: v.Webroot, Database: v.Database, MySQL: v.IsMySQL(),
		ServerFiles: v.serverFiles(),
		content:     v.Content(), virtualHost: template.File{Path: file, Text: r.Text(file)},
	}
}

// Share returns the step that prepares newly imported files for a farm.
func (s Setup) Share() template.Step {
	share := datastep.Share{Dir: catalog.LampDir, Content: s.content}
	return template.Step{What: "prepare the files for the farm", Action: share}
}

// Served describes the web server's current configuration files, which may have been edited since the template wrote them.
type Served struct {
	// Root and TLSRoot are the document roots for HTTP and HTTPS, relative to the site's directory.
	Root, TLSRoot string
	// Rules is the configuration without its comments.
	Rules string
}

// ClosesInstaller reports whether the web server refuses WordPress's installer.
func (s Served) ClosesInstaller() bool { return strings.Contains(s.Rules, installerPattern) }

// HasNetworkRules reports whether the configuration has the rewrite rules for a WordPress multisite network.
func (s Served) HasNetworkRules() bool { return strings.Contains(s.Rules, sharedFilePattern) }

// Names are the host names in the configuration, which may be wildcards.
func (s Served) Names() (names []string) {
	directive := regexp.MustCompile(`(?im)^\s*(?:server_?name|ServerAlias)\s+([^;\n]+)`)
	for _, m := range directive.FindAllStringSubmatch(s.Rules, -1) {
		names = append(names, strings.Fields(m[1])...)
	}
	return names
}

// ReadServed reads the web server's files.
func (s Setup) ReadServed(read Reader) (Served, error) {
	plain, err := read(s.virtualHost.Path)
	root := rootIn(plain, s.Webroot)
	served := Served{Root: root, TLSRoot: root, Rules: regexp.MustCompile(`(?m)^\s*#.*`).ReplaceAllString(plain, "")}
	if err != nil || s.Nginx {
		return served, err
	}
	secure, err := read(apacheTLSFile.path)
	served.TLSRoot = rootIn(secure, root)
	return served, err
}

// rootIn returns the document root in a web server configuration, relative to ownDir, or otherwise if it has none there.
func rootIn(config, otherwise string) string {
	const pattern = `(?m)^\s*(?i:DocumentRoot|root)\s+["']?` + ownDir + `(/[^\s"';]*)?[\s"';]`
	m := regexp.MustCompile(pattern).FindStringSubmatch(config)
	if m == nil {
		return otherwise
	}
	return path.Join(".", path.Clean("/"+m[1]))
}

// CheckTLSHost returns an error if the owner has added lines to Apache's HTTP virtual host that its HTTPS host lacks,
// because they would stop applying when visitors are redirected.
func (s Setup) CheckTLSHost(read Reader) error {
	if s.Nginx {
		return nil
	}
	plain, err1 := read(apacheFile.path)
	secure, err2 := read(apacheTLSFile.path)
	virtualHost, _, _ := strings.Cut(plain, "</VirtualHost>")
	missing := template.Without(settingsIn(virtualHost), settingsIn(s.virtualHost.Text+secure))
	if err := errors.Join(err1, err2); err != nil || len(missing) == 0 {
		return err
	}
	return exit.Errorf(exit.Unsafe, "your edits in %s would not apply to HTTPS:\n    %s\n"+
		"on both machines, delete those that redirect to HTTPS, and add the others to %s; "+
		"or go on without them with crm -F", apacheFile.path, strings.Join(missing, "\n    "), apacheTLSFile.path)
}

// settingsIn returns the lines that are neither empty nor comments, without their indentation.
func settingsIn(config string) (settings []string) {
	for line := range strings.Lines(config) {
		settings = append(settings, strings.TrimSpace(line))
	}
	return slices.DeleteFunc(settings, func(line string) bool { return line == "" || line[0] == '#' })
}
