package filesystem

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:heartbeat:Filesystem,
// so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "Filesystem", Version: "1.0", API: "1.0",
	Short: "Mounts a file system",
	Long: "Mounts a local, network, in-memory or bind file system. A monitor fails if the file system is gone or has become read-only, or if it or its disk answers with an I/O error. It does not fail for a file system that hangs, and waits only briefly for it. " +
		"With OCF_CHECK_LEVEL=10, the monitor also reads from the device or directory. With OCF_CHECK_LEVEL=20, it also writes a file and reads it back. " +
		"The monitor fails if another mount hides the file system. The stop operation also unmounts anything that is mounted inside or on top of the file system. Any earlier mounts that are hidden underneath the file system are left in place. " +
		"Processes that keep the file system busy are logged and killed. The stop succeeds only when the file system is unmounted.",
	Parameters: []resources.Parameter{
		{Name: "device", Type: resources.ParamString, Required: true, Short: "What to mount",
			Long: "For a local file system, give the path of a block device, or identify the device as you would for mount(8): UUID=…, LABEL=…, PARTUUID=…, PARTLABEL=…, -U or -L. For NFS, give HOST:/PATH. For a bind mount, give a directory. For a loop mount, give a file. For a file system without a device, such as tmpfs, any word will do."},
		{Name: "directory", Type: resources.ParamString, Required: true, Unique: true, Short: "Mount point",
			Long: "Absolute path of the mount point. It is created if it does not exist."},
		{Name: "fstype", Type: resources.ParamString, Required: true, Short: "Type of the file system",
			Long: "The type as you would give it to \"mount -t\", such as ext4, xfs, nfs or tmpfs. Use fstype=none for a bind mount. A resource with fstype=gfs2 may be cloned, and must start after a clone of the controld agent."},
		{Name: "options", Type: resources.ParamString, Short: "Mount options",
			Long: "Comma-separated options, as for \"mount -o\". If they include \"bind\" or \"rbind\", the device parameter must be a directory."},
		{Name: "statusfile_prefix", Type: resources.ParamString, Default: ".Filesystem_status/", Short: "Prefix of the test file's name",
			Long: "With OCF_CHECK_LEVEL=20, the monitor writes a test file below the mount point. The file's name consists of this prefix, the resource name, an underscore and the node name."},
		{Name: "run_fsck", Type: resources.ParamString, Default: "auto", Short: "When to run fsck before mounting",
			Long: "With \"auto\", file systems without a journal (ext2, vfat, exfat, minix) are checked. So are ext3 and ext4 if the kernel has recorded errors; that check gets half of the start timeout, and the file system is then mounted in any case. With \"force\", any file system on a block device is checked. With \"no\", nothing is checked. fsck makes only the repairs that are safe without confirmation."},
		{Name: "fast_stop", Type: resources.ParamBoolean, Default: "no", Short: "Do not wait for processes that use the file system",
			Long: "If true, processes that are using the file system get one second to exit before they are killed. If the file system is still busy, the stop operation fails soon afterwards. If false, the processes get up to a third of the stop timeout, and the unmount is retried until the timeout."},
		{Name: "force_clones", Type: resources.ParamBoolean, Default: "false", Short: "Allow clones of a local file system",
			Long: "By default, the agent refuses to run a local file system as a clone, because mounting a local file system on two nodes at the same time destroys it. Set this to true only if the device parameter refers to a separate device on each node."},
		{Name: "force_unmount", Type: resources.ParamString, Default: "true", Short: "Kill processes that block the unmount",
			Long: "With \"true\" or \"safe\", the agent kills processes that keep the file system busy. The two values are equivalent, because this agent always finds such processes by the safe method, which cannot hang. With \"false\", the processes keep running, and the stop operation fails and lists them."},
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
