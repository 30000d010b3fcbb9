package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file defines the template service: units, their directories and an address. DESIGN.md says how the data gets to the storage and back.

const (
	serviceName = "service"
	// serviceMounts has the mount point of each service's storage.
	serviceMounts = "/srv/systole"
	// smallestVolume has room for ext4's journal.
	smallestVolume = 32 << 20
	nfsUnit        = "nfs-server"
	nfsPort        = "2049"
)

func serviceTemplate() *Template {
	directories := orNone(listOf(0, "directories", directory))
	client := matching("a network, an address or a host name", `^[\w*@:][\w.*:/-]*$`, "192.0.2.0/24")
	return &Template{
		Name: serviceName, Short: "Two machines: any service with its data, or an NFS server, on a mirrored disk, a shared disk or NFS",
		pair: &pairSite{
			main: []string{"data"}, check: checkService, derive: serviceValues, needs: serviceNeeds,
			storage: (*planner).serviceStorage, update: serviceUpdating(),
		},
		Variables: pairVariables(
			Variable{Name: "name", Meaning: "what the cluster calls the service", Default: "app", kind: siteName, asked: always, leads: true},
			Variable{Name: "exports", Meaning: "the directories to serve by NFS", Default: "none", kind: directories, asked: never, leads: true},
			Variable{Name: "units", Meaning: "the service's systemd units, in the order in which they start", Default: "app", kind: orNone(listOf(0, "units", unit)),
				asked: always, leads: true, found: "default", find: findNoUnits},
			Variable{Name: "dirs", Meaning: "the directories that fail over with the units", Default: "/var/lib/app", kind: directories,
				asked: always, leads: true, found: "detected: where such units keep their data", find: findDirs},
			Variable{Name: "from", Meaning: "the machine whose data the service keeps; you must choose if the other machine has more than this one", Default: "{nodes.1}", kind: matching("a node", `^\w[\w.-]*$`, "a"),
				asked: always, found: "detected: the other machine has no more data", find: findSource},
			Variable{Name: "members", Default: "{units}", kind: orNone(listOf(0, "units", matching("a unit", `^\w[\w.@-]*(/\w[\w.@-]*)?$`, "app"))),
				asked: never, recorded: true, find: findMembers, follows: "units"},
			Variable{Name: "clients", Meaning: "who may mount the exports", Default: "10.77.0.0/24", kind: listOf(0, "networks or hosts", client),
				asked: always, found: "detected: the network of the address", find: findClients, when: "exports_any=yes"},
			Variable{Name: "export-options", Meaning: "the options of the exports, as in exports(5)", Default: "rw,sync,no_subtree_check", kind: mountOptions,
				asked: never, when: "exports_any=yes"},
			Variable{Name: "address-first", Meaning: "whether the address starts before the units, so that they can bind to it", Default: "no", kind: oneOf("yes", "no"), asked: never},
			Variable{Name: "port", Meaning: "the port on which the last unit is checked", Default: "none", kind: orNone(port), asked: never, find: findServicePort, follows: "units"},
			checkVariable(nil),
			Variable{Name: "storage", Meaning: "where the directories are stored: a blank disk in each machine (mirrored by DRBD), a blank disk that both share, or an NFS export",
				Default: "/dev/sdb", kind: anyStorage, asked: always, found: "detected: the only blank disk of each machine", find: findDisks},
			Variable{Name: "mount-options", Meaning: "ext4's mount options; add sync for a program that acknowledges writes without syncing them", Default: "noatime",
				kind: mountOptions, asked: never, when: "storage_on=disks"},
			mirrorVariable, hostnamesVariable, drbdVariable, minorVariable, nfsOptionsVariable, afterCrashVariable, deadlineVariable),
	}
}

// member is a unit that the cluster runs. It is saved as UNIT, or as UNIT/UMBRELLA.
type member struct{ Unit, Umbrella string }

func membersIn(list string) (all []member) {
	for _, item := range items(list) {
		unit, umbrella, _ := strings.Cut(item, "/")
		all = append(all, member{unit, umbrella})
	}
	return all
}

func (v values) memberUnits() (units []string) {
	for _, m := range membersIn(v["members"]) {
		units = append(units, m.Unit)
	}
	return units
}

// takenUnits are all that systemd must no longer start by itself.
func (v values) takenUnits() []string {
	units := v.memberUnits()
	for _, m := range membersIn(v["members"]) {
		if m.Umbrella != "" && !slices.Contains(units, m.Umbrella) {
			units = append(units, m.Umbrella)
		}
	}
	if v["exports_any"] == "yes" {
		units = append(units, nfsUnit)
	}
	return units
}

// directories are those that the cluster mounts: the dirs and the exports, unless they are inside another.
func (v values) directories() (outermost []string) {
	for _, dir := range sortedSet(slices.Concat(items(v["dirs"]), items(v["exports"]))) {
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

// idPart makes a unit or a directory part of a resource's ID.
func idPart(name string) string {
	return strings.NewReplacer("/", "-", "@", "-", "+", "_").Replace(strings.TrimPrefix(name, "/"))
}

func (v values) dirID(dir string) string { return v["prefix"] + "dir-" + idPart(dir) }

// Each machine needs its own of these: nothing in the first may fail over, and neither may the second as a whole.
var (
	machineTrees = []string{"/boot", "/dev", "/proc", "/run", "/sys", "/etc/drbd.d", "/etc/systemd", "/etc/systole", "/var/lib/dpkg", "/var/lib/nfs", "/var/lib/systole", serviceMounts}
	machineDirs  = []string{"/bin", "/lib", "/root", "/sbin", "/tmp", "/usr/bin", "/usr/lib", "/usr/sbin", "/usr/share", "/var/log", "/var/tmp", "/etc/network", "/etc/ssh"}
)

func checkService(v values) error {
	exports := v["exports_any"] == "yes"
	switch {
	case v["name"] == "none":
		return errors.New("name: a service needs a name")
	case v["units"] == "none" && !exports:
		return errors.New("the service has nothing to run; specify units= or exports=")
	case v.directories() == nil:
		return errors.New("dirs: the service has no directory; for a unit without data, use crm template vip")
	case v["from"] != v["nodes_1"] && v["from"] != v["nodes_2"]:
		return fmt.Errorf("from: %s is not one of the machines %s", v["from"], v["nodes"])
	case slices.Contains(v.memberUnits(), nfsUnit):
		return errors.New("units: clients of the unit nfs-server would lose their mounts in a failover; leave it out, and specify exports=DIRECTORY")
	case exports && v["storage_kind"] == "nfs":
		return errors.New("exports: files on another NFS server cannot be exported with locks; specify storage=DISK")
	case exports && v["address_first"] == "yes":
		return errors.New("address-first: NFS clients get errors if the address is up before the exports; leave it out")
	case v["port"] == "none" && v["check"] != "auto" && v["check"] != "none":
		return errors.New("check: the port is unknown; specify port=NUMBER")
	}
	for _, dir := range v.directories() {
		for _, own := range slices.Concat(machineTrees, machineDirs) {
			if within(own, dir) || within(dir, own) && slices.Contains(machineTrees, own) {
				return fmt.Errorf("%s cannot fail over, because each machine needs its own %s; specify only the service's directories", dir, own)
			}
		}
	}
	return nil
}

func serviceValues(v values) values {
	v = storageValues(v)
	v["mount"] = serviceMounts + "/" + v["name"]
	v["mark"] = "/etc/systole/services/" + v["name"]
	v["mounted"] = strings.Join(v.directories(), ",")
	v["taken"] = strings.Join(v.takenUnits(), " ")
	v["last"], v["checked"] = "", "none"
	if units := v.memberUnits(); units != nil && v["port"] != "none" {
		v["last"] = units[len(units)-1]
		v["checked"] = checkOf(v["check"], v["last"])
	}
	return v
}

func serviceNeeds(v values) needs {
	n := needs{units: v.memberUnits(), attribute: v["attribute"], disk: smallestVolume, ports: map[uint16][]string{}}
	if v["exports_any"] == "yes" {
		n.packages = []debian{{"nfs-kernel-server", []string{"/usr/sbin/rpc.nfsd"}}}
		n.modules = []string{"nfsd"}
	}
	return n.withStorage(v)
}
