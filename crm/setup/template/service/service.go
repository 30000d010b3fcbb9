// Package service is the template that makes systemd units with their directories, or an NFS server, highly available.
//
// It handles the only copy of the user's data. --apply copies the local directories to the storage, which is authoritative from
// then on; --remove hands the data back to one machine.
package service

import (
	"embed"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

//go:embed texts
var files embed.FS

var texts = template.NewTexts(files)

var Template = &template.Template{
	Name:  catalog.ServiceTemplate,
	Short: "Two machines: any service with its data, or an NFS server, on a mirrored disk, a shared disk or NFS",
	Noun:  "service",
	Example: "crm template service --apply name=pg units=postgresql address=192.0.2.21\n" +
		"crm template service --apply name=files exports=/srv/share clients=192.0.2.50 address=192.0.2.22\n" +
		"crm template service --remove name=pg",
	Main: []catalog.Resource{catalog.Data},
	New:  func() template.Values { return &Values{} },
}

const (
	// mountRoot has the mount point of each service's storage, and markDir the file with its [datastep.Mark].
	mountRoot = catalog.ServiceMountRoot
	markDir   = "/etc/systole/services"
	// smallestVolume has room for ext4's journal.
	smallestVolume = 32 << 20

	nfsUnit                    = "nfs-server"
	nfsPort                    = 2049
	nfsServer catalog.Resource = "nfs"
)

func (v *Values) Workload() template.Workload { return template.StatefulWorkload }

func (v *Values) Volume() template.Volume {
	return v.NewVolume(mountRoot+"/"+v.Name, markDir+"/"+v.Name, v.MountOptions)
}

// activeMarker returns a path that exists only on the machine that has the storage mounted.
func (v *Values) activeMarker() string { return v.Volume().Mount + "/files" }

func (v *Values) IsActive(m inspect.Machine) bool { return template.HasFile(m, v.activeMarker()) }

func (v *Values) memberUnits() (units []string) {
	for _, m := range v.Members {
		units = append(units, m.Unit)
	}
	return units
}

// Taken returns the units that the cluster takes over, and that systemd must no longer start by itself. They include umbrella
// units, such as postgresql for postgresql@15-main.
func (v *Values) Taken() []string {
	units := v.memberUnits()
	for _, m := range v.Members {
		if m.Umbrella != "" && !slices.Contains(units, m.Umbrella) {
			units = append(units, m.Umbrella)
		}
	}
	if v.Exports != nil {
		units = append(units, nfsUnit)
	}
	return units
}

// Mounted are the directories that the cluster mounts: the dirs and the exports, unless they are inside another.
func (v *Values) Mounted() (outermost []string) {
	for _, dir := range template.Union(v.Dirs, v.Exports) {
		if !withinAny(dir, outermost) {
			outermost = append(outermost, dir)
		}
	}
	return outermost
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

func withinAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(path, dir) })
}

func overlapsAny(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(path, dir) || within(dir, path) })
}

// id returns the resource ID for a unit or a directory, such as pg-dir-var-lib-postgresql.
func (v *Values) id(kind, name string) string {
	part := strings.NewReplacer("/", "-", "@", "-", "+", "_").Replace(strings.TrimPrefix(name, "/"))
	return v.Names().Prefix() + kind + "-" + part
}

func (v *Values) DirID(dir string) string { return v.id("dir", dir) }

func (v *Values) ExportID(dir string) string { return v.id("export", dir) }

func (v *Values) UnitID(unit string) string { return v.id("unit", unit) }

// FSID is the number by which NFS clients know an export.
func (v *Values) FSID(dir string) string { return template.UUID(v.Name, dir) }

// CheckedUnit returns the unit that gets the health check: the last one, or "" if no port is known.
func (v *Values) CheckedUnit() string {
	if v.Members == nil || v.Port == 0 {
		return ""
	}
	return v.Members[len(v.Members)-1].Unit
}

func (v *Values) Checked() template.Check {
	if v.CheckedUnit() == "" {
		return template.NoCheck
	}
	return v.Check.ForUnit(v.CheckedUnit())
}

func (v *Values) Design() (template.Design, error) {
	if err := v.check(); err != nil {
		return template.Design{}, exit.With(exit.DataErr, err)
	}
	d := template.Design{
		Configuration: texts.Render("service.crm", v), Afterwards: texts.Render("service.txt", v),
		Attribute: v.Names().Attribute(), Volume: v.Volume(), SmallestDisk: smallestVolume, MayShareDisk: true,
		SuccessMessage: v.Name + " answers at " + v.Address.String(),
	}
	unit := v.CheckedUnit()
	isUncheckedByDefault := v.Check == template.AutoCheck && v.Checked() == template.NoCheck
	if unit != "" && isUncheckedByDefault {
		d.Caveat = "The cluster notices if " + unit + " dies, but not if it hangs. " +
			"For that, add a check such as check=alive."
	}
	d.Units, d.SameFiles = v.memberUnits(), v.JobFiles
	if v.SameSSH {
		d.SameFiles = slices.Concat(d.SameFiles, sshFiles)
	}
	if d.Units != nil {
		at := netip.AddrPortFrom(v.Address, v.Port)
		d.Pages = inspect.PagesQuestion{Nodes: []string{v.From}, At: at, Check: string(v.Checked()), Units: d.Units}
	}
	if v.Exports != nil {
		d.Packages = []template.Package{template.NFSServer}
		d.Modules = []string{"nfsd"}
	}
	if v.Exports != nil && v.Port != nfsPort {
		d.ClientPorts = template.ClientPorts(nfsPort, template.NoCheck)
	}
	if v.Port != 0 {
		d.ClientPorts = append(d.ClientPorts, template.ClientPorts(v.Port, v.Check)...)
		at := netip.AddrPortFrom(v.Address, v.Port)
		d.Trials = template.Trial{Check: v.Checked(), At: at, Unit: v.CheckedUnit(), DataOn: v.From}.IfChecked()
	}
	return d, nil
}

// These directories must not fail over, because each machine needs its own; nor may their parents. A subdirectory of
// machineDirs, such as /var/log/app, may fail over, but a subdirectory of machineTrees may not.
var (
	machineTrees = []string{
		"/boot", "/dev", "/proc", "/run", "/sys", "/etc/drbd.d", "/etc/systemd", "/etc/systole", "/var/lib/dpkg",
		"/var/lib/nfs", "/var/lib/systole", mountRoot,
	}
	machineDirs = []string{
		"/bin", "/lib", "/root", "/sbin", "/tmp", "/usr/bin", "/usr/lib", "/usr/sbin", "/usr/share", "/var/log",
		"/var/tmp", "/etc/network", "/etc/ssh",
	}
)

func (v *Values) check() error {
	exports := v.Exports != nil
	switch {
	case v.Name == "":
		return errors.New("name: a service needs a name")
	case v.Units == nil && !exports:
		return errors.New("the service has nothing to run; specify units= or exports=")
	case v.Mounted() == nil:
		return errors.New("dirs: the service has no directory; for a unit without data, use crm template vip")
	case !slices.Contains(v.Nodes.List(), v.From):
		return fmt.Errorf("from: %s is not one of the machines %s", v.From, v.NodeList())
	case slices.Contains(v.memberUnits(), nfsUnit):
		return errors.New("units: clients of the unit nfs-server would lose their mounts in a failover; " +
			"leave it out, and specify exports=DIRECTORY")
	case exports && v.Storage.IsNFS():
		return errors.New("exports: files on another NFS server cannot be exported with locks; specify storage=DISK")
	case exports && v.AddressFirst:
		return errors.New("address-first: NFS clients get errors if the address is up before the exports; leave it out")
	case v.Port == 0 && v.Check != template.AutoCheck && v.Check != template.NoCheck:
		return errors.New("check: the port is unknown; specify port=NUMBER")
	}
	return v.checkDirs()
}

func (v *Values) checkDirs() error {
	byID := map[string]string{}
	for _, dir := range v.Mounted() {
		if other, taken := byID[v.DirID(dir)]; taken {
			return fmt.Errorf("%s and %s would both be mounted by a resource named %s; rename one of the directories",
				other, dir, v.DirID(dir))
		}
		byID[v.DirID(dir)] = dir
		if own := ownedByMachine(dir); own != "" {
			return fmt.Errorf("%s cannot fail over, because each machine needs its own %s; "+
				"specify only the service's directories", dir, own)
		}
	}
	return nil
}

// ownedByMachine returns the directory of the machine that keeps dir from failing over, or "".
func ownedByMachine(dir string) string {
	for _, own := range slices.Concat(machineTrees, machineDirs) {
		if within(own, dir) || within(dir, own) && slices.Contains(machineTrees, own) {
			return own
		}
	}
	return ""
}
