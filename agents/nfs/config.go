package nfs

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/internal/mounts"
)

// server is the parsed parameters of an nfsserver resource.
type server struct {
	infodir string       // the recovery directory on shared storage; "" keeps the state on this node
	ips     []string     // nfs_ip
	listen  []netip.Addr // nil: all addresses
	scope   string       // nfs_server_scope
	grace   time.Duration
	lease   time.Duration
	threads int
	v3      bool   // NFS 3 is served too
	notify  bool   // sm-notify runs after a start
	wait    bool   // the start waits for sm-notify
	retry   string // how long sm-notify retries, in minutes
	pipes   string // the mount point of rpc_pipefs
}

// Bounds of lease and grace time (Linux, fs/nfsd/nfsctl.c).
const (
	shortestLease = 10 * time.Second
	longestLease  = time.Hour
)

func readServer(params map[string]string) (server, error) {
	v, err := ServerMetadata.Resolve(params)
	if err != nil {
		return server{}, err
	}
	s := server{
		infodir: v.String("nfs_shared_infodir"), grace: v.Duration("nfsv4_gracetime"), lease: v.Duration("nfsv4_leasetime"),
		threads: v.Int("threads"), v3: !v.Bool("nfsv4_only"), notify: !v.Bool("nfs_no_notify"),
		wait: v.Bool("nfs_notify_foreground"), retry: v.String("nfs_smnotify_retry_time"), pipes: filepath.Clean(v.String("rpcpipefs_dir")),
		ips: list(v.String("nfs_ip")),
	}
	var errs []error
	problem := func(name, format string, args ...any) {
		errs = append(errs, ServerMetadata.Wrong(name, format, args...))
	}
	if s.infodir != "" {
		if s.infodir = filepath.Clean(s.infodir); !filepath.IsAbs(s.infodir) || mounts.Under(s.infodir, system.lib) {
			problem("nfs_shared_infodir", "%q must be an absolute path, and must be outside %s", s.infodir, system.lib)
		}
	}
	if !filepath.IsAbs(s.pipes) {
		problem("rpcpipefs_dir", "%q is not an absolute path", s.pipes)
	}
	for _, ip := range s.ips {
		if net.ParseIP(ip) == nil {
			problem("nfs_ip", "%q is not an IP address", ip)
		}
	}
	for _, word := range list(v.String("listen")) {
		address, err := netip.ParseAddr(word)
		if err != nil || address.IsUnspecified() || address.Zone() != "" {
			problem("listen", "%q is not the IP address of a host", word)
		}
		s.listen = append(s.listen, address.Unmap())
	}
	if s.listen != nil && s.v3 {
		problem("listen", "the daemons of NFS 3 listen on all addresses; set nfsv4_only=true, or remove listen")
	}
	s.scope = v.String("nfs_server_scope")
	if s.scope == "" && len(s.ips) > 0 {
		s.scope = s.ips[0]
	}
	if len(s.scope) > maxScope {
		problem("nfs_server_scope", "the value has %d characters, but a host name can have at most %d", len(s.scope), maxScope)
	}
	if s.lease < shortestLease || s.lease > longestLease {
		problem("nfsv4_leasetime", "%v is not between %v and %v", s.lease, shortestLease, longestLease)
	}
	if s.grace != 0 && s.grace < s.lease || s.grace > longestLease {
		problem("nfsv4_gracetime", "%v must be at least the lease time (%v) and at most %v", s.grace, s.lease, longestLease)
	}
	if s.threads < 1 || s.threads > maxThreads {
		problem("threads", "%d is not between 1 and %d", s.threads, maxThreads)
	}
	return s, errors.Join(errs...)
}

func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

const (
	maxScope   = 64   // __NEW_UTS_LEN
	maxThreads = 8192 // NFSD_MAXSERVS
)

// programs lists the programs that must be installed.
func (s server) programs() []string {
	names := []string{"rpc.nfsd", "rpc.mountd", "exportfs"}
	if s.v3 {
		names = append(names, "rpcbind", "rpc.statd", "sm-notify")
	}
	return names
}

// daemons lists the daemons that run beside the kernel's threads.
func (s server) daemons() []string {
	names := []string{"rpc.mountd"}
	if tool("nfsdcld") != "" {
		names = append([]string{"nfsdcld"}, names...)
	}
	if s.v3 {
		names = append(names, "rpc.statd")
	}
	if mapsNames() && tool("rpc.idmapd") != "" {
		names = append(names, "rpc.idmapd")
	}
	return names
}

// mapsNames reports whether the kernel's server needs rpc.idmapd. By default it takes numeric ids from clients without
// Kerberos.
func mapsNames() bool {
	text, err := os.ReadFile("/sys/module/nfsd/parameters/nfs4_disable_idmapping")
	return err == nil && strings.TrimSpace(string(text)) == "N"
}
