package template

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// This file plans each machine's side of the storage: its half of a DRBD mirror, or its view of a shared disk or NFS
// export. Only a blank disk may be formatted, and only one machine may ever create a site's data.

// Unmarked is the [Side.Mark] of storage that no step has touched, or whose disk has been replaced since. Steps record their
// progress, such as "formatted" or "has the data", in a mark file on each machine.
const Unmarked datastep.Mark = ""

// Side is the state of the storage on one machine of the pair. Get one from [Planner.Side].
type Side struct {
	inspect.Machine
	Storage datastep.Storage
	Disk    inspect.Disk  // zero if there is none of that name, and for NFS
	Mark    datastep.Mark // what earlier steps have done with it
}

func (p *Planner) Side(node string) Side {
	s := Side{Machine: p.Cluster.Machine(node), Storage: datastep.Storage{
		Kind: p.Storage.Kind, Source: p.Storage.Text, Mount: p.Volume.Mount, Options: p.Volume.Options,
		MarkFile: p.Volume.MarkFile, UUID: p.Volume.UUID, BesideSBD: p.Fencing.Way == BySBD,
	}}
	if p.Storage.IsMirrored() {
		s.Storage.DRBD = datastep.DRBD{Resource: p.Names().Group(), Minor: p.Storage.Minor}
	}
	if p.Storage.OnDisks() {
		s.Storage.Source = valueFor(p.Pair, p.Storage.Disks, node)
		isSiteDisk := func(d inspect.Disk) bool { return d.Path == s.Files[s.Storage.Source].Path }
		if at := slices.IndexFunc(s.Disks, isSiteDisk); at >= 0 {
			s.Disk = s.Disks[at]
		}
	}
	for _, m := range []datastep.Mark{datastep.Formatted, datastep.HasData, datastep.SecondHalf, datastep.Returned} {
		// An inspection reports only the checksum of the mark's file.
		if s.Files[p.Volume.MarkFile].Checksum == inspect.Checksum(m.Text(s.Storage.Source)) {
			s.Mark = m
		}
	}
	markIsStale := s.Disk.Use == "" || s.Mark == datastep.Formatted && !s.HasVolume() // the disk was replaced or wiped
	if p.Storage.OnDisks() && markIsStale {
		s.Mark = Unmarked
	}
	// No step notes that DRBD has filled the empty half. That disk was blank, so a file system on it is the site's.
	if _, hasFileSystem := s.Volumes[s.Storage.Source]; hasFileSystem && s.Mark == datastep.SecondHalf {
		s.Mark = datastep.HasData
	}
	return s
}

func (p *Planner) PeerSide(s Side) Side { return p.Side(p.PeerOf(s.Node)) }

// HasVolume reports whether the disk has the file system with the site's UUID.
func (s Side) HasVolume() bool {
	return s.Volumes[s.Storage.Source].ID == strings.ReplaceAll(s.Storage.UUID, "-", "")
}

// Capacity returns the bytes that the disk has for a file system, after DRBD's metadata and a margin.
func (s Side) Capacity() int64 {
	const mebibyte = 1 << 20
	reserved := s.Disk.Size/16384 + mebibyte
	return (s.Disk.Size - reserved) / mebibyte * mebibyte // rounded down to whole MiB
}

// hasRoomFor reports whether this side's disk is large enough for the data of another.
func (s Side) hasRoomFor(other Side) bool {
	volume, known := other.Volumes[other.Storage.Source]
	return s.Disk.Size >= other.Disk.Size || known && s.Capacity() >= volume.Size
}

// PlanSecondSide makes the blank disk of the machine that does not create the data the empty half of the DRBD mirror.
func (p *Planner) PlanSecondSide(s Side) {
	if p.Storage.IsMirrored() && s.Mark == Unmarked && p.MayFormat(s) {
		what := "format the blank disk " + s.Storage.Source + " as the second half of the mirror"
		p.Add(s.Node, Step{What: what, Action: datastep.JoinMirror{Storage: s.Storage}})
	}
}

// MayFormat reports whether the side's disk is blank and suits the site. If not, it also refuses the site.
func (p *Planner) MayFormat(s Side) bool {
	name, other := s.Storage.Source, p.PeerSide(s)
	remedy := "the machine has no blank disk: add one, or specify " + p.unmirroredOptions()
	if blank := blankDisks(s.Machine); blank != nil {
		remedy = "its blank disks are " + strings.Join(blank, ", ")
	}
	minorInUse := p.Storage.IsMirrored() && !HasFile(s.Machine, p.MirrorFile()) && hasMinor(s.Machine, p.Storage.Minor)
	otherHasData := other.Mark == datastep.HasData || other.Mark == datastep.Formatted
	switch {
	case s.Disk.Path == "":
		p.Refuse("%s has no disk %s; %s", s.Node, name, remedy)
	case s.Disk.Use != "" && p.otherSiteOn(s) != "":
		p.Refuse("%s on %s has the data of %s, and each service needs a disk of its own; %s",
			name, s.Node, p.otherSiteOn(s), remedy)
	case s.Disk.Use != "":
		p.Refuse("%s on %s %s; %s", name, s.Node, s.Disk.Use, remedy)
	case s.Disk.Size < p.SmallestDisk:
		p.Refuse("%s on %s has only %d MiB, but the site needs at least %d MiB; %s",
			name, s.Node, s.Disk.Size>>20, p.SmallestDisk>>20, remedy)
	case otherHasData && !s.hasRoomFor(other):
		p.Refuse("%s on %s is smaller than the disk on %s, which has the data; %s", name, s.Node, other.Node, remedy)
	case HasFile(s.Machine, p.Storage.kernelDevice()) && !p.Loaded:
		p.Refuse("%s is already using the DRBD device %s, which the site needs; "+
			"take down the DRBD resource that uses this device", s.Node, p.Volume.Device)
	case minorInUse:
		p.Refuse("another DRBD resource on %s has %s or port %d, which the site needs; see drbdadm dump",
			s.Node, p.Volume.Device, p.Storage.MirrorPort())
	default:
		return true
	}
	return false
}

// unmirroredOptions returns the values of storage that need no DRBD, as advice in an error message.
func (p *Planner) unmirroredOptions() string {
	if p.MayShareDisk && p.Storage.IsMirrored() {
		return "storage=shared:DISK or storage=SERVER:/EXPORT"
	}
	return "storage=SERVER:/EXPORT"
}

// otherSiteOn returns the name of another site that was set up on the disk of a side; "" if there is none.
func (p *Planner) otherSiteOn(s Side) string {
	isThisDisk := func(name string) bool { return name == s.Storage.Source || name == s.Disk.Path || name == s.Disk.Name }
	for _, key := range slices.Sorted(maps.Keys(s.Sites)) {
		saved := form.Read(s.Sites[key].Text)
		disks := strings.Split(strings.TrimPrefix(saved["storage"], "shared:"), ",")
		if key != p.Names().Key() && saved["storage"] != "" && slices.ContainsFunc(disks, isThisDisk) {
			return cmp.Or(saved[NameVariable], key)
		}
	}
	return ""
}
