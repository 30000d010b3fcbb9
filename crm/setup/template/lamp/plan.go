package lamp

import (
	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

// This file plans --apply for the pair. Only one machine ever creates the site's data.

// planner is the common planner with this template's values.
type planner struct {
	*template.Planner
	v *Values
}

// Plan implements [template.Values].
func (v *Values) Plan(common *template.Planner) {
	p := planner{common, v}
	if !p.Loaded {
		p.Creator = p.creator()
		p.checkPHP(p.Cluster.Machine(v.Nodes.First))
		p.checkPHP(p.Cluster.Machine(v.Nodes.Second))
	}
	p.CheckCluster()
	p.CheckUIDs(p.Cluster.Machine(v.Nodes.First))
	p.PrepareMachines(p.prepareStorage)
	p.prepareFarm()
}

// creator chooses the machine that creates the data. Both machines compute the same result, so two concurrent runs do not both
// create it. A machine that already has the data is always chosen. Otherwise it is the one with the smaller disk, because DRBD
// refuses to copy to a smaller disk. With equal disks it is the first machine, unless that is already set up as the empty half
// of the mirror, or only the second has the WordPress archive.
func (p planner) creator() string {
	a, b := p.Side(p.Nodes.First), p.Side(p.Nodes.Second)
	file := p.v.archiveFile()
	onlySecondHasFile := template.HasFile(b.Machine, file) && !template.HasFile(a.Machine, file)
	firstCannot := a.Mark == datastep.SecondHalf || onlySecondHasFile
	preferSecond := b.Disk.Size < a.Disk.Size || b.Disk.Size == a.Disk.Size && firstCannot
	if a.Mark != datastep.HasData && (b.Mark == datastep.HasData || preferSecond) {
		return b.Node
	}
	return a.Node
}

func (p planner) prepareStorage(s template.Side) {
	const create = "create the database and the site's directories"
	name := s.Storage.Source
	creates := s.Node == p.Creator && s.Mark != datastep.HasData
	switch {
	case !creates:
		p.PlanSecondSide(s)
	case p.Storage.IsNFS() && p.Lost:
		p.createData(s, create+" in "+name+", unless the site is still there")
	case p.Storage.IsNFS():
		p.createData(s, create+" in "+name)
	case s.Mark == datastep.SecondHalf:
		p.Refuse("the site cannot be created on %s of %s, which was set up earlier as the second half of a mirror; "+
			"specify a blank disk with storage=", name, s.Node)
	case p.MayFormat(s):
		p.createData(s, "format the blank disk "+name+" as a mirror, and "+create+" on it")
	}
}

// createData plans the step that creates the database and the site's files.
func (p planner) createData(s template.Side, what string) {
	v := p.v
	create := datastep.CreateSite{
		Storage: s.Storage, Layout: v.layout(), Database: v.Database, Config: databaseFile.path, KeepsExisting: p.Lost,
	}
	if v.App == Upstream {
		create.Upstream = datastep.Upstream{
			Staged: Staging, Webroot: v.Webroot, Host: v.Host, Title: v.Title, Admin: v.Admin, AdminEmail: v.AdminEmail,
		}
	}
	switch file := v.archiveFile(); {
	case v.Archive == "": // the distribution's WordPress, or an own site
	case file == "":
		what += ", with WordPress downloaded from " + v.Archive
	case template.HasFile(s.Machine, file):
		what += ", with WordPress from " + file
	default:
		p.Refuse("archive: %s does not exist on %s, which creates the site's data; copy it there, or specify a URL",
			file, s.Node)
	}
	p.Add(s.Node, template.Step{What: what, Action: create, Archive: v.Archive})
}

// layout returns the step that adds the site's directories to the storage.
func (v *Values) layout() datastep.Layout {
	layout := datastep.Layout{Dir: catalog.LampDir, WebUser: v.WebUser, Server: datastep.MariaDB, Package: v.WordPress}
	if v.IsMySQL() {
		layout.Server = datastep.MySQL
	}
	if v.HasOwnFiles() {
		layout.Docroot = v.Docroot()
	}
	if v.IsFarm() {
		layout.FarmContent = v.Content()
	}
	return layout
}
