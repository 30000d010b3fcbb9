package drbd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// State is the kernel's state of a DRBD resource, in DRBD's terms. A property holds for the resource only if it holds
// for each volume, and an unknown value never counts as healthy.
type State struct {
	Up        bool     // configured in the kernel
	Role      string   // Primary or Secondary; in DRBD 8, Primary if any volume is
	Suspended []string // the reasons why I/O is frozen
	Failing   bool     // DRBD 9 is set to fail all I/O (force-io-failures)
	Volumes   []Volume
	Peers     []string // roles of the other sides; Unknown without a connection
	Alone     bool     // a connection is StandAlone: down, and not retried
	// Size is that of the largest volume, and OutOfSync how much DRBD knows to differ between the disks, both in KiB.
	Size, OutOfSync int64
	// Read is how many KiB DRBD has read from the local disks since it attached them, if CountsReads is true.
	Read        int64
	CountsReads bool
}

// Volume is one device of a resource.
type Volume struct {
	Minor, Disk string
	Size        int64  // in KiB
	Role        string // the volume's own role in DRBD 8; "" if State.Role applies
	Quorum      bool   // it has DRBD's quorum, or needs none
	Client      bool   // it is meant to have no disk here
	// Copies are the volume's disks on the peers. A peer that is meant to be diskless, such as a tie-breaker, is left out.
	Copies []Copy
}

// Copy is a volume on another side.
type Copy struct{ Disk, Replication string }

// The values of roles, disk states and replication states that the agent acts on.
const (
	primary    = "Primary"
	secondary  = "Secondary"
	upToDate   = "UpToDate"
	consistent = "Consistent"
	outdated   = "Outdated"
	unknown    = "DUnknown"
	off        = "Off"
)

// stale lists the disk states other than UpToDate. In these states, a volume relies on a peer's data.
var stale = []string{consistent, outdated, "Inconsistent", "Diskless", "Attaching", "Negotiating", "Detaching", "Failed"}

// Promoted reports whether any volume of this side is primary.
func (s State) Promoted() bool { return s.Role == primary }

// Current reports whether every local disk is UpToDate.
func (s State) Current() bool { return s.each(func(v Volume) bool { return v.Disk == upToDate }) }

// Whole reports whether the mirror is fully in sync: all nodes with disks are connected and UpToDate.
func (s State) Whole() bool {
	return s.Current() && s.each(func(v Volume) bool {
		return len(v.Copies) > 0 && !slices.ContainsFunc(v.Copies, func(c Copy) bool { return !c.inSync() })
	})
}

func (c Copy) inSync() bool {
	return c.Disk == upToDate && (c.Replication == "Established" || c.verifying())
}

func (c Copy) verifying() bool { return c.Replication == "VerifyS" || c.Replication == "VerifyT" }

// Verifying reports whether DRBD is comparing the disks. It goes on replicating meanwhile.
func (s State) Verifying() bool {
	return slices.ContainsFunc(s.Volumes, func(v Volume) bool { return slices.ContainsFunc(v.Copies, Copy.verifying) })
}

// intact reports whether every local disk has a complete version of the data, even if an old one.
func (s State) intact() bool {
	return s.each(func(v Volume) bool { return v.Disk == upToDate || v.Disk == consistent || v.Disk == outdated })
}

// seesUpToDatePeer reports whether every volume is connected to a copy that is up to date.
func (s State) seesUpToDatePeer() bool {
	return s.each(func(v Volume) bool { return v.hasCopy(upToDate) })
}

// outdated returns the state after "drbdadm outdate".
func (s State) outdated() State {
	s.Volumes = slices.Clone(s.Volumes)
	for i := range s.Volumes {
		s.Volumes[i].Disk = outdated
	}
	return s
}

// Connected reports whether this side is in contact with all others, whatever the state of their data.
func (s State) Connected() bool {
	return !slices.Contains(s.Peers, "Unknown") && s.each(func(v Volume) bool {
		return len(v.Copies) > 0 && !slices.ContainsFunc(v.Copies, func(c Copy) bool { return c.Replication == off })
	})
}

// Disks names the states of the disks here.
func (s State) Disks() string {
	var words []string
	for _, v := range s.Volumes {
		words = append(words, v.Disk)
	}
	return cmp.Or(strings.Join(words, ", "), "on no volume")
}

// each reports whether the resource has volumes, and all of them satisfy the predicate.
func (s State) each(is func(Volume) bool) bool {
	return len(s.Volumes) > 0 && !slices.ContainsFunc(s.Volumes, func(v Volume) bool { return !is(v) })
}

func (v Volume) hasCopy(disk string) bool {
	return slices.ContainsFunc(v.Copies, func(c Copy) bool { return c.Disk == disk })
}

// lostDisk reports whether the volume lacks a disk that it is meant to have.
func (v Volume) lostDisk() bool { return !v.Client && detached(v.Disk) }

func detached(disk string) bool { return disk == "Diskless" || disk == "Failed" || disk == "Detaching" }

// reachesUpToDateData reports whether the volume is up to date, or can use a connected copy that is.
func (v Volume) reachesUpToDateData() bool {
	return v.Disk == upToDate || slices.Contains(stale, v.Disk) && v.hasCopy(upToDate)
}

// peerUnknown reports whether the state of some copy is unknown, as it is without a connection.
func (s State) peerUnknown() bool {
	return slices.ContainsFunc(s.Volumes, func(v Volume) bool { return v.hasCopy(unknown) })
}

func (s State) peerPromoted() bool { return slices.Contains(s.Peers, primary) }

func (s State) hasPrimary() bool { return s.Promoted() || s.peerPromoted() }

// promotionBlocker returns why this side could not write as the primary; nil if DRBD may allow it. I/O that is suspended for
// the fence-peer handler, as after each loss of the peer, or by an administrator's suspend-io, does not count.
func (s State) promotionBlocker() error {
	switch {
	case !s.each(func(v Volume) bool { return v.reachesUpToDateData() || v.Disk == consistent }):
		return fmt.Errorf("the local disk is %s, and no up-to-date copy is reachable", s.Disks())
	case !s.each(func(v Volume) bool { return v.Quorum }):
		return errors.New("the device does not have DRBD quorum")
	case s.Failing:
		return errors.New("DRBD is rejecting all I/O to the device (force-io-failures)")
	case slices.ContainsFunc(s.Suspended, func(why string) bool { return why != "fencing" && why != "user" }):
		return fmt.Errorf("its I/O is suspended (%s)", strings.Join(s.Suspended, ", "))
	}
	return nil
}

// primaryFault returns why a promoted side does not work; nil if it does.
func (s State) primaryFault() error {
	for _, v := range s.Volumes {
		if role := cmp.Or(v.Role, s.Role); role != primary {
			return fmt.Errorf("its volume /dev/drbd%s is %s", v.Minor, role)
		}
	}
	return s.promotionBlocker()
}

// number returns the value of a statistic, or 0 if DRBD has not printed it.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// parse reads what `drbdsetup events2 --now` prints, with DRBD 8.4 and 9 alike: a line for each
// object, `exists KIND key:value …`.
func parse(out string) (s State, err error) {
	complete := false
	var numbers []string // of s.Volumes
	copies := map[string][]Copy{}
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) < 2 || f[0] != "exists" {
			continue
		}
		has := map[string]string{}
		for _, w := range f[2:] {
			if k, v, ok := strings.Cut(w, ":"); ok {
				has[k] = v
			}
		}
		switch f[1] {
		case "-":
			complete = true
		case "resource":
			s.Up, s.Role, s.Failing = true, has["role"], cmp.Or(has["force-io-failures"], "no") != "no"
			if why := cmp.Or(has["suspended"], "no"); why != "no" {
				s.Suspended = strings.Split(why, ",")
			}
		case "device":
			s.Size = max(s.Size, number(has["size"]))
			s.Read, s.CountsReads = s.Read+number(has["read"]), has["read"] != ""
			numbers = append(numbers, has["volume"])
			s.Volumes = append(s.Volumes, Volume{Minor: has["minor"], Disk: has["disk"], Client: has["client"] == "yes",
				Quorum: cmp.Or(has["quorum"], "yes") == "yes", Size: number(has["size"])})
		case "connection":
			s.Peers = append(s.Peers, has["role"])
			s.Alone = s.Alone || has["connection"] == "StandAlone"
		case "peer-device":
			s.OutOfSync += number(has["out-of-sync"])
			if has["peer-client"] != "yes" {
				copies[has["volume"]] = append(copies[has["volume"]], Copy{has["peer-disk"], has["replication"]})
			}
		}
	}
	for i, n := range numbers {
		s.Volumes[i].Copies = copies[n]
	}
	switch {
	case !complete:
		return s, fmt.Errorf("drbdsetup reported an incomplete state: %q", out)
	case s.Up && s.Role != primary && s.Role != secondary:
		return s, fmt.Errorf("drbdsetup reports the role %q, which is neither Primary nor Secondary", s.Role)
	}
	return s, nil
}
