package template

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/service/inspect"
)

// This file has the storage of all sites with data: a mirror, a shared disk or an NFS export. Only a blank disk may be formatted, and
// only one machine may ever create a site's data.

var (
	mirrorVariable = Variable{Name: "mirror", Meaning: "the machines' addresses for DRBD's traffic", Default: "10.77.0.11,10.77.0.12", kind: addresses(2), asked: always,
		found: "detected: the cluster's addresses", find: findMirror, when: "storage_kind=disk"}
	hostnamesVariable = Variable{Name: "hostnames", Meaning: "the host names of the machines, as printed by uname -n", Default: "{nodes}", kind: hostnames, asked: never,
		find: findHostnames, when: "storage_kind=disk"}
	drbdVariable = Variable{Name: "drbd", Meaning: "the version of DRBD in the kernel", Default: "8", kind: oneOf("8", "9"), asked: never,
		find: findDRBD, when: "storage_kind=disk"}
	minorVariable = Variable{Name: "minor", Meaning: "the number of the DRBD device; the mirror uses TCP port 7788 plus this number", Default: "1",
		kind: matching("a number from 1 to 999", `^[1-9]\d{0,2}$`, "2"), asked: never, found: "detected: the first free one", find: findMinor, when: "storage_kind=disk"}
	nfsOptionsVariable = Variable{Name: "nfs-options", Meaning: "the NFS mount options; with NFS 4, a failover waits until the failed machine's locks have expired",
		Default: "vers=3,hard,nolock", kind: mountOptions, asked: never, when: "storage_kind=nfs"}
)

const firstMirrorPort = 7788

// findMinor leaves 0 to lamp-pair.
func findMinor(c Cluster, _ values) string {
	minor := 1
	for slices.ContainsFunc(c.Machines, func(m inspect.Machine) bool { return hasMinor(m, minor) }) {
		minor++
	}
	return strconv.Itoa(minor)
}

func hasMinor(m inspect.Machine, minor int) bool {
	return slices.Contains(m.Mirrors.Minors, minor) || slices.Contains(m.Mirrors.Ports, firstMirrorPort+minor)
}

func (v values) minor() int {
	minor, _ := strconv.Atoi(v["minor"])
	return minor
}

// storageValues adds what the texts in storage.tmpl need.
func storageValues(v values) values {
	v = v.with("fstype", "ext4")
	v["uuid"] = uuidOf(v["group"], v["nodes"], v["storage"])
	switch v["storage_kind"] {
	case "disk":
		v["device"] = "/dev/drbd" + v["minor"]
		v["mirror_port"] = strconv.Itoa(firstMirrorPort + v.minor())
	case "shared":
		v["device"] = "UUID=" + v["uuid"]
	case "nfs":
		v["device"] = v["storage"]
		v["fstype"] = "nfs"
		v["mount_options"] = v["nfs_options"]
	}
	return v
}

// uuidOf is the same on both machines.
func uuidOf(names ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(names, "\n")))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

func mirrorFileOf(name string) siteFile {
	return siteFile{name: "site.res", path: "/etc/drbd.d/systole-" + name + ".res", check: "drbdadm dump " + name}
}

var nfsClient = debian{"nfs-common", []string{"/sbin/mount.nfs"}}

func (n needs) withStorage(v values) needs {
	mkfs := debian{"e2fsprogs", []string{"/sbin/mkfs.ext4"}}
	switch v["storage_kind"] {
	case "nfs":
		n.packages = append(n.packages, nfsClient)
		n.hosts = append(n.hosts, v["storage_server"]+":2049")
	case "shared":
		n.packages = append(n.packages, mkfs)
	case "disk":
		n.packages = append(n.packages, debian{"drbd-utils", []string{"/usr/sbin/drbdadm"}}, mkfs)
		n.modules = append(n.modules, "drbd")
		n.disabled = append(n.disabled, "drbd")
		n.ports[uint16(firstMirrorPort+v.minor())] = nil
		n.files = append(n.files, mirrorFileOf(v["group"]))
	}
	return n
}

// mark is what a step has done with a machine's side of the storage. Its file has this word, and the disk or the export.
type mark string

const (
	unmarked   mark = ""
	formatted  mark = "new"      // at most, it has a copy of files that are still in use elsewhere
	hasData    mark = "data"     // the site's data was created here
	secondHalf mark = "mirror"   // it gets its data from the other side
	returned   mark = "returned" // the data has been given back to this machine
)

// side is the storage as one machine of the site has it.
type side struct {
	inspect.Machine
	name   string
	disk   inspect.Disk // zero if there is none of that name, and for NFS
	mark   mark
	values values
}

func (p *planner) side(i int) side {
	s := side{name: p.values["storage"]}
	s.Machine, _ = p.cluster.machine(p.Nodes[i])
	onDisks := p.values["storage_on"] == "disks"
	if onDisks {
		s.name = p.values[fmt.Sprint("storage_", i+1)]
		if at := slices.IndexFunc(s.Disks, func(d inspect.Disk) bool { return d.Path == s.Files[s.name].Path }); at >= 0 {
			s.disk = s.Disks[at]
		}
	}
	s.values = p.values.with("disk", s.name).with("here", s.Node)
	for _, m := range []mark{formatted, hasData, secondHalf, returned} {
		if s.Files[p.values["mark"]].Checksum == inspect.Checksum(string(m)+" "+s.name+"\n") {
			s.mark = m
		}
	}
	replaced := s.disk.Use == "" || s.mark == formatted && !s.hasVolume()
	if onDisks && replaced {
		s.mark = unmarked
	}
	return s
}

// hasVolume says that the disk has the file system that a service has made for itself.
func (s side) hasVolume() bool {
	return s.Volumes[s.name].ID == strings.ReplaceAll(s.values["uuid"], "-", "")
}

func (s side) step(what, script string) Step {
	return Step{What: what, Script: s.values.render(script)}
}

// mirrorSize is what is left of a disk beside DRBD's metadata, with a margin.
func mirrorSize(d inspect.Disk) int64 {
	const mebibyte = 1 << 20
	return (d.Size - d.Size/16384 - mebibyte) / mebibyte * mebibyte
}

// holds says whether this side's disk is large enough for the data of another.
func (s side) holds(other side) bool {
	volume, known := other.Volumes[other.name]
	return s.disk.Size >= other.disk.Size || known && mirrorSize(s.disk) >= volume.Size
}

// secondSide plans for a machine that does not create the data.
func (p *planner) secondSide(i int) {
	s := p.side(i)
	if p.values["storage_kind"] == "disk" && s.mark == unmarked && p.mayFormat(i) {
		what := "format the blank disk " + s.name + " as the second half of the mirror"
		p.add(s.Machine, Step{What: what, Action: s.joinMirrorAction()})
	}
}

// mayFormat refuses a disk unless it is blank and fit for the site.
func (p *planner) mayFormat(i int) bool {
	s, other := p.side(i), p.side(1-i)
	remedy := "the machine has no blank disk: add one, or specify storage=SERVER:/EXPORT"
	if blank := blankDisks(s.Machine); blank != nil {
		remedy = "its blank disks are " + strings.Join(blank, ", ")
	}
	_, deviceExists := s.Files[p.values["device"]]
	_, hasOwnFile := s.Files[mirrorFileOf(p.values["group"]).path]
	configured := p.values["storage_kind"] == "disk" && !hasOwnFile && hasMinor(s.Machine, p.values.minor())
	otherHasData := other.mark == hasData || other.mark == formatted
	switch {
	case s.disk.Path == "":
		p.refuse("%s has no disk %s; %s", s.Node, s.name, remedy)
	case s.disk.Use != "":
		p.refuse("%s on %s %s; %s", s.name, s.Node, s.disk.Use, remedy)
	case s.disk.Size < p.needs.disk:
		p.refuse("%s on %s has only %d MiB, but the site needs at least %d MiB; %s", s.name, s.Node, s.disk.Size>>20, p.needs.disk>>20, remedy)
	case otherHasData && !s.holds(other):
		p.refuse("%s on %s is smaller than the disk on %s, which has the data; %s", s.name, s.Node, other.Node, remedy)
	case deviceExists && !p.plan.Loaded:
		p.refuse("%s is already using the DRBD device %s, which the site needs; take down the DRBD resource that uses this device", s.Node, p.values["device"])
	case configured:
		p.refuse("another DRBD resource on %s has %s or port %s, which the site needs; see drbdadm dump", s.Node, p.values["device"], p.values["mirror_port"])
	default:
		return true
	}
	return false
}
