// Package lamp is the template lamp-pair: WordPress or another PHP site on two machines, with its database and uploads on
// mirrored or NFS storage. The pair can grow into a farm, which adds web and PHP machines behind LVS.
//
// The commands of crm site know such a site through [Setup].
package lamp

import (
	"cmp"
	"embed"
	"path"
	"slices"
	"strings"

	"systole/agents/support/substitute"
	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/servers"
)

//go:embed texts
var files embed.FS

var texts = template.NewTexts(files)

var Template = &template.Template{
	Name: catalog.LampTemplate,
	Short: "Two machines: WordPress or another PHP site, with Apache or nginx and MariaDB or MySQL, " +
		"on a mirrored disk or an NFS server; can grow into a farm behind LVS",
	Noun:           "site",
	Main:           []catalog.Resource{catalog.WordPress, catalog.App},
	New:            func() template.Values { return &Values{} },
	Imply:          imply,
	UpgradeAnswers: upgradeAnswers,
}

const (
	// ChallengeDir is certbot's web root. It is outside the site, whose .htaccess might block the ACME challenges.
	ChallengeDir = "/var/www/systole-acme"
	// Staging is where an archive is unpacked, and where datastep.CreateSite finds the files of a new site.
	Staging = "/var/cache/systole-site"
	// AdminSecret names the secret with the initial password of WordPress's administrator, as "RESOURCE PARAMETER".
	AdminSecret = "wordpress admin_password"

	debianWordPress = "/usr/share/wordpress"
	versionFile     = "/wp-includes/version.php"
	storageMark     = "/etc/systole/site/storage"
	ownDir          = catalog.LampDir + "/www"
)

// SubstituteMarker is a file that exists on the farm machines which mount the site over NFS as a substitute for the real
// storage. It distinguishes them from the active machine, since both have the site's directories.
var SubstituteMarker = substitute.ClaimFile(substitute.DefaultDir, catalog.Lamp.ID(catalog.Data))

func (v *Values) Workload() template.Workload { return template.StatefulWorkload }

func (v *Values) IsActive(m inspect.Machine) bool {
	return template.HasFile(m, catalog.LampDatabaseDir) && !template.HasFile(m, SubstituteMarker)
}

// HasOwnFiles reports whether the application's code is on the site's storage, rather than in the distribution's package.
func (v *Values) HasOwnFiles() bool { return v.App != Packaged }

// IsMySQL reports whether the database server is MySQL rather than MariaDB.
func (v *Values) IsMySQL() bool { return strings.HasPrefix(path.Base(v.Database), "mysql") }

// Volume is the site's file system. PHP never syncs a file, so a disk is mounted with the option sync.
func (v *Values) Volume() template.Volume {
	volume := v.NewVolume(catalog.LampDir, storageMark, "noatime,sync")
	if v.IsFarm() && v.Storage.IsNFS() {
		volume.Options += "," + v.FreshOptions()
	}
	return volume
}

func (v *Values) Docroot() string {
	if v.HasOwnFiles() {
		return path.Join(ownDir, v.Webroot)
	}
	return v.WordPress
}

// Content is WordPress's directory for uploads, plugins and themes.
func (v *Values) Content() string {
	if v.HasOwnFiles() {
		return v.Docroot() + "/wp-content"
	}
	return catalog.LampDir + "/wp-content"
}

func (v *Values) Challenges() string { return ChallengeDir }

// archiveFile returns the archive's path, or "" if the archive is a URL.
func (v *Values) archiveFile() string {
	if strings.HasPrefix(v.Archive, "/") {
		return v.Archive
	}
	return ""
}

// URLIn returns the site's URL from the CIB, or "" if the site is not loaded.
func URLIn(c template.Cluster) string {
	return cmp.Or(c.URLs[catalog.Lamp.ID(catalog.WordPress)], c.URLs[catalog.Lamp.ID(catalog.App)])
}

// Displaced returns the distribution's web and database units, mapped to this template, if the cluster has a lamp-pair site. The
// site runs those servers through resource agents, so no other site may use the units.
func Displaced(c template.Cluster) map[string]catalog.Template {
	answers := c.ForSite(catalog.Lamp).LastPrepared().Answers
	if answers == "" || URLIn(c) == "" {
		return nil
	}
	web := servers.Apache
	if form.Read(answers)[webVariable] == string(Nginx) {
		web = servers.Nginx
	}
	displaced := map[string]catalog.Template{}
	for _, unit := range slices.Concat(web.Units, servers.MySQL.Units) {
		displaced[unit] = catalog.LampTemplate
	}
	return displaced
}

func (v *Values) Questions(template.Cluster) inspect.Questions {
	q := inspect.Questions{Users: slices.Clone(webUsers)}
	q.Files = []string{catalog.LampDatabaseDir, SubstituteMarker, debianWordPress + versionFile, v.archiveFile()}
	q.Files = append(q.Files, inspect.PHPProgram)
	q.Files = slices.Concat(q.Files, servers.MySQL.Programs, stacks[Apache].server.Files, stacks[Nginx].server.Files)
	for _, node := range v.farmNodes() {
		v.roleNeeds(node).AddQuestions(&q)
	}
	return q
}

// startOrder says whether the members of the site's group start in parallel or one after the other.
type startOrder string

const (
	startParallel startOrder = "parallel"
	startSerial   startOrder = "serial"
)

func (v *Values) configuration(s startOrder) string {
	return texts.Render("lamp-pair.crm", struct {
		*Values
		Parallel bool
	}{v, s == startParallel})
}

func (v *Values) Design() (template.Design, error) {
	if v.Edition == firstEdition && v.HasOwnFiles() {
		return template.Design{}, exit.Errorf(exit.Usage, "this site already runs WordPress; to convert it, run %s",
			v.Names().Command("--update app="+string(v.App)))
	}
	if err := v.checkFarm(); err != nil {
		return template.Design{}, exit.With(exit.DataErr, err)
	}
	d := template.Design{
		Configuration: v.configuration(startParallel), Afterwards: texts.Render("lamp-pair.txt", v),
		SameFiles: v.SameFiles(), Secrets: v.secrets(), Needs: v.needs(),
		Volume: v.Volume(), SmallestDisk: template.SmallestDisk,
		ClientPorts:            []template.ClientPort{"80/tcp", "443/tcp"},
		IsMisreadByOldReleases: strings.ContainsAny(v.Title, `"\`), // the frozen texts do not quote the title
	}
	d.SuccessMessage = "WordPress answers at http://" + v.Host + "/"
	if v.App == Own {
		d.SuccessMessage = "An empty site answers at http://" + v.Host + "/"
	}
	for _, f := range v.siteFiles() {
		file := template.File{Path: f.path, Text: texts.Render(f.name, v)}
		d.Files = append(d.Files, template.SiteFile{File: file, Check: f.check})
	}
	if v.Edition != firstEdition {
		d.Attribute = v.Names().Attribute()
		d.PrepareSteps = []template.Step{v.enableStep()}
	}
	if v.IsFarm() {
		v.addFarm(&d)
	}
	return d, nil
}

func (v *Values) enableStep() template.Step {
	const what = "enable the site's timers, and what the web server needs"
	return template.Step{What: what, Script: texts.Render("enable.sh", v)}
}

func (v *Values) secrets() (all []string) {
	switch v.App {
	case Packaged:
		all = []string{"wordpress db_password", AdminSecret}
	case Upstream:
		all = []string{AdminSecret}
	}
	if v.IsMySQL() {
		all = append(all, "db test_passwd")
	}
	return all
}

func (v *Values) Warnings(template.Cluster) []string { return nil }
