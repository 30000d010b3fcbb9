// Package inspect finds out what crm template must know about the machines of a cluster: their networks, disks, programs, units and
// ports. Each daemon inspects its own machine, and [Cluster] asks them all.
//
// It never changes a machine, though a [Trial] may run the administrator's script. It returns only the checksums of files, and
// not their contents, except for the files that crm template has saved and the AppArmor rules of the servers.
package inspect

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/realserver/survey"
	"systole/agents/support/netquery"
	"systole/agents/support/process"
	"systole/conf/release"
	"systole/crm/readiness/jobs"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/localaccounts"
)

const (
	// AnswersDir has, for each site, the values with which crm template has last prepared this machine.
	AnswersDir = "/etc/systole/templates"
	// RenderedDir has, under the same file name, what the template has generated from those answers.
	RenderedDir = AnswersDir + "/rendered"
)

// Questions says which files, units, accounts and so on an inspection is to report in [Machine].
type Questions struct {
	Template  string       `json:"template"` // the site's file name in AnswersDir
	Files     []string     `json:"files"`    // paths or shell patterns
	Units     []string     `json:"units"`
	Users     []string     `json:"users"`
	Modules   []string     `json:"modules"`
	Ports     []uint16     `json:"ports"`
	Addresses []netip.Addr `json:"addresses"` // addresses that no other host should have
	Hosts     []string     `json:"hosts"`     // hosts that should answer: an ADDRESS is pinged, a HOST:PORT is connected to

	Groups   []string `json:"groups,omitempty"` // only the command of release 1.5.0 asks
	Dirs     []string `json:"dirs,omitempty"`
	Services []string `json:"services,omitempty"` // units to expand to those that really run
	Volumes  []string `json:"volumes,omitempty"`  // disks on which to look for an ext4 file system

	Trials []Trial         `json:"trials,omitempty"`
	Writes *WritesQuestion `json:"writes,omitempty"`
	Jobs   *jobs.Service   `json:"jobs,omitempty"`
	// PHP asks for [Machine.PHP]. This release only reads it, and asks by naming [PHPProgram] in Files.
	PHP bool `json:"php,omitempty"`
}

// Machine is the result of inspecting one machine. What was asked for but does not exist is missing from the maps.
type Machine struct {
	Node  string `json:"node"`
	Error string `json:"error,omitempty"` // why the machine could not be inspected
	Busy  bool   `json:"busy,omitempty"`  // an operation runs here; only release 1.5.0 cannot see that in the CIB

	// TakesJobs is always true. Only release 1.5.0 reads it, and starts no job on a machine that lacks it.
	TakesJobs bool `json:"takes_jobs,omitempty"`

	Release  string       `json:"release"` // of Systole
	Hostname string       `json:"hostname"`
	Nets     []Net        `json:"nets"`
	Gateways []netip.Addr `json:"gateways"` // the routers of its default routes that answer a ping
	Disks    []Disk       `json:"disks"`
	DRBD     string       `json:"drbd"`     // the version of the kernel module
	Watchdog bool         `json:"watchdog"` // the daemon has armed a watchdog
	Profiles []Profile    `json:"profiles"` // of AppArmor

	Distribution string `json:"distribution,omitempty"` // the ID of os-release

	Answers      string    `json:"answers"` // the template's file in AnswersDir
	AnswersSaved time.Time `json:"answered"`
	// Rendered is the template's file in RenderedDir, which may be empty. It is nil if the machine has not answered.
	Rendered *string `json:"rendered,omitempty"`

	Files          map[string]File     `json:"files"`
	Units          map[string]Unit     `json:"units"`
	Users          map[string]string   `json:"users"` // UID by name
	Modules        map[string]bool     `json:"modules"`
	Ports          map[uint16][]string `json:"ports"`  // the programs that listen there
	AddressesInUse []netip.Addr        `json:"taken"`  // the Addresses that another host has
	Unreachable    []string            `json:"silent"` // the Hosts that do not answer

	// Sites has all files in AnswersDir, by name.
	Sites    map[string]Saved     `json:"sites"`
	Groups   map[string]string    `json:"groups"` // GID by name
	Dirs     map[string]Dir       `json:"dirs"`
	Services map[string][]Service `json:"services"`
	Volumes  map[string]Volume    `json:"volumes"`
	Mirrors  Mirrors              `json:"mirrors"`
	Exports  []string             `json:"exports"`

	// Accounts is nil unless the questions name Services and Dirs. Releases up to 1.5.0 report none.
	Accounts *Accounts `json:"accounts,omitempty"`

	Trials []TrialResult `json:"trials,omitempty"`
	Writes Writes        `json:"writes,omitzero"`
	Jobs   Jobs          `json:"jobs,omitzero"`

	Installer Installer `json:"installer,omitempty"`
	Firewall  Firewall  `json:"firewall,omitempty"`
	PHP       PHPs      `json:"php,omitzero"`

	// NFSClients are the hosts that have a session with the NFS 4 server. Releases up to 1.4.0 report none.
	NFSClients []netip.Addr `json:"nfs_clients,omitempty"`
}

// Saved are the answers with which a machine was prepared for a site.
type Saved struct {
	Text    string    `json:"text"`
	Written time.Time `json:"written"`
}

// Net is an address of the machine, with its prefix length.
type Net struct {
	Device  string       `json:"device"`
	Address netip.Prefix `json:"address"`
}

// File describes the first match of a pattern in [Questions.Files].
type File struct {
	Path     string `json:"path"`     // without symbolic links
	Checksum string `json:"checksum"` // of a small regular file
}

// Unit is the state of a systemd unit.
type Unit struct {
	Name    string `json:"name"` // the real name, even if an alias was asked for
	Enabled bool   `json:"enabled"`
	Active  bool   `json:"active"`
}

// Checksum returns the [File.Checksum] of a file with this content.
func Checksum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// Wire sends probes on the networks of this machine.
type Wire interface {
	// Claimed reports whether another host answers ARP or neighbour requests for the address in the parameter ip.
	Claimed(ctx context.Context, params map[string]string) (bool, error)
	Ping(ctx context.Context, host string) bool
}

// Local inspects the machine on which this daemon runs.
type Local struct {
	Node     string
	Watchdog bool
	Wire     Wire
	Data     *datasearch.Searcher
	// IsChanging reports whether an operation runs on this machine. It may be nil.
	IsChanging func() bool
	Accounts   *localaccounts.Machine
}

// Inspect answers the questions for this machine.
func (l Local) Inspect(ctx context.Context, q Questions) (m Machine, err error) {
	m, err = l.collect(ctx, q)
	m.Busy = l.IsChanging != nil && l.IsChanging()
	m.TakesJobs = true
	return m, err
}

func (l Local) collect(ctx context.Context, q Questions) (Machine, error) {
	m := Machine{Node: l.Node, Watchdog: l.Watchdog, Files: map[string]File{}, Users: map[string]string{}, Modules: map[string]bool{}, Ports: map[uint16][]string{}}
	m.Release = release.Version()
	m.Profiles = enforcedProfiles(os.DirFS("/"))
	m.Distribution = setting("ID", "/usr/lib/os-release", "/etc/os-release")
	var hostnameErr, netsErr, disksErr, unitsErr, servicesErr error
	m.Hostname, hostnameErr = os.Hostname()
	m.Nets, netsErr = nets()
	m.Disks, disksErr = disks(ctx, "/sys/class/block", "/dev")
	m.Units, unitsErr = units(ctx, q.Units)
	m.DRBD, _ = output(ctx, "/sbin/modinfo", "--field", "version", "drbd") // most machines have none
	m.Services, servicesErr = services(ctx, q.Services)
	for _, real := range m.Services {
		for i := range real {
			real[i].HTTPPorts = httpPorts(ctx, real[i])
			if q.Writes != nil && len(q.Dirs) == 0 { // only the suggestion of dirs= needs them
				real[i].DocumentRoots = documentRoots(ctx, real[i])
			}
		}
	}
	m.Dirs = dirs(q.Dirs)
	l.addAccounts(ctx, q, &m)
	m.Writes = l.writes(ctx, q, m.Services)
	m.Jobs = l.jobs(ctx, q.Jobs)
	m.Volumes = volumes(q.Volumes)
	m.Mirrors = mirrors(ctx)
	m.Exports = exports()
	m.NFSClients = nfsClients("/proc/fs/nfsd/clients")
	m.Groups = groups(q.Groups)
	m.Sites = SavedSites()
	m.Answers, m.AnswersSaved = m.Sites[q.Template].Text, m.Sites[q.Template].Written
	m.Rendered = rendered(q.Template)
	m.Trials = runTrials(ctx, q.Trials, m.Units)
	m.Installer = LocalInstaller()
	m.Firewall = ActiveFirewall(ctx)
	if q.asksForPHP() {
		m.PHP = phps(ctx)
	}

	for _, pattern := range q.Files {
		if f, ok := findFile(pattern); ok {
			m.Files[pattern] = f
		}
	}
	for _, name := range q.Users {
		if u, err := user.Lookup(name); err == nil {
			m.Users[name] = u.Uid
		}
	}
	for _, name := range q.Modules {
		m.Modules[name] = survey.Module(name) != "missing"
	}
	for _, port := range q.Ports {
		m.Ports[port] = survey.Listeners(port)
	}
	for _, a := range q.Addresses {
		if taken, _ := l.Wire.Claimed(ctx, map[string]string{"ip": a.String()}); taken { // fails if not on a local network
			m.AddressesInUse = append(m.AddressesInUse, a)
		}
	}
	routers := gateways()
	silent := l.unreachableHosts(ctx, slices.Concat(q.Hosts, routers))
	m.Unreachable = slices.DeleteFunc(slices.Clone(q.Hosts), func(h string) bool { return !slices.Contains(silent, h) })
	for _, r := range routers {
		if !slices.Contains(silent, r) {
			m.Gateways = append(m.Gateways, netip.MustParseAddr(r))
		}
	}
	return m, errors.Join(hostnameErr, netsErr, disksErr, unitsErr, servicesErr)
}

// LocalSites returns the keys of the sites for which this machine was prepared.
func LocalSites() []string { return slices.Sorted(maps.Keys(SavedSites())) }

// SavedSites returns the answers with which this machine was prepared, by the key of each site.
func SavedSites() map[string]Saved {
	all := map[string]Saved{}
	paths, _ := filepath.Glob(AnswersDir + "/[^.]*")
	for _, path := range paths {
		if text, info := readSmallFile(path); info != nil {
			all[filepath.Base(path)] = Saved{text, info.ModTime()}
		}
	}
	return all
}

func rendered(template string) *string {
	text, _ := os.ReadFile(filepath.Join(RenderedDir, filepath.Base("/"+template))) // a site that release 1.2.0 has set up has no such file
	return new(string(text))
}

func groups(names []string) map[string]string {
	all := map[string]string{}
	for _, name := range names {
		if g, err := user.LookupGroup(name); err == nil {
			all[name] = g.Gid
		}
	}
	return all
}

const hostTimeout = 2 * time.Second

// unreachableHosts probes all hosts at once. Its result has each host that does not answer, and "" for the others.
func (l Local) unreachableHosts(ctx context.Context, hosts []string) []string {
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	return rpc.FromAll(hosts, func(host string) string {
		if _, err := netip.ParseAddr(host); err == nil {
			if l.Wire.Ping(ctx, host) {
				return ""
			}
		} else if conn, err := new(net.Dialer).DialContext(ctx, "tcp", host); err == nil {
			conn.Close()
			return ""
		}
		return host
	})
}

func nets() (all []Net, err error) {
	devices, err := net.Interfaces()
	for _, d := range devices {
		own, _ := netquery.Addresses(d.Index, netquery.Both) // fails only if the device was just removed
		for _, a := range own {
			if a.IP.IsGlobalUnicast() {
				all = append(all, Net{d.Name, netip.PrefixFrom(a.IP, a.Bits)})
			}
		}
	}
	return all, err
}

// gateways are the routers of the default routes.
func gateways() (all []string) {
	for _, family := range []netquery.Family{netquery.IPv4, netquery.IPv6} {
		routes, _ := netquery.Routes{Family: family, Table: unix.RT_TABLE_MAIN}.Defaults() // gateways are optional
		for _, r := range routes {
			if r.Gateway.IsGlobalUnicast() {
				all = append(all, r.Gateway.String())
			}
		}
	}
	return all
}

func findFile(pattern string) (f File, found bool) {
	matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
	for _, match := range matches {
		if f.Path, _ = filepath.EvalSymlinks(match); f.Path != "" {
			if text, info := readSmallFile(f.Path); info != nil {
				f.Checksum = Checksum(text)
			}
			return f, true
		}
	}
	return f, false
}

// maxFile limits the files that are read. It is far more than a template's configuration files need.
const maxFile = 64 << 10

// readSmallFile reads a small regular file. For anything else, info is nil.
func readSmallFile(path string) (text string, info os.FileInfo) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFile {
		return "", nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return "", nil
	}
	return string(content), info
}

// units returns the state of those units that are loaded. It returns none on a machine without systemd.
func units(ctx context.Context, names []string) (map[string]Unit, error) {
	all := map[string]Unit{}
	if _, err := os.Stat("/run/systemd/system"); err != nil || len(names) == 0 {
		return all, nil
	}
	out, err := output(ctx, "/bin/systemctl", append([]string{"show", "--property=Id,LoadState,ActiveState,UnitFileState", "--"}, names...)...)
	for i, block := range strings.SplitN(out, "\n\n", len(names)) {
		if lines := strings.Fields(block); slices.Contains(lines, "LoadState=loaded") {
			_, id, _ := strings.Cut("\n"+block, "\nId=")
			id, _, _ = strings.Cut(id, "\n")
			all[names[i]] = Unit{
				Name:    strings.TrimSuffix(id, ".service"),
				Enabled: slices.Contains(lines, "UnitFileState=enabled"),
				Active:  !slices.Contains(lines, "ActiveState=inactive") && !slices.Contains(lines, "ActiveState=failed"),
			}
		}
	}
	return all, err
}

// output runs a program that must succeed.
func output(ctx context.Context, path string, args ...string) (string, error) {
	exit, err := process.Run(ctx, process.Command{Path: path, Args: args})
	if err == nil && exit.Code != 0 {
		err = fmt.Errorf("%s: %s", filepath.Base(path), exit.Complaint())
	}
	return strings.TrimSpace(string(exit.Stdout)), err
}

// setting returns the last value of a key in some files of KEY=VALUE lines.
func setting(key string, files ...string) string {
	var all strings.Builder
	for _, file := range files {
		text, _ := readSmallFile(file)
		all.WriteString(text + "\n")
	}
	return lastValue(all.String(), key)
}

func lastValue(text, key string) (last string) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, "=")
		if strings.TrimSpace(name) == key {
			last = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	return last
}
