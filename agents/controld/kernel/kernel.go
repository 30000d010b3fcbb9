// Package kernel wraps the interfaces of the kernel's distributed lock manager (DLM): configfs, sysfs, uevents and the device
// for POSIX locks. Neither this package nor the kernel checks whether a call is safe, and a call at the wrong moment can
// destroy a file system. Package crm/service/lockspace decides when to make each call.
package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
)

const (
	configfs   = "/sys/kernel/config"
	clusterDir = configfs + "/dlm/cluster"
	commsDir   = clusterDir + "/comms"
	spacesDir  = clusterDir + "/spaces"
	controlDir = "/sys/kernel/dlm"
	gfs2Dir    = "/sys/fs/gfs2"
)

// Load makes the lock manager available.
func Load(ctx context.Context) error {
	if _, err := os.Stat(controlDir); err != nil {
		exit, err := process.Run(ctx, process.Command{Path: "/sbin/modprobe", Args: []string{"dlm"}})
		if err == nil && exit.Code != 0 {
			err = errors.New(exit.Text())
		}
		if err != nil {
			return fmt.Errorf("the kernel has no lock manager (%w): install the package that provides the dlm and gfs2 kernel modules", err)
		}
	}
	if _, err := os.Stat(path.Dir(clusterDir)); err == nil {
		return nil
	}
	if err := unix.Mount("configfs", configfs, "configfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("cannot mount %s: %w", configfs, err)
	}
	return nil
}

// BootID names this boot of the machine.
func BootID() (string, error) { return read("/proc/sys/kernel/random/boot_id") }

// Cluster returns the name that file systems must have before the colon of their lock table.
func Cluster() (string, error) { return read(clusterDir + "/cluster_name") }

// Comms returns the nodes whose addresses the kernel has, and which of them is this machine; 0 if none is.
func Comms() (self int, all []int, err error) {
	ids, err := numbers(commsDir)
	for _, id := range ids {
		addrs, err1 := read(commDir(id) + "/addr_list")
		local, err2 := read(commDir(id) + "/local")
		if err := errors.Join(err1, err2); err != nil {
			return 0, nil, err
		}
		if addrs != "" { // an entry without an address is left from an interrupted AddComm
			all = append(all, id)
		}
		if local == "1" {
			self = id
		}
	}
	return self, all, err
}

// Configure removes all known nodes, and registers this machine as node id of the cluster. No lockspace may exist.
func Configure(cluster string, id int, addr netip.Addr) error {
	ids, err := numbers(commsDir)
	for _, id := range ids {
		err = errors.Join(err, RemoveComm(id))
	}
	if err != nil {
		return err
	}
	// With recover_callbacks the kernel assigns and replays journals itself.
	if err := fill(clusterDir, "cluster_name", cluster, "recover_callbacks", "1"); err != nil {
		return err
	}
	if err := AddComm(id, addr); err != nil {
		return err
	}
	return write(commDir(id)+"/local", "1")
}

// AddComm gives the kernel the address of a node.
func AddComm(id int, addr netip.Addr) error {
	return fill(commDir(id), "nodeid", strconv.Itoa(id), "addr", string(sockaddr(addr)))
}

// RemoveComm removes a failed node. The kernel may panic if a lockspace that has the node is not stopped.
func RemoveComm(id int) error { return remove(commDir(id)) }

func commDir(id int) string { return commsDir + "/" + strconv.Itoa(id) }

// sockaddr returns a struct sockaddr_storage without a port.
func sockaddr(addr netip.Addr) []byte {
	b := make([]byte, 128)
	family, at := unix.AF_INET6, 8
	if addr = addr.Unmap(); addr.Is4() {
		family, at = unix.AF_INET, 4
	}
	binary.NativeEndian.PutUint16(b, uint16(family))
	copy(b[at:], addr.AsSlice())
	return b
}

// Space is the name of a lockspace, which holds the locks of one file system.
type Space string

// Spaces returns the existing lockspaces. A lockspace exists from the beginning of its mount to the end of its unmount.
func Spaces() (all []Space, _ error) {
	names, err := list(controlDir)
	for _, name := range names {
		all = append(all, Space(name))
	}
	return all, err
}

// State is what the kernel shows of a lockspace.
type State struct {
	ID      uint32
	Members []int
	// Recovered means that the recovery after a Start has finished. Withdrawn means that its GFS2 has given up after an
	// error.
	Recovered, Withdrawn bool
}

// recoveryDone is a bit of recover_status.
const recoveryDone = 0x40

// State reads the state. The error is [fs.ErrNotExist] if the lockspace has gone.
func (s Space) State() (State, error) {
	id, err1 := number(s.control("id"), 10)
	status, err2 := number(s.control("recover_status"), 16)
	members, err3 := numbers(s.nodes())
	cluster, _ := Cluster()
	withdrawn, _ := read(gfs2Dir + "/" + cluster + ":" + string(s) + "/withdraw") // other users of locks have no such file
	err := errors.Join(err1, err2, err3)
	if errors.Is(err, unix.ENODEV) { // it has gone between open and read
		err = fs.ErrNotExist
	}
	return State{ID: uint32(id), Members: members, Recovered: status&recoveryDone != 0, Withdrawn: withdrawn == "1"}, err
}

// SetID sets the number by which all nodes know the lockspace.
func (s Space) SetID(id uint32) error {
	return write(s.control("id"), strconv.FormatUint(uint64(id), 10))
}

// Stop ends the granting of locks. Those that are held stay usable.
func (s Space) Stop() error { return write(s.control("control"), "0") }

// Start begins the recovery of a stopped lockspace with these members.
func (s Space) Start(members []int) error {
	err := errors.Join(s.keepOnly(members), fill(path.Dir(s.nodes())))
	for _, id := range members {
		err = errors.Join(err, fill(s.nodes()+"/"+strconv.Itoa(id), "nodeid", strconv.Itoa(id)))
	}
	if err != nil {
		return err
	}
	return write(s.control("control"), "1")
}

// Forget deletes the members of a stopped lockspace.
func (s Space) Forget() error { return errors.Join(s.keepOnly(nil), remove(path.Dir(s.nodes()))) }

func (s Space) keepOnly(members []int) error {
	listed, err := numbers(s.nodes())
	for _, id := range listed {
		if !slices.Contains(members, id) {
			err = errors.Join(err, remove(s.nodes()+"/"+strconv.Itoa(id)))
		}
	}
	return err
}

func (s Space) control(file string) string { return controlDir + "/" + string(s) + "/" + file }
func (s Space) nodes() string              { return spacesDir + "/" + string(s) + "/nodes" }

// fill creates a configfs directory if it is missing, and writes files in it. files alternates between name and content.
func fill(dir string, files ...string) error {
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for file := range slices.Chunk(files, 2) {
		if err := write(dir+"/"+file[0], file[1]); err != nil {
			return err
		}
	}
	return nil
}

func write(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func remove(dir string) error {
	if err := unix.Rmdir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot remove %s: %w", dir, err)
	}
	return nil
}

func read(file string) (string, error) {
	b, err := os.ReadFile(file)
	return strings.TrimSpace(string(b)), err
}

func number(file string, base int) (uint64, error) {
	text, err := read(file)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(text, base, 32)
}

// list returns the names in a directory; none if it is missing.
func list(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// numbers returns those names in a directory that are numbers.
func numbers(dir string) (all []int, _ error) {
	names, err := list(dir)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			all = append(all, n)
		}
	}
	return all, err
}
