package filesystem

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

// This file has the checks for the cluster file system GFS2. A GFS2 that does not lock across nodes must never be mounted by a
// clone, which would mount it on several nodes at once.

// The superblock (linux/gfs2_ondisk.h, struct gfs2_sb). Its lock protocol is followed by its lock table, "CLUSTER:NAME".
const (
	gfs2At       = 64 << 10
	gfs2Magic    = 0x01161970
	gfs2ProtoAt  = 96
	gfs2NameSize = 64
)

// printLocking prints the lock protocol and the lock table of a device, a line each. It runs in the child.
func printLocking(device string) error {
	f, err := os.Open(device)
	if err != nil {
		return err
	}
	defer f.Close()
	block := make([]byte, gfs2ProtoAt+2*gfs2NameSize)
	if _, err := f.ReadAt(block, gfs2At); err != nil || binary.BigEndian.Uint32(block) != gfs2Magic {
		return errors.Join(errors.New("the device has no GFS2 file system"), err)
	}
	for at := gfs2ProtoAt; at < len(block); at += gfs2NameSize {
		name, _, _ := bytes.Cut(block[at:at+gfs2NameSize], []byte{0})
		fmt.Printf("%s\n", name)
	}
	return nil
}

// checkLocking returns why a GFS2 must not or cannot be mounted. The kernel would give only an error number.
func (a *Agent) checkLocking(ctx context.Context, c config, op resources.Op, device string) error {
	found, err := a.inChild(ctx, "locking", device)
	if err != nil {
		return err
	}
	protocol, table, _ := strings.Cut(found, "\n")
	return c.locksWith(op, protocol, table, sysText("/sys/kernel/config/dlm/cluster/cluster_name"))
}

// locksWith checks the superblock's lock protocol and table, or the mount options that override them, against cluster,
// the lock manager's cluster name.
func (c config) locksWith(op resources.Op, protocol, table, cluster string) error {
	for _, option := range c.options {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "lockproto":
			protocol = value
		case "locktable":
			table = value
		}
	}
	tableCluster, name, _ := strings.Cut(table, ":")
	switch {
	case protocol != "lock_dlm" && c.sharedByClone(op):
		return ocferr.Errorf(resources.ErrConfigured, "%s uses the lock protocol %s, so mounting it on several nodes would corrupt it: switch to lock_dlm (tunegfs2 -o lockproto=lock_dlm)", c.device, protocol)
	case protocol != "lock_dlm":
	case cluster == "":
		return errors.New("GFS2 needs a clone of ocf:systole:controld, and an order constraint that starts the clone before this file system")
	case tableCluster != cluster:
		return ocferr.Errorf(resources.ErrConfigured, "%s belongs to the cluster %q, but this cluster is %q; unmount the file system on all nodes, then run tunegfs2 -o locktable=%[3]s:%[4]s %[1]s", c.device, tableCluster, cluster, name)
	}
	return nil
}

// withdrawn reports whether a GFS2 has given up after an error. It stays in the table of mounts.
func withdrawn(m mounts.Mount) bool {
	dirs, _ := filepath.Glob("/sys/fs/gfs2/*") // the pattern is valid
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return sysText(dir+"/id") == m.Dev && sysText(dir+"/withdraw") == "1"
	})
}

// sysText returns the line in a file of the kernel; "" if there is none.
func sysText(file string) string {
	b, _ := os.ReadFile(file)
	return strings.TrimSpace(string(b))
}
