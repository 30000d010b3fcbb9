package template

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// Storage says where a site keeps its data: on a DRBD mirror, a shared disk or an NFS export. Each template picks from
// the variables in this file, and describes the file system on the storage as a [Volume].
type Storage struct {
	Source

	// Only for a mirror.
	Mirror    form.Both[netip.Addr]
	Hostnames form.Both[string]
	DRBD      string // the major version of the kernel module
	Minor     int

	NFSOptions string // only for NFS
	UUID       string // of a shared disk's file system, if it is not derived from the other values
}

type Source struct {
	Kind   datastep.Kind
	Disks  form.Both[string] // each machine's disk; empty for NFS
	Server string            // only for NFS
	// Text is the variable's value. For NFS that is the export.
	Text string
}

// IsMirrored reports whether each machine has a disk, and DRBD keeps them alike.
func (s Source) IsMirrored() bool { return s.Kind == datastep.Mirrored }

func (s Source) IsNFS() bool { return s.Kind == datastep.NFS }

func (s Source) OnDisks() bool { return s.IsMirrored() || s.Kind == datastep.Shared }

// MirrorOrNFS and AnySource parse the variable storage. Only AnySource accepts a shared disk.
var (
	MirrorOrNFS = form.Kind[Source]{What: "DISK, DISK,DISK or SERVER:/EXPORT", Parse: parseSource, Format: Source.text}
	AnySource   = form.Kind[Source]{
		What: "DISK, DISK,DISK, shared:DISK or SERVER:/EXPORT", Parse: parseAnySource, Format: Source.text,
	}
	twoDisks = form.Two("disks", form.File)
)

func (s Source) text() string { return s.Text }

func parseSource(s string) (Source, error) {
	isPath := strings.HasPrefix(s, "/")
	if strings.HasPrefix(s, "shared:/dev/") { // it would pass for an export of the server "shared"
		return Source{}, errors.New("this template cannot use a shared disk; " +
			"specify a blank disk of each machine, or an export such as nas:/srv/site")
	}
	if server, export, nfs := strings.Cut(s, ":/"); nfs && !isPath {
		_, err := form.Host.Parse(server)
		if err == nil && export != "" {
			_, err = form.File.Parse("/" + export)
		}
		return Source{Kind: datastep.NFS, Server: server, Text: s}, err
	}
	if !isPath {
		return Source{}, fmt.Errorf("%q is neither a disk such as /dev/sdb nor an export such as nas:/srv/site", s)
	}
	if !strings.Contains(s, ",") {
		s += "," + s
	}
	disks, err := twoDisks.Parse(s)
	return Source{Kind: datastep.Mirrored, Disks: disks, Text: twoDisks.Format(disks)}, err
}

func parseAnySource(s string) (Source, error) {
	disks, shared := strings.CutPrefix(s, "shared:/")
	if !shared {
		return parseSource(s)
	}
	source, err := parseSource("/" + disks)
	return Source{Kind: datastep.Shared, Disks: source.Disks, Text: s}, err
}

const (
	storageVariable   = catalog.StorageValue
	mirrorVariable    = "mirror"
	hostnamesVariable = "hostnames"
	uuidVariable      = "uuid"
)

// UUIDVariable returns the variable that keeps the UUID of a shared disk when a machine gets another name.
func (p *Pair) UUIDVariable() form.Variable {
	uuid := form.Matching[string]("a UUID", `^[0-9a-f-]{36}$`, UUID())
	return form.Variable{
		Name: uuidVariable, Value: form.Bind(&p.Storage.UUID, form.ZeroAs("auto", uuid)),
		Default: "auto", Asked: form.Never, Internal: true,
		When: form.Condition{Text: "a shared disk", Holds: func() bool { return p.Storage.Kind == datastep.Shared }},
	}
}

// StorageVariable returns the variable storage. kind is [MirrorOrNFS] or [AnySource].
func (p *Pair) StorageVariable(c Cluster, kind form.Kind[Source], meaning string) form.Variable {
	return form.Variable{
		Name: storageVariable, Value: form.Bind(&p.Storage.Source, kind), Meaning: meaning,
		Default: "/dev/sdb", Asked: form.Required, Update: form.ForNewMachine,
		Find: func() string { return p.joinedValues(c, onlyBlankDisk) }, FoundBy: "detected: the only blank disk of each machine, to be mirrored",
	}
}

func (p *Pair) withMirror() form.Condition {
	return form.Condition{Text: "storage on mirrored disks", Holds: func() bool { return p.Storage.IsMirrored() }}
}

var hostname = form.Matching[string]("a host name", `^[A-Za-z0-9][A-Za-z0-9._-]*$`, "a.example.org")

// MirrorVariables returns the variables for DRBD's resource file: addresses, host names and version.
func (p *Pair) MirrorVariables(c Cluster) []form.Variable {
	clusterAddress := func(m inspect.Machine) string {
		if a := c.Addresses[m.Node]; a.IsGlobalUnicast() {
			return a.String()
		}
		return ""
	}
	majorVersion := func(m inspect.Machine) string {
		major, _, _ := strings.Cut(m.DRBD, ".")
		return major
	}
	return []form.Variable{{
		Name: mirrorVariable, Value: form.Bind(&p.Storage.Mirror, form.Two("addresses", form.Exclusive(form.Address))),
		Meaning: "the machines' addresses for DRBD's traffic",
		Default: "10.77.0.11,10.77.0.12", Asked: form.Required, When: p.withMirror(), Update: form.ForNewMachine,
		Find: func() string { return p.joinedValues(c, clusterAddress) }, FoundBy: "detected: the cluster's addresses",
	}, {
		Name: hostnamesVariable, Value: form.Bind(&p.Storage.Hostnames, form.Two("host names", hostname)),
		Meaning: "the host names of the machines, as printed by uname -n",
		Default: "{nodes}", Derive: p.NodeList, Asked: form.Never, When: p.withMirror(), Update: form.ForNewMachine,
		Find: func() string { return p.joinedValues(c, func(m inspect.Machine) string { return m.Hostname }) },
	}, {
		Name: "drbd", Value: form.Bind(&p.Storage.DRBD, form.OneOf("8", "9")),
		Meaning: "the version of DRBD in the kernel",
		Default: "8", Asked: form.Never, When: p.withMirror(), DescribesMachines: true,
		Find: func() string { return p.CommonValue(c, majorVersion) },
	}}
}

var (
	minorDigits = form.Matching[string]("a number from 1 to 999", `^[1-9]\d{0,2}$`, "2")
	minorKind   = form.Kind[int]{What: minorDigits.What, Format: strconv.Itoa, Parse: func(s string) (int, error) {
		if _, err := minorDigits.Parse(s); err != nil {
			return 0, err
		}
		return strconv.Atoi(s)
	}}
)

// MinorVariable returns the variable for DRBD's device number. A template without it uses /dev/drbd0.
func (p *Pair) MinorVariable(c Cluster) form.Variable {
	return form.Variable{
		Name: "minor", Value: form.Bind(&p.Storage.Minor, minorKind),
		Meaning: "the number of the DRBD device; the mirror uses TCP port 7788 plus this number",
		Default: "1", Asked: form.Never, When: p.withMirror(),
		Find: c.findMinor, FoundBy: "detected: the first free one",
	}
}

func (p *Pair) NFSVariable() form.Variable {
	return form.Variable{
		Name: "nfs-options", Value: form.Bind(&p.Storage.NFSOptions, form.MountOptions),
		Meaning: "the NFS mount options; with NFS 4, a failover waits until the failed machine's locks have expired",
		Default: "vers=3,hard,nolock", Asked: form.Never,
		When: form.Condition{Text: "storage on NFS", Holds: func() bool { return p.Storage.IsNFS() }},
	}
}

// SmallestDisk is the minimum size of a usable disk, in bytes; it has room for an empty database. The limit also keeps boot
// loader partitions, which look blank, from being offered.
const SmallestDisk = 400 << 20

func blankDisks(m inspect.Machine) (names []string) {
	for _, d := range m.Disks {
		if d.Use == "" && d.Size >= SmallestDisk {
			names = append(names, d.Name)
		}
	}
	return names
}

// onlyBlankDisk returns the disk that may be formatted although the owner has not named it, or "". The lack of a signature is not
// enough for that.
func onlyBlankDisk(m inspect.Machine) string {
	blank := blankDisks(m)
	isZeroed := func(d inspect.Disk) bool { return d.Name == blank[0] && d.ReadsAsZeros }
	if len(blank) == 1 && slices.ContainsFunc(m.Disks, isZeroed) {
		return blank[0]
	}
	return ""
}

const (
	mirrorModule    = "drbd"
	firstMirrorPort = 7788
)

func (s Storage) MirrorPort() uint16 { return uint16(firstMirrorPort + s.Minor) }

// kernelDevice returns a path in /sys that exists only while the DRBD device is configured, unlike its file in /dev. It
// returns "" for other storage.
func (s Storage) kernelDevice() string {
	if !s.IsMirrored() {
		return ""
	}
	return "/sys/block/drbd" + strconv.Itoa(s.Minor)
}

func (c Cluster) findMinor() string {
	minor := 1
	for c.Any(func(m inspect.Machine) bool { return hasMinor(m, minor) }) {
		minor++
	}
	return strconv.Itoa(minor)
}

func hasMinor(m inspect.Machine, minor int) bool {
	return slices.Contains(m.Mirrors.Minors, minor) || slices.Contains(m.Mirrors.Ports, firstMirrorPort+minor)
}

// Volume is the file system on a site's storage. Get one from [Pair.NewVolume].
type Volume struct {
	Device  string
	Mount   string
	Type    string
	Options string
	UUID    string // for mkfs, if the template formats the disk directly and not through DRBD
	// MarkFile is a local file in which each machine records the state of its storage, such as "formatted".
	MarkFile string
}

// NewVolume describes the file system. diskOptions are the mount options unless it is on NFS.
func (p *Pair) NewVolume(mount, markFile, diskOptions string) Volume {
	s := p.Storage
	v := Volume{Mount: mount, MarkFile: markFile, Type: "ext4", Options: diskOptions}
	v.UUID = cmp.Or(s.UUID, UUID(p.Names().Group(), p.NodeList(), s.Text))
	switch s.Kind {
	case datastep.Mirrored:
		v.Device = "/dev/drbd" + strconv.Itoa(s.Minor)
	case datastep.Shared:
		v.Device = "UUID=" + v.UUID
	case datastep.NFS:
		v.Device = s.Text
		v.Type = "nfs"
		v.Options = s.NFSOptions
	}
	return v
}

// UUID derives a UUID from some names, so that both machines compute the same one.
func UUID(names ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(names, "\n")))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

// MirrorFile is DRBD's configuration for the site.
func (p *Pair) MirrorFile() string { return "/etc/drbd.d/systole-" + p.Names().Group() + ".res" }

// ProtectMirror returns the step that gives the mirror its secret, and applies its network options, on both machines at once.
// The secret is no part of the template's text, which is shown and recorded. To an update it looks like an edit by the owner.
func (p *Pair) ProtectMirror() Step {
	return Step{
		What:   "give the mirror a shared secret, and let its disks be compared",
		Script: "crm cluster mirror protect " + p.Names().Group() + " " + strings.Join(p.Nodes.List(), " "),
	}
}

// NFSClient and NFSServer are the packages for NFS.
var (
	NFSClient = Package{"nfs-common", []string{"/sbin/mount.nfs"}}
	NFSServer = Package{"nfs-kernel-server", []string{"/usr/sbin/rpc.nfsd"}}
)

// addStorage adds the packages, modules, ports and files that the kind of storage needs.
func (d *Design) addStorage(v Values) {
	p := v.Common()
	mkfs := Package{"e2fsprogs", []string{"/sbin/mkfs.ext4"}}
	switch p.Storage.Kind {
	case datastep.NFS:
		d.Packages = append(d.Packages, NFSClient)
		d.Hosts = append(d.Hosts, p.Storage.Server+":2049")
	case datastep.Shared:
		d.Packages = append(d.Packages, mkfs)
	case datastep.Mirrored:
		d.Packages = append(d.Packages, Package{"drbd-utils", []string{"/usr/sbin/drbdadm"}}, mkfs)
		d.Modules = append(d.Modules, mirrorModule)
		d.Disabled = append(d.Disabled, "drbd")
		d.Ports = append(d.Ports, Port{Number: p.Storage.MirrorPort()})
		mirror := File{p.MirrorFile(), commonTexts.Render("site.res", v)}
		d.Files = append(d.Files, SiteFile{File: mirror, Check: "drbdadm dump " + p.Names().Group()})
	}
}
