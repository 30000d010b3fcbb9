package nfs

import "systole/resources"

// ServerMetadata describes nfsserver. The names are those of ocf:heartbeat:nfsserver,
// so that its configurations run unchanged; threads, nfsv4_gracetime and
// nfsv4_leasetime are new, and NFS 4 alone is the default.
var ServerMetadata = resources.Metadata{
	Name: "nfsserver", Version: "1.0", API: "1.0",
	Short: "Runs the kernel's NFS server",
	Long: "Runs the kernel NFS server and its daemons, with or without systemd, and keeps client recovery state on shared storage. " +
		"Order the resources so that the file system starts first, then nfsserver, then exportfs, and the virtual IP last. The resources stop in reverse order. Because the virtual IP is removed first, clients wait instead of getting errors. " +
		"Disable the NFS server's systemd unit (systemctl disable nfs-server).",
	Parameters: []resources.Parameter{
		{Name: "nfs_shared_infodir", Type: resources.ParamString, Short: "Recovery directory on shared storage",
			Long: "The directory that stores the recovery state. Clients need this state to reclaim their locks and their open files. The directory is bind-mounted on /var/lib/nfs while the server runs, and is populated at the first start. If this parameter is not set, the state stays on this node and is lost in a failover."},
		{Name: "nfs_ip", Type: resources.ParamString, Short: "Addresses that clients connect to",
			Long: "Comma-separated addresses that move with the server. When the server notifies NFS 3 clients of a restart, it identifies itself by each of these addresses."},
		{Name: "listen", Type: resources.ParamString, Short: "Addresses to listen on",
			Long: "IP addresses, separated by spaces or commas. The node need not have them yet. " +
				"The server then accepts TCP connections only there and at 127.0.0.1. " +
				"By default, it listens on all addresses. Needs nfsv4_only."},
		{Name: "nfs_server_scope", Type: resources.ParamString, Short: "NFS 4 server scope",
			Long: "The name that identifies the server to its clients, whichever node the server runs on. If the name changes in a failover, clients do not reclaim their state (RFC 8881, 8.4.2.1). The default is the first address in nfs_ip, or the node's name if nfs_ip is not set."},
		{Name: "nfsv4_gracetime", Type: resources.ParamTime, Default: "10s", Short: "NFS 4 grace period",
			Long: "The grace period is the time allowed for existing clients to reclaim their state after the server starts. No new files can be opened during this period. The period ends early once all clients have reclaimed their state. The grace period must be at least as long as the lease time, or 0. With 0, nobody waits, but a client that held a lock gets an I/O error on that file."},
		{Name: "nfsv4_leasetime", Type: resources.ParamTime, Default: "10s", Short: "NFS 4 lease time",
			Long: "A client that is silent for this long may lose its locks. Shorter leases mean faster failover but more traffic. The allowed range is 10 to 3600 seconds."},
		{Name: "threads", Type: resources.ParamInteger, Default: "8", Short: "Number of server threads",
			Long: "How many requests the kernel serves at a time."},
		{Name: "nfsv4_only", Type: resources.ParamBoolean, Default: "true", Short: "Serve NFS 4 only",
			Long: "If false, the server also offers NFS 3, which needs rpcbind and rpc.statd."},
		{Name: "nfs_no_notify", Type: resources.ParamBoolean, Default: "false", Short: "Do not notify NFS 3 clients of a restart",
			Long: "If true, NFS 3 clients are not told that the server has restarted. They then assume that they still hold their locks, although the server has no record of those locks."},
		{Name: "nfs_notify_foreground", Type: resources.ParamBoolean, Default: "false", Short: "Wait until NFS 3 clients have been notified",
			Long: "If true, the start completes only when sm-notify has reached every client or has stopped retrying."},
		{Name: "nfs_smnotify_retry_time", Type: resources.ParamInteger, Short: "How long to retry notifying NFS 3 clients, in minutes",
			Long: "The default is 15 minutes. With 0, the retries continue until all clients have responded."},
		{Name: "rpcpipefs_dir", Type: resources.ParamString, Default: "/run/rpc_pipefs", Short: "Mount point of rpc_pipefs",
			Long: "The daemons communicate with the kernel through the rpc_pipefs file system. The agent mounts rpc_pipefs on this directory if it is not already mounted there."},
		{Name: "nfs_init_script", Type: resources.ParamString, Deprecated: true, Short: "Not used",
			Long: "Accepted for compatibility with existing configurations: this agent starts the daemons itself."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "40s"},
		{Name: "stop", Timeout: "40s"},
		{Name: "status", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "30s"},
	},
}

// ExportMetadata describes exportfs; the names are those of ocf:heartbeat:exportfs.
var ExportMetadata = resources.Metadata{
	Name: "exportfs", Version: "1.0", API: "1.0",
	Short: "Exports directories over NFS",
	Long:  "Adds and removes exports on this node's NFS server. The server itself is managed by the nfsserver agent. The fsid parameter keeps the clients' file handles valid on every node.",
	Parameters: []resources.Parameter{
		{Name: "directory", Type: resources.ParamString, Required: true, Short: "Directories to export",
			Long: "Absolute paths separated by spaces."},
		{Name: "clientspec", Type: resources.ParamString, Required: true, Short: "Clients allowed to mount the directories",
			Long: "As in exports(5): addresses, networks, names, wildcards or netgroups, separated by spaces."},
		{Name: "fsid", Type: resources.ParamString, Required: true, Short: "File system ID seen by clients",
			Long: "A UUID, or a number that no other export in the cluster uses. It must be the same on every node, or file handles will go stale after a failover. If you export several directories, use a number: the first directory gets that number, the second gets the next number, and so on. The value fsid=0 or fsid=root marks the root of the NFS 4 tree."},
		{Name: "options", Type: resources.ParamString, Short: "Export options",
			Long: "As in exports(5), but without parentheses, for example \"rw,no_root_squash\". The fsid parameter overrides an fsid given here."},
		{Name: "unlock_on_stop", Type: resources.ParamBoolean, Default: "1", Short: "Release locks when stopping",
			Long: "Makes the kernel release the clients' NFS 3 locks on the file system, so that the file system can be unmounted. Since Linux 6.9, this also revokes the NFS 4 opens and locks there. So the agent does it only if the server offers NFS 3, and no other export of that file system is left."},
		{Name: "wait_for_leasetime_on_stop", Type: resources.ParamBoolean, Default: "0", Short: "Wait for leases to expire when stopping",
			Long: "Waiting is needed only if the NFS server keeps running on this node while the file system moves to another node. In that case, files opened by NFS 4 clients keep the file system busy until the clients' leases expire. Set the stop timeout higher than the lease time."},
		{Name: "rmtab_backup", Type: resources.ParamString, Default: ".rmtab", Short: "Where to keep the list of NFS 3 mounts",
			Long: "The name of a file, under the exported directory, in which the agent keeps a backup of the list of NFS 3 mounts. In a failover, this file moves with the exported data. Monitor operations keep the file up to date. Set rmtab_backup=none to disable the backup."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "40s"},
		{Name: "stop", Timeout: "120s"},
		{Name: "status", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "30s"},
	},
}
