package filesystem

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"systole/resources"
)

// config is one mount as configured.
type config struct {
	device  string // as configured
	dir     string // the mount point, cleaned
	real    bool   // dir is known to have no symbolic link in it
	fstype  string
	options []string
	prefix  string // statusfile_prefix
	fsck    string // run_fsck: "auto", "force" or "no"
	fast    bool   // fast_stop
	force   bool   // force_unmount
	clones  bool   // force_clones
}

// kind is the type of storage behind a file system. It decides where it may be mounted, and how it may be unmounted.
type kind int

const (
	onBlock   kind = iota // a local file system on a block device; two nodes that mount it at once destroy it
	onCluster             // a cluster file system on a block device, which several nodes may mount at once
	onNetwork             // a file server, which protects the data but may hang
	onMemory              // no device
	onBind                // a bind mount
)

var kinds = map[string]kind{
	"gfs2": onCluster, "ocfs2": onCluster,
	"nfs": onNetwork, "nfs4": onNetwork, "cifs": onNetwork, "smb3": onNetwork, "smbfs": onNetwork, "ceph": onNetwork,
	"glusterfs": onNetwork, "fuse.glusterfs": onNetwork, "fuse.sshfs": onNetwork, "lustre": onNetwork, "9p": onNetwork, "afs": onNetwork,
	"tmpfs": onMemory, "ramfs": onMemory, "overlay": onMemory, "proc": onMemory, "sysfs": onMemory, "virtiofs": onMemory,
	"hugetlbfs": onMemory, "nfsd": onMemory, "rpc_pipefs": onMemory, "configfs": onMemory, "cgroup2": onMemory, "zfs": onMemory,
}

func (c config) kind() kind {
	if c.has("bind") || c.has("rbind") {
		return onBind
	}
	return kinds[c.fstype]
}

func (c config) has(option string) bool { return slices.Contains(c.options, option) }

// unjournaled are the types that get an fsck before each mount by default. The others replay their journal when mounted.
var unjournaled = []string{"ext2", "vfat", "msdos", "exfat", "minix", "hfs"}

func (c config) needsFsck() bool {
	switch {
	case c.kind() != onBlock, c.fsck == "no":
		return false
	case c.fsck == "force":
		return true
	}
	return slices.Contains(unjournaled, c.fstype)
}

// readOnlyTypes cannot be written.
var readOnlyTypes = []string{"iso9660", "squashfs", "erofs", "cramfs", "romfs"}

// writable reports whether the mount is meant to be written.
func (c config) writable() bool { return !c.has("ro") && !slices.Contains(readOnlyTypes, c.fstype) }

// read parses and validates the parameters. It does no I/O.
func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	c := config{
		device: v.String("device"), dir: filepath.Clean(v.String("directory")), fstype: v.String("fstype"),
		options: strings.FieldsFunc(v.String("options"), func(r rune) bool { return r == ',' }),
		prefix:  v.String("statusfile_prefix"), fsck: v.String("run_fsck"), fast: v.Bool("fast_stop"), clones: v.Bool("force_clones"),
	}
	var errs []error
	problem := func(name, format string, args ...any) {
		errs = append(errs, Metadata.Wrong(name, format, args...))
	}
	if !filepath.IsAbs(c.dir) || c.dir == "/" {
		problem("directory", "%q is not the absolute path of a mount point", v.String("directory"))
	}
	if strings.HasPrefix(c.fstype, "-") || strings.ContainsAny(c.fstype, " ,/") {
		problem("fstype", "%q is not a valid file system type", c.fstype)
	}
	if !slices.Contains([]string{"auto", "force", "no"}, c.fsck) {
		problem("run_fsck", "%q is not valid: use auto, force or no", c.fsck)
	}
	if force := v.String("force_unmount"); force == "safe" {
		c.force = true
	} else if c.force, err = resources.ParseBool(force); err != nil {
		problem("force_unmount", "%q is not valid: use true, safe or false", force)
	}
	_, tagged := c.tag()
	switch c.kind() {
	case onBind:
		if !filepath.IsAbs(c.device) {
			problem("device", "%q must be the absolute path of a directory when the mount options are %q", c.device, strings.Join(c.options, ","))
		}
	case onBlock, onCluster:
		if !tagged && !filepath.IsAbs(c.device) {
			problem("device", "%q is not a path, UUID=… or LABEL=…", c.device)
		}
	case onNetwork:
		if strings.HasPrefix(c.fstype, "nfs") && !strings.Contains(c.device, ":/") {
			problem("device", "%q is not in the form HOST:/PATH", c.device)
		}
	}
	if !tagged && strings.HasPrefix(c.device, "-") {
		problem("device", "%q looks like an option of the mount command, not a device", c.device)
	}
	return c, errors.Join(errs...)
}

// tag returns the device as NAME=value, and whether it is given by such a tag: UUID, LABEL, PARTUUID or PARTLABEL.
func (c config) tag() (string, bool) {
	for short, name := range map[string]string{"-U": "UUID", "-L": "LABEL"} {
		if value, ok := strings.CutPrefix(c.device, short); ok && strings.TrimSpace(value) != "" {
			return name + "=" + strings.TrimSpace(value), true
		}
	}
	name, value, ok := strings.Cut(c.device, "=")
	return c.device, ok && value != "" && slices.Contains([]string{"UUID", "LABEL", "PARTUUID", "PARTLABEL"}, name)
}

// statusFile returns the path of the file that the monitor's write test creates.
func (c config) statusFile(op resources.Op) string {
	name := op.Resource
	if op.Node != "" {
		name += "_" + op.Node
	}
	return filepath.Join(c.dir, c.prefix+strings.ReplaceAll(name, "/", "_"))
}

// sharedByClone reports whether the resource is a clone that would mount the same device read-write on several nodes.
func (c config) sharedByClone(op resources.Op) bool {
	return op.Meta["clone"] != "" && op.Meta["clone_max"] != "1" && c.writable() && !c.clones
}

// checkClone fails for a clone that would mount a local file system read-write on several nodes.
func (c config) checkClone(op resources.Op) error {
	if c.kind() != onBlock || !c.sharedByClone(op) {
		return nil
	}
	return fmt.Errorf("a clone would mount %s on several nodes at the same time, which would destroy this %s file system: "+
		"do not clone this resource, or set force_clones=true if each node has a device of its own", c.device, c.fstype)
}
