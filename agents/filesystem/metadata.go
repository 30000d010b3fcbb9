package filesystem

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:heartbeat:Filesystem,
// so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "Filesystem", Version: "1.0", API: "1.0",
	Short: "Mounts a file system",
	Long: "Mounts a local, network, in-memory or bind file system. A monitor only reads the mount table, so it never hangs; " +
		"with OCF_CHECK_LEVEL 10 it reads from the device or directory, with 20 it writes a file and reads it back. " +
		"A mount that is hidden by another mount counts as failed. A stop also unmounts anything mounted inside or on top of the file system, but not mounts hidden beneath it. " +
		"A stop kills and logs the processes that keep the file system busy, and succeeds only once it is unmounted.",
	Parameters: []resources.Parameter{
		{Name: "device", Type: resources.ParamString, Required: true, Short: "What to mount",
			Long: "A block device, UUID=…, LABEL=…, PARTUUID=…, PARTLABEL=…, -U or -L as for mount, HOST:/PATH for NFS, a directory for a bind mount, a file for a loop mount, any word for a file system without a device (tmpfs)."},
		{Name: "directory", Type: resources.ParamString, Required: true, Unique: true, Short: "Mount point",
			Long: "Absolute path of the mount point. It is created if it does not exist."},
		{Name: "fstype", Type: resources.ParamString, Required: true, Short: "Type of the file system",
			Long: "As for mount -t: ext4, xfs, nfs, tmpfs…; none for a bind mount. gfs2 may be cloned, and needs a clone of controld that starts before it."},
		{Name: "options", Type: resources.ParamString, Short: "Mount options",
			Long: "As for mount -o, separated by commas. With bind or rbind the device is a directory."},
		{Name: "statusfile_prefix", Type: resources.ParamString, Default: ".Filesystem_status/", Short: "Prefix of the status file name",
			Long: "The write test of OCF_CHECK_LEVEL 20 writes the file PREFIX + resource + _ + node below the mount point."},
		{Name: "run_fsck", Type: resources.ParamString, Default: "auto", Short: "Check before mounting",
			Long: "auto checks file systems without a journal (ext2, vfat, exfat, minix); force checks any file system on a block device; no disables the check. Only repairs that are safe without confirmation are made."},
		{Name: "fast_stop", Type: resources.ParamBoolean, Default: "no", Short: "Do not wait for the users of the file system",
			Long: "If true, processes that keep the file system busy get one second to exit before they are killed, and the stop gives up soon after. Otherwise they get up to a third of the stop timeout, and the unmount is retried until the timeout."},
		{Name: "force_clones", Type: resources.ParamBoolean, Default: "false", Short: "Allow clones of a local file system",
			Long: "Mounting a local file system on two nodes at once destroys it, so such a clone is refused. Set this only if every node has its own device under the same name."},
		{Name: "force_unmount", Type: resources.ParamString, Default: "true", Short: "Kill processes that block the unmount",
			Long: "true or safe: kill them (the two are equivalent, because the search for processes cannot block). false: leave them running; the stop fails and lists them."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "60s"},
		{Name: "stop", Timeout: "60s"},
		{Name: "status", Timeout: "40s", Interval: "20s", Depth: "0"},
		{Name: "monitor", Timeout: "40s", Interval: "20s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "5s"},
	},
}
