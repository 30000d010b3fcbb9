package template

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file says where the application of lamp-pair comes from, and plans the way from one source to another. Upstream's WordPress is
// an own site that the template has filled: in the values, app is "own" for both, and only app_source tells them apart.

// The values of the variable app.
const (
	upstreamApp = "upstream"
	packagedApp = "wordpress"
	ownApp      = "own"
)

const (
	upstreamArchive = "https://wordpress.org/latest.tar.gz"
	versionFile     = "/wp-includes/version.php"
	// Staging is where the shell unpacks an archive, and where datastep.CreateSite finds the files of a new site.
	Staging = "/var/cache/systole-site"
	// AdminSecret has the first password of WordPress's administrator, under one name for either source.
	AdminSecret = "wordpress admin_password"
)

var (
	appNames = oneOf(upstreamApp, packagedApp, ownApp)
	// application has the parts source, layout and installed.
	application = kind{appNames.what, func(s string) (value, error) {
		v, err := appNames.parse(s)
		v.parts = map[string]string{"source": s, "layout": ownApp, "installed": "yes"}
		switch s {
		case packagedApp:
			v.parts["layout"] = packagedApp
		case ownApp:
			v.parts["installed"] = "no"
		}
		return v, err
	}}
	archive = matching("a file or a URL", `^(https?://[\w.:\[\]-]+/[\w.~/+%=&?-]*|/[\p{L}\p{N} ()@,._~/+-]+)$`, "/root/wordpress.tar.gz")
)

// implyApp takes app from a variable that only one source has.
func implyApp(answers map[string]string) {
	switch {
	case answers["app"] != "":
	case answers["archive"] != "":
		answers["app"] = upstreamApp
	case answers["wordpress"] != "":
		answers["app"] = packagedApp
	}
}

// findApp takes the distribution's package if somebody has installed it.
func findApp(c Cluster, _ values) string {
	if slices.ContainsFunc(c.Machines, func(m inspect.Machine) bool { return hasFile(m, debianWordPress+versionFile) }) {
		return packagedApp
	}
	return upstreamApp
}

func hasFile(m inspect.Machine, path string) bool {
	_, has := m.Files[path]
	return has
}

// archiveFile is "" unless the archive is a file.
func (v values) archiveFile() string {
	if strings.HasPrefix(v["archive"], "/") {
		return v["archive"]
	}
	return ""
}

// createData plans the step that creates the database and the site's files.
func (p *planner) createData(s side, what string) {
	step := Step{What: what, Action: s.createSiteAction()}
	step.Archive = p.values["archive"]
	switch file := p.values.archiveFile(); {
	case step.Archive == "":
	case file == "":
		step.What += ", with WordPress downloaded from " + step.Archive
	case hasFile(s.Machine, file):
		step.What += ", with WordPress from " + file
	default:
		p.refuse("archive: %s does not exist on %s, which creates the site's data; copy it there, or specify a URL", file, s.Node)
	}
	p.add(s.Machine, step)
}

// Conversion gives a running site the files of WordPress itself. One of its fields is set.
type Conversion struct {
	Archive string // a file or a URL
	Package string // the directory of the distribution's WordPress
}

// String describes the conversion as a step.
func (c Conversion) String() string {
	const what = "%s into " + ownDir + ", and serve the site from there with its articles, uploads, plugins and settings"
	switch {
	case c.Package != "":
		return fmt.Sprintf(what, "copy "+c.Package)
	case strings.HasPrefix(c.Archive, "/"):
		return fmt.Sprintf(what, "unpack "+c.Archive)
	}
	return fmt.Sprintf(what, "download "+c.Archive+", unpack it")
}

// Conversion returns the one that this machine has to make before its files are revised. c is the cluster as it is now.
func (u Update) Conversion(c Cluster) (Conversion, bool) {
	switch {
	case !u.Active, u.follows, u.LeavesPackage() && isConverted(c):
		return Conversion{}, false
	case u.getsArchive():
		return Conversion{Archive: u.To.values["archive"]}, true
	}
	return Conversion{Package: u.From.values["wordpress"]}, u.LeavesPackage()
}

// LeavesPackage says that the site stops using the distribution's WordPress.
func (u Update) LeavesPackage() bool {
	return u.From.values["app"] == packagedApp && u.To.values["app"] == ownApp
}

func (u Update) getsArchive() bool {
	return u.To.values["archive"] != "" && u.To.values["archive"] != u.From.values["archive"]
}

// isConverted goes by the cluster's configuration, which is ahead of the saved answers while an update is unfinished.
func isConverted(c Cluster) bool {
	return slices.Contains(c.Resources, "app") && !slices.Contains(c.Resources, "wordpress")
}

// checkDirection refuses an update to the distribution's WordPress from anything else.
func checkDirection(c Cluster, from, to string) error {
	switch {
	case to != packagedApp:
	case from != packagedApp:
		return exit.Errorf(exit.Unsatisfied, "a site with app=%s cannot go back to the distribution's WordPress; crm site restore accepts its earlier backups", from)
	case isConverted(c):
		return exit.Errorf(exit.Unsatisfied, "the site's conversion is not finished; run the command again with app=upstream or app=own, as before")
	}
	return nil
}

// CheckRoot refuses a conversion after which the owner's edits would keep the web server on the distribution's WordPress.
func (u Update) CheckRoot(revisions []Revision) error {
	if !u.LeavesPackage() {
		return nil
	}
	for _, r := range revisions {
		needsRoot := r.Path == webFiles[u.To.values["web"]][0].path || r.Path == apacheTLSFile.path && u.To.values["scheme"] == "https"
		if needsRoot && rootIn(r.After, "") == "" {
			return exit.Errorf(exit.Unsatisfied, "nothing was changed: %s would not serve the converted site; put the file or its document root back as the template wrote it", r.Path)
		}
	}
	return nil
}

// webFilesOfPeer sorts the files without which the other machine cannot serve a converted site: those that this machine's may
// replace, and those in which it has edits of its own.
func (u Update) webFilesOfPeer(c Cluster) (replaceable, edited []string) {
	if !u.LeavesPackage() || !u.Active || u.Next == "" {
		return nil, nil
	}
	here, _ := c.machine(u.To.peerOf(u.Next))
	peer, _ := c.machine(u.Next)
	for _, f := range u.To.needs.files {
		if f.activate == "" && f != apacheTLSFile {
			continue
		}
		switch peer.Files[f.path].Checksum {
		case here.Files[f.path].Checksum, inspect.Checksum(u.From.text(f)):
			replaceable = append(replaceable, f.path)
		default:
			edited = append(edited, f.path)
		}
	}
	return replaceable, edited
}

// handToPeer lets the site fail over before the other machine has been updated.
func (u Update) handToPeer(c Cluster) []Step {
	paths, _ := u.webFilesOfPeer(c)
	if paths == nil {
		return nil
	}
	return []Step{{
		What:   "copy the servers' new files to " + u.Next + ", so that the site can fail over",
		Script: "crm cluster copy --yes --to " + u.Next + " " + strings.Join(paths, " "),
	}}
}

func (u Update) conversionWarnings(c Cluster) []string {
	_, edited := u.webFilesOfPeer(c)
	if edited == nil {
		return nil
	}
	return []string{fmt.Sprintf("%s has its own edits in %s, so it may not be able to serve the site until you run %s there",
		u.Next, strings.Join(edited, " and "), u.To.template.Command("--update"))}
}

// Renames says that the site gets another host name.
func (u Update) Renames() bool { return u.From.URL() != u.To.URL() }

// URL is the address of a site of lamp-pair.
func (s Site) URL() string { return s.values["scheme"] + "://" + s.values["host"] }

// Webroot is the document root that the template has set, relative to an own site's directory.
func (l Lamp) Webroot() string { return l.values["webroot"] }
