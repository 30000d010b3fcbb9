package builtin

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/datastep"
)

// This file has the machines on which the stories play. Like a daemon, a machine answers only what it is asked.

// world is a cluster of machines, with its configuration.
type world struct {
	t        *testing.T
	machines []*machine
	voters   int
	draft    *clitext.Draft
	joined   int // how many machines ever have; it numbers their addresses
	clock    time.Time
	storage  []string // the paths on the storage of services, which only the active machine sees
	// killsAt begins the description of the step before which the next command is killed.
	killsAt string
}

// machine is all that could be known of one machine.
type machine struct {
	inspect.Machine
	number int
	texts  map[string]string   // of the files that steps or their owner have written
	tried  inspect.TrialResult // how its trials end; they pass if it is zero
}

// installed are the files of all packages that any template needs.
var installed = strings.Fields(`/usr/sbin/apache2 /etc/apache2/mods-enabled/php*.load /usr/sbin/mariadbd /usr/sbin/mysqld
	/usr/bin/php /usr/lib/php/*/mysqli.so /usr/share/wordpress/wp-includes/version.php
	/usr/share/wordpress/wp-content/themes/*/style.css /usr/sbin/drbdadm /sbin/mkfs.ext4 /sbin/mount.nfs
	/usr/sbin/rpc.nfsd /usr/sbin/fence_ipmilan /usr/bin/ipmitool /var/lib/postgresql`)

const thisRelease = "1.5.0"

func newWorld(t *testing.T) *world {
	w := &world{t: t, draft: clitext.NewDraft(cib.Empty().Configuration())}
	w.join("a")
	w.join("b")
	return w
}

// join adds a Debian machine with Apache, MariaDB, PostgreSQL and a blank disk. The first has the most data.
func (w *world) join(node string) {
	w.joined++
	w.machines = append(w.machines, newMachine(node, w.joined))
	w.voters++
}

func newMachine(node string, number int) *machine {
	net := func(device, format string) inspect.Net {
		return inspect.Net{Device: device, Address: netip.MustParsePrefix(fmt.Sprintf(format, number))}
	}
	running := func(name string) inspect.Unit { return inspect.Unit{Name: name, Enabled: true, Active: true} }
	postgres := []string{"postgres"}
	m := inspect.Machine{
		Node: node, Release: thisRelease, Rendered: new(""),
		Hostname: node + ".example.org", DRBD: "8.4.11", Installer: "apt",
		Nets:     []inspect.Net{net("ens3", "192.0.2.1%d/24"), net("ens4", "10.1.0.%d/24"), net("ens3", "2001:db8::1%d/64")},
		Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		Disks: []inspect.Disk{
			{Path: "/dev/vda", Name: "/dev/vda", Size: 8 << 30, Use: "is in use"},
			{Path: "/dev/vdb", Name: "/dev/disk/by-id/" + node, Size: 8 << 30, ReadsAsZeros: true},
		},
		Files: map[string]inspect.File{"/dev/disk/by-id/" + node: {Path: "/dev/vdb"}},
		Units: map[string]inspect.Unit{
			"apache2": running("apache2"), "mariadb": running("mariadb"), "postgresql": running("postgresql"),
			"postgresql@15-main": {Name: "postgresql@15-main", Active: true}, "haproxy": {Name: "haproxy"},
			"dovecot": running("dovecot"), "nfs-server": {Name: "nfs-server"},
		},
		Users:   map[string]string{"www-data": "33", "mysql": "104", "postgres": "105"},
		Groups:  map[string]string{"postgres": "110"},
		Modules: map[string]bool{"drbd": true, "ip_vs": true, "softdog": true, "nfsd": true, "ip_vs_rr": true},
		Ports:   map[uint16][]string{80: {"apache2"}},
		Sites:   map[string]inspect.Saved{},
		Volumes: map[string]inspect.Volume{},
		Services: map[string][]inspect.Service{
			"postgresql": {{
				Name: "postgresql@15-main", Umbrella: "postgresql", Users: postgres,
				Listens: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:5432")},
			}},
			"dovecot": {{Name: "dovecot", Listens: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:143")}}},
		},
		Dirs: map[string]inspect.Dir{
			"/var/lib/postgresql": {Files: 900, Bytes: int64(90/number) << 20, Users: postgres, Groups: postgres},
			"/etc/postgresql":     {Files: 5, Bytes: 40 << 10, Links: map[string]string{"/etc/postgresql/k": "/srv/keys"}},
			"/srv/share":          {Files: 3, Bytes: 1 << 20},
			"/var/mail":           {},
		},
	}
	for _, file := range append(installed, "/dev/vda", "/dev/vdb") {
		m.Files[file] = inspect.File{Path: file}
	}
	return &machine{Machine: m, number: number, texts: map[string]string{}}
}

func (w *world) machine(node string) *machine {
	i := slices.IndexFunc(w.machines, func(h *machine) bool { return h.Node == node })
	if i < 0 {
		w.t.Fatalf("there is no machine %q", node)
	}
	return w.machines[i]
}

func only[K comparable, V any](all map[K]V, asked []K) map[K]V {
	some := maps.Clone(all)
	maps.DeleteFunc(some, func(key K, _ V) bool { return !slices.Contains(asked, key) })
	return some
}

func among[T comparable](all, asked []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !slices.Contains(asked, item) })
}

func (h *machine) answer(q inspect.Questions) inspect.Machine {
	if h.Error != "" {
		return inspect.Machine{Node: h.Node, Error: h.Error}
	}
	m := h.Machine
	m.Disks = slices.Clone(m.Disks)
	m.Files = only(m.Files, q.Files)
	m.Units = only(m.Units, q.Units)
	m.Accounts = accountsOf(m)
	m.Users = only(m.Users, q.Users)
	m.Groups = only(m.Groups, q.Groups)
	m.Modules = only(m.Modules, q.Modules)
	m.Ports = only(m.Ports, q.Ports)
	m.Dirs = only(m.Dirs, q.Dirs)
	m.Services = only(m.Services, q.Services)
	m.Volumes = only(m.Volumes, q.Volumes)
	if !slices.Contains(q.Files, inspect.PHPProgram) {
		m.PHP = inspect.PHPs{}
	}
	m.AddressesInUse = among(m.AddressesInUse, q.Addresses)
	m.Unreachable = among(m.Unreachable, q.Hosts)
	m.Answers, m.AnswersSaved = m.Sites[q.Template].Text, m.Sites[q.Template].Written
	if m.Rendered != nil {
		m.Rendered = new(h.texts[path.Join(inspect.RenderedDir, q.Template)])
		m.Trials = h.try(q.Trials, m.Units)
	}
	return m
}

func (h *machine) try(trials []inspect.Trial, units map[string]inspect.Unit) (all []inspect.TrialResult) {
	for _, t := range trials {
		result := inspect.TrialResult{Trial: t, Outcome: cmp.Or(h.tried.Outcome, inspect.Passed), Answer: h.tried.Answer}
		if t.Unit != "" && !units[t.Unit].Active {
			result = inspect.TrialResult{Trial: t, Outcome: inspect.Idle}
		}
		all = append(all, result)
	}
	return all
}

// snapshot is the cluster as a command on one node finds it.
func (w *world) snapshot(here string, q inspect.Questions) Cluster {
	c := Cluster{Here: here, Voters: w.voters, Addresses: map[string]netip.Addr{}}
	c.Attributes = map[string]map[string]string{}
	view := effective.Read(w.root(), time.Time{})
	for _, h := range w.machines {
		m := h.answer(q)
		w.showStorage(h, q, m.Files)
		c.Machines = append(c.Machines, m)
		c.Addresses[h.Node] = h.Nets[0].Address.Addr()
		c.Attributes[h.Node] = view.Node(h.Node)
	}
	return Configured(c, w.root(), view)
}

// showStorage adds the files that a machine finds on the storage that it has mounted.
func (w *world) showStorage(h *machine, q inspect.Questions, found map[string]inspect.File) {
	for _, file := range w.storage {
		mount := strings.Join(strings.SplitN(file, "/", 5)[:4], "/") // /srv/systole/NAME
		if _, isActive := h.Files[mount+"/files"]; !isActive || h.Error != "" {
			continue
		}
		for _, pattern := range q.Files {
			if matches, _ := path.Match(pattern, file); matches {
				found[pattern] = inspect.File{Path: file}
			}
		}
	}
}

func (w *world) keepOnStorage(p place, dirs ...string) {
	for _, dir := range dirs {
		w.storage = append(w.storage, p.mounted+dir)
	}
}

func (w *world) unstore(matches func(file string) bool) {
	w.storage = slices.DeleteFunc(w.storage, matches)
}

// onStorage returns the paths under which a configuration could mount a directory.
func (w *world) onStorage(dir string) []string {
	isOther := func(file string) bool { return !strings.HasSuffix(file, "/files"+dir) }
	return slices.DeleteFunc(slices.Clone(w.storage), isOther)
}

// retire renames directories on the storage, or all of them.
func (w *world) retire(h *machine, p place, receiver string, dirs []string) {
	if dirs == nil {
		w.unstore(func(file string) bool { return strings.HasPrefix(file, p.mounted) })
		h.remove(p.mounted)
	}
	for _, dir := range dirs {
		w.unstore(func(file string) bool { return strings.HasSuffix(file, dir) })
		w.storage = append(w.storage, path.Dir(p.mounted)+"/returned-to-"+receiver+dir)
	}
}

// oldCopy is where a machine keeps its own files of a directory.
func (p place) oldCopy(dir string) string { return dir + ".before-" + path.Base(p.mark) }

func (w *world) root() *cib.Element { return cib.New("cib").Append(w.draft.Configuration()) }

func (w *world) write(h *machine, f File) {
	if f.Path == "" {
		return
	}
	h.texts[f.Path] = f.Text
	h.Files[f.Path] = inspect.File{Path: f.Path, Checksum: inspect.Checksum(f.Text)}
	if dir, name := path.Split(f.Path); dir == inspect.AnswersDir+"/" {
		w.clock = w.clock.Add(time.Second)
		h.Sites[name] = inspect.Saved{Text: f.Text, Written: w.clock}
	}
}

func (h *machine) remove(file string) {
	delete(h.texts, file)
	delete(h.Files, file)
}

func (h *machine) read(file string) (string, error) { return h.texts[file], nil }

func draftable(script string) string {
	return strings.NewReplacer("\nconfigure\n", "\n", "\ncommit", "\n").Replace(script)
}

// configure adds crm text to the configuration.
func (w *world) configure(script string) {
	nodeStatement := regexp.MustCompile(`(?m)^node (\S+) attributes (\S+)=(\S+)$`)
	if err := w.draft.Load(draftable(nodeStatement.ReplaceAllString(script, "")), clitext.LoadUpdate); err != nil {
		w.t.Fatal(err)
	}
	for _, set := range nodeStatement.FindAllStringSubmatch(script, -1) {
		w.setAttribute(set[1], set[2], set[3])
	}
}

func (w *world) setAttribute(node, name, value string) {
	statement := clitext.FromArgs([]string{"node", node, "attributes", name + "=" + value})
	if err := w.draft.Define(statement, clitext.Create); err != nil {
		w.t.Fatal(err)
	}
}

// editNode replaces a node's element in the configuration. It is deleted if edit returns nil.
func (w *world) editNode(node string, edit func(*cib.Element) *cib.Element) {
	configuration := w.draft.Configuration()
	at := configuration.IndexFunc(func(e *cib.Element) bool { return e.Name() == "nodes" })
	var nodes []*cib.Element
	for _, e := range configuration.Children()[at].Children() {
		if e.Get("uname") == node {
			e = edit(e)
		}
		if e != nil {
			nodes = append(nodes, e)
		}
	}
	w.draft.Replace(configuration.ReplaceChild(at, configuration.Children()[at].WithChildren(nodes...)))
}

func (w *world) deleteAttribute(node, name string) {
	w.editNode(node, func(e *cib.Element) *cib.Element {
		return catalog.WithoutAttributes(e, []catalog.Attribute{catalog.Attribute(name)})
	})
}

func (w *world) shown() string {
	text, err := w.draft.Show(nil, nil, clitext.ShowOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	return text
}

// place is where a site has its things on a machine.
type place struct {
	key     string // of its answers
	mark    string
	mounted string // exists where it runs
	storage map[string]string
}

// placeOf reads a site's saved answers.
func placeOf(answers File) place {
	value := func(name string) string {
		_, rest, _ := strings.Cut("\n"+answers.Text, "\n"+name+"=")
		text, _, _ := strings.Cut(rest, "\n")
		return text
	}
	p := place{key: path.Base(answers.Path), mark: "/etc/systole/site/storage", mounted: "/srv/site/mysql"}
	if name, ok := strings.CutPrefix(p.key, "service-"); ok {
		p.mark, p.mounted = "/etc/systole/services/"+name, "/srv/systole/"+name+"/files"
	}
	first, second, _ := strings.Cut(strings.TrimPrefix(value("storage"), "shared:"), ",")
	a, b, _ := strings.Cut(cmp.Or(value("nodes"), "a,b"), ",")
	if first != "" {
		p.storage = map[string]string{a: first, b: cmp.Or(second, first)}
	}
	return p
}

// activate moves a site's storage to a node.
func (w *world) activate(p place, node string) {
	for _, h := range w.machines {
		h.remove(p.mounted)
	}
	if p.storage != nil {
		w.write(w.machine(node), File{Path: p.mounted})
	}
}

// syncMirror copies the file system to each empty half of a mirror, as DRBD does while the site runs.
func (w *world) syncMirror(p place) {
	for _, h := range w.machines {
		_, hasVolume := h.Volumes[p.storage[h.Node]]
		if strings.HasPrefix(p.storage[h.Node], "/") && h.texts[p.mark] != "" && !hasVolume {
			h.Volumes[p.storage[h.Node]] = inspect.Volume{ID: "synced", Size: 1 << 30}
		}
	}
}

// carryOut changes the world as some steps would. It returns false if the command is killed.
func (w *world) carryOut(h *machine, p place, steps ...Step) (isComplete bool) {
	for _, s := range steps {
		if w.killsAt != "" && strings.HasPrefix(s.What, w.killsAt) {
			w.killsAt = ""
			return false
		}
		says := func(words string) bool { return strings.Contains(s.What, words) }
		switch a := s.Action.(type) {
		case datastep.Fetch:
			w.activate(p, h.Node)
		case datastep.Fill:
			w.keepOnStorage(p, a.Dirs...)
		case datastep.CopyIn:
			w.keepOnStorage(p, a.Dirs...)
		case datastep.CopyOut:
			for _, dir := range a.Dirs {
				h.remove(datastep.AsideFile(p.mark, dir))
				w.write(h, File{Path: p.oldCopy(dir)})
			}
		case datastep.Retire:
			w.retire(h, p, a.Receiver, a.Dirs)
		case datastep.CopyAccounts:
			maps.Copy(h.Users, w.machine(a.From).Users)
			maps.Copy(h.Groups, w.machine(a.From).Groups)
			continue
		case datastep.Seal:
			w.mark(h, p, "data")
			continue
		case datastep.HandBack:
			w.mark(h, p, "returned")
			w.deleteResources(place{}, a.Objects)
			continue
		case datastep.SetAttribute:
			w.setAttribute(a.Node, a.Name, a.Value)
			continue
		case datastep.DeleteAttribute:
			w.deleteAttribute(a.Node, a.Name)
			continue
		case datastep.Resume:
			w.resume(a.Mounts)
			continue
		case datastep.DeleteResources:
			w.deleteResources(p, a.IDs)
			continue
		case datastep.Delete:
			w.mark(h, p, "returned")
			w.deleteResources(p, a.Resources)
			continue
		case datastep.Format, datastep.JoinMirror, datastep.CreateSite:
			if strings.HasPrefix(p.storage[h.Node], "/") && h.Disks[1].Use != "" {
				w.t.Errorf("the disk of %s is in use, but a step does this: %s", h.Node, s.What)
			}
		case datastep.SetProperty:
			w.configure("property " + a.Name + "=" + a.Value)
			continue
		}
		switch {
		case s.File.Path != "":
			w.write(h, s.Record)
			w.write(h, s.File)
		case says("write-protected mount point"), says("put back the files"), says("make the mount points writable"):
			w.setAside(h, p, s.Action)
		case says("second half of the mirror"):
			w.mark(h, p, "mirror")
		case says("create the database"):
			w.mark(h, p, "data")
		case says("is writable and unused"), says("if it is still there"):
			w.mark(h, p, "new")
		case says("format the blank disk"):
			w.mark(h, p, "new")
			w.format(h, p, s)
		case says("remove the template's record"):
			delete(h.Sites, p.key)
		case says("move its configuration"):
			for file := range h.texts {
				if strings.Contains(s.Script, file) {
					h.remove(file)
				}
			}
		case says("remove the template's files"):
			delete(h.Sites, p.key)
			h.remove(p.mark)
		case says("feed the watchdog"):
			h.Watchdog = true
		case says("AppArmor"):
			h.Profiles = nil
		case says("disable "), says("enable and start"):
			h.switchUnits(s.What)
		}
	}
	return true
}

func (w *world) mark(h *machine, p place, word string) {
	w.write(h, File{Path: p.mark, Text: word + " " + p.storage[h.Node] + "\n"})
	if strings.HasPrefix(p.storage[h.Node], "/") {
		h.Disks[1].Use = "is in use"
	}
}

// setAside leaves the records that a step for the old copies would.
func (w *world) setAside(h *machine, p place, action datastep.Action) {
	anyRecord := datastep.AsideFile(p.mark, "/")
	step, putsBack := action.(datastep.SetAside)
	for dir := range h.Dirs {
		if _, wasAside := h.Files[datastep.AsideFile(p.mark, dir)]; wasAside && putsBack {
			h.remove(p.oldCopy(dir))
		}
	}
	maps.DeleteFunc(h.Files, func(file string, _ inspect.File) bool { return strings.HasPrefix(file, anyRecord) })
	for _, dir := range step.Dirs {
		w.write(h, File{Path: p.oldCopy(dir)})
		w.write(h, File{Path: datastep.AsideFile(p.mark, dir)})
		w.write(h, File{Path: anyRecord + "*"})
	}
}

// format gives a disk the UUID that the step names. Both machines see a disk that has one name.
func (w *world) format(h *machine, p place, s Step) {
	uuid := regexp.MustCompile(`\w{8}(-\w{4}){3}-\w{12}`).FindString(fmt.Sprintf("%+v", s))
	size := int64(7 << 30)
	if format, _ := s.Action.(datastep.Format); format.SizeKiB > 0 {
		size = format.SizeKiB << 10
	}
	for _, other := range w.machines {
		if other == h || p.storage[other.Node] == p.storage[h.Node] {
			other.Volumes[p.storage[h.Node]] = inspect.Volume{ID: strings.ReplaceAll(uuid, "-", ""), Size: size}
		}
	}
}

func (w *world) deleteResources(p place, ids []string) {
	for _, id := range ids {
		if w.draft.Has(id) {
			if _, err := w.draft.Delete(id); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	for _, h := range w.machines {
		h.remove(p.mounted)
	}
}

func (h *machine) switchUnits(what string) {
	starts := strings.Contains(what, "enable and start")
	for _, name := range strings.FieldsFunc(what, func(r rune) bool { return strings.ContainsRune(" ,;", r) }) {
		if u, has := h.Units[name]; has {
			u.Enabled = starts
			u.Active = starts || u.Active && strings.Contains(what, "without stopping")
			h.Units[name] = u
		}
	}
	if !h.Units["apache2"].Active {
		clear(h.Ports)
	}
}

// change makes a machine differ from the usual one.
func (w *world) change(h *machine, how string, args []string) {
	arg := strings.Join(args, " ")
	switch how {
	case "has":
		h.Files[arg] = inspect.File{Path: arg}
	case "lacks": // a file, unit, user, group, module or directory
		h.remove(arg)
		delete(h.Units, arg)
		delete(h.Users, arg)
		delete(h.Groups, arg)
		delete(h.Modules, arg)
		delete(h.Dirs, arg)
	case "edits":
		w.write(h, File{Path: args[0], Text: strings.Replace(h.texts[args[0]], args[1], args[2], 1)})
	case "numbers":
		h.Users[args[0]] = args[1]
	case "listens":
		h.Ports[80] = args
	case "sees":
		h.AddressesInUse = append(h.AddressesInUse, netip.MustParseAddr(arg))
	case "tries": // with an outcome and an answer
		h.tried = inspect.TrialResult{Outcome: inspect.Outcome(args[0]), Answer: strings.Join(args[1:], " ")}
	case "starts":
		h.Units[arg] = inspect.Unit{Name: arg, Active: true}
	case "serves": // DNS
		h.Ports[53] = args
	case "misses":
		h.Unreachable = append(h.Unreachable, arg)
	case "exports":
		h.Exports = args
	case "admits": // an NFS client
		h.NFSClients = append(h.NFSClients, netip.MustParseAddr(arg))
	case "mirrors":
		h.Mirrors = inspect.Mirrors{Minors: []int{0, 1}, Ports: []int{7790}}
	case "confines":
		h.Profiles = append(h.Profiles, inspect.Profile{Name: arg, Program: arg, File: "/p/" + arg, Local: "/p/local/" + arg})
	case "installs": // with a package manager
		h.Installer = inspect.Installer(arg)
	case "php": // with a socket and a directory of settings
		php := inspect.PHP{Socket: args[0], File: path.Join(args[1], "../php.ini"), Dir: args[1]}
		h.PHP = inspect.PHPs{CLI: php, FPM: php}
	case "drbd":
		h.DRBD = arg
	case "nic":
		h.Nets[0].Device, h.Nets[2].Device = arg, arg
	case "encrypts": // its second disk, which then has no signature
		h.Disks[1].ReadsAsZeros = false
	case "shrinks":
		h.Disks[1].Size /= 2
	case "fails":
		h.Error = "it does not answer"
	case "returns":
		h.Error = ""
	case "lags":
		h.Release = "an earlier one"
	case "upgrades":
		h.Release = thisRelease
	default:
		w.t.Fatalf("a machine cannot do that: %s", how)
	}
}

// replace puts a new machine in the place of one. With "by NODE", it has another name, address and disk.
func (w *world) replace(node string, by []string) {
	h := w.machine(node)
	w.editNode(node, func(*cib.Element) *cib.Element { return nil })
	if len(by) == 0 {
		*h = *newMachine(node, h.number)
		return
	}
	w.joined++
	*h = *newMachine(by[1], w.joined)
}

// restore loses all machines, and gives new ones the configuration, as crm cluster restore leaves it.
func (w *world) restore(nodes []string) {
	withoutValues := catalog.WithoutValues(w.root(), time.Time{})
	for _, site := range withoutValues {
		w.draft.Replace(site.Store(w.draft.Configuration(), catalog.Stored{}))
	}
	for _, h := range w.machines {
		if keepsAttributes := len(withoutValues) > 0 && h.Node == nodes[0]; !keepsAttributes {
			w.editNode(h.Node, func(*cib.Element) *cib.Element { return nil })
		}
	}
	w.machines, w.voters = nil, 0
	for _, node := range nodes {
		w.join(node)
	}
}

// resume ends the pause of a service.
func (w *world) resume(mounts []string) {
	configuration := w.draft.Configuration()
	for _, group := range configuration.Child("resources").Children() {
		for _, member := range group.Children() {
			if slices.Contains(mounts, member.ID()) {
				cleared := change.DeleteAll(member, change.Attr{Tag: "meta_attributes", Name: catalog.PausedMeta})
				configuration = change.With(configuration, member, cleared)
			}
		}
	}
	w.draft.Replace(configuration)
}
