package catalog

import (
	"cmp"
	"strings"

	"systole/resources"
)

// This file has the names on which the templates and the daemon must agree. Clusters have stored them, so they never
// change.

// Template is the name of a template that sets up a service.
type Template string

// The templates.
const (
	VIPTemplate     Template = "vip"
	LVSTemplate     Template = "lvs-pair"
	ServiceTemplate Template = "service"
	LampTemplate    Template = "lamp-pair"
)

// Site is one service that a template has set up. Its methods return the names of what the template creates. The zero
// value stands for a service that was written by hand.
type Site struct {
	Template Template
	// Name is empty for a site that has none.
	Name string
}

// Lamp is the site of lamp-pair, of which a cluster has at most one.
var Lamp = Site{Template: LampTemplate}

// UnnamedGroup is the group, and the mirror, of a site that has no name.
const UnnamedGroup = "site"

// Key returns the name under which the answers to the template's questions are saved.
func (s Site) Key() string {
	if s.Name == "" {
		return string(s.Template)
	}
	return string(s.Template) + "-" + s.Name
}

// Attribute marks the machines that are prepared to run a site that stores data.
func (s Site) Attribute() Attribute { return Attribute(s.Key()) }

// Prefix begins the IDs of the site's resources.
func (s Site) Prefix() string {
	if s.Name == "" {
		return ""
	}
	return s.Name + "-"
}

// ID returns the full ID of one of the site's resources.
func (s Site) ID(r Resource) string { return s.Prefix() + string(r) }

// ConstraintID returns the full ID of one of the site's constraints.
func (s Site) ConstraintID(c Constraint) string { return s.Prefix() + string(c) }

// Group is the ID of the site's main group.
func (s Site) Group() string { return cmp.Or(s.Name, UnnamedGroup) }

// Placement is the ID of the location constraint that keeps that group on the site's machines.
func (s Site) Placement() string { return s.Group() + "-place" }

// Command is what a person types to run the template for this site with an option such as --update.
func (s Site) Command(option string) string {
	command := "crm template " + string(s.Template) + " " + option
	if s.Name == "" {
		return command
	}
	return command + " name=" + s.Name
}

// Resource is the ID of a template's resource without the site's prefix. [Site.ID] completes it.
type Resource string

// The resources of more than one template.
const (
	VIP      Resource = "vip"
	Data     Resource = "data" // mounts the storage
	Mirror   Resource = "disk"
	Director Resource = "lvs"
)

// The resources of the template vip. A site has at most one of them.
const (
	Server      Resource = "service" // the unit
	ServerCheck Resource = "check"   // asks a server that the cluster does not run
)

// The resources of lamp-pair. A site has either App or WordPress.
const (
	Database  Resource = "db"
	PHP       Resource = "php"
	Web       Resource = "web"
	App       Resource = "app"
	WordPress Resource = "wordpress"
)

// The resources of a farm, which is lamp-pair with extra web and PHP machines. Only those that the daemon needs are listed.
const (
	ShareIP      Resource = "share-ip"
	ShareRoute   Resource = "share-route"
	FarmFiles    Resource = "farm-files"
	FarmDatabase Resource = "farm-db"
	ShareNFS     Resource = "share-nfs"
	FarmGate     Resource = "farm-gate"
	FarmPHP      Resource = "farm-php"
	FarmWeb      Resource = "farm-web"
	RealServer   Resource = "real"
)

// Constraint is the ID of a template's constraint without the site's prefix. [Site.ConstraintID] completes it.
type Constraint string

// The constraints by which sites without storage are known.
const (
	VIPWithServer    Constraint = "vip-with-service"
	VIPOnNodes       Constraint = "vip-on-nodes" // of a site without a unit
	SiteWithDirector Constraint = "site-with-director"
)

// Attribute is a node attribute that lets the cluster use a machine for a site, or for one role in a farm. The machine
// sets it when it is prepared.
type Attribute string

// The roles in a farm.
const (
	ShareRole Attribute = "lamp-share"
	WebRole   Attribute = "lamp-web"
	PHPRole   Attribute = "lamp-php"
)

// EditionMeta is the meta attribute of lamp-pair's group that has the version of the site's files.
const EditionMeta = "template-edition"

// PausedMeta is the meta attribute that tells a stop by crm template from one by the owner.
const PausedMeta = "template-paused"

// Where lamp-pair has its data.
const (
	LampDir         = "/srv/site"
	LampDatabaseDir = LampDir + "/mysql"
)

// ServiceMountRoot has a mount point for the storage of each site of the template service.
const ServiceMountRoot = "/srv/systole"

// SiteOfMount returns the site of the template service that has created a resource to mount one of its directories.
func SiteOfMount(id, device string) (_ Site, isMount bool) {
	below, isOnStorage := strings.CutPrefix(device, ServiceMountRoot+"/")
	name, _, isDirectory := strings.Cut(below, "/files/")
	site := Site{ServiceTemplate, name}
	return site, isOnStorage && isDirectory && strings.HasPrefix(id, site.ID("dir-"))
}

// The systemd units of lamp-pair.
const (
	// LampUnitPrefix begins the name of each.
	LampUnitPrefix = "systole-site-"
	// LampUnitDir has their files.
	LampUnitDir = "/etc/systemd/system/"
	// BackupTimer asks whether a scheduled backup is due, and BackupService makes it.
	BackupTimer   = LampUnitPrefix + "backup.timer"
	BackupService = LampUnitPrefix + "backup.service"
)

// The schedule of a site's backups.
const (
	// BackupSchedule is the ID of the property set that has it.
	BackupSchedule = "systole-site-backup"
	// BackupCommand makes a scheduled backup at once.
	BackupCommand = "crm site schedule --now"
)

// WatchesWebApp reports whether an agent has the type of [App] or [WordPress], whose code another resource runs.
func WatchesWebApp(agent resources.AgentID) bool {
	return agent.Type == "wordpress" || agent.Type == "website"
}

// UnitFiles returns patterns for the files of the units that a template installs beside a resource of an OCF agent.
// The cluster does not run these units, but they must be alike on all nodes.
func UnitFiles(agent resources.AgentID) []string {
	if WatchesWebApp(agent) {
		return []string{LampUnitDir + LampUnitPrefix + "*"}
	}
	return nil
}
