package lockspace

import (
	"errors"
	"fmt"
	"net/netip"
)

// This file has what one node knows when it decides its next step: the state of its kernel's lock manager (the DLM),
// and of the cluster's nodes. crm/service/dlm collects these facts.

// Facts is the input of [Next] other than the shared [Record].
type Facts struct {
	Name, Boot string             // this machine's node name and boot ID
	Addr       netip.Addr         // the address at which the other kernels reach it
	Machines   map[string]Machine // the nodes of the cluster by name, from the same CIB as the record

	ControldStarting bool   // controld, the resource agent that enables the DLM, is being started
	ProposeFailed    bool   // the last write to the replicated log has failed
	MountBlocker     string // why nothing may be mounted; "" if mounts are allowed

	KernelID int     // this machine's node ID in the kernel; 0 while controld is stopped
	Comms    []int   // the node IDs for which the kernel has an address, which it calls a "comm"
	Local    []Local // the lockspaces in the kernel
}

// Machine is what the cluster has recorded about one of its nodes.
type Machine struct {
	Online         bool
	Off            bool  // it runs nothing: it was fenced or has left, and has not come back
	Fenced         int64 // the time of its last fencing, in Unix seconds
	FenceRequested bool  // its attribute "terminate" is set
}

// Local is a lockspace in this machine's kernel. A lockspace holds the locks of one GFS2 file system.
type Local struct {
	Name         string
	HasID        bool // the step Prepare has given it its ID
	HasMembers   bool // the step Start has given it a list of members
	Mounting     bool // a mount is waiting for the daemon
	MountOverdue bool // that mount has waited too long
	Unmounting   bool // an unmount is waiting for the daemon
	Recovered    bool // the kernel has finished its recovery
	Withdrawn    bool // GFS2 has stopped using the file system after an error
	Memory
}

// Memory is what this run of the daemon has done to a lockspace. The kernel does not show it, so it is lost when the
// daemon restarts.
type Memory struct {
	IsStopped bool // it was stopped, and has not been started since
	Round     int  // the round (change of its members) for which it was last stopped
}

// CheckFencing returns an error unless the cluster's fencing is safe for GFS2. diskOnlyDevice names a fence device
// that only cuts a node off from its disks, or is "".
func CheckFencing(enabled bool, diskOnlyDevice string) error {
	switch {
	case !enabled:
		return errors.New("GFS2 needs fencing: configure a fence device and set stonith-enabled=true")
	case diskOnlyDevice != "":
		return fmt.Errorf("the fence device %s leaves a fenced node running, so that node would keep its locks: "+
			"for GFS2, use a device that cuts the power or resets the node", diskOnlyDevice)
	}
	return nil
}
