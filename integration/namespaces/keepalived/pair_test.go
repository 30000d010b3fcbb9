package keepalived

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"systole/integration/namespaces/netlab"
)

// This file is a pair of machines as an outsider sees it: cables, files, addresses and routes. It is the same for both programs.

// siteDir is where a machine has its scripts and their files.
const siteDir = "/run/site"

// pair has two networks of its own, eth1 and eth2. The cluster talks on eth0.
type pair struct {
	name     string
	site     site
	machines [2]*machine
	bridges  map[string]*netlink.Bridge // by device
	// boot switches a machine on, calls prepare and starts the program; end ends the program in good order.
	boot, end func(*netlab.Node) error
}

type machine struct {
	*netlab.Node
	kernel     *netlink.Handle   // nil without power
	conditions map[string]string // by part
}

func newPair(name string, s site) (*pair, error) {
	p := &pair{name: name, site: s, bridges: map[string]*netlink.Bridge{}}
	for _, device := range []string{"eth1", "eth2"} {
		p.bridges[device] = &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name[:1] + "-" + device}, MulticastSnooping: new(false)}
		if err := errors.Join(netlink.LinkAdd(p.bridges[device]), netlink.LinkSetUp(p.bridges[device])); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// install puts the site on the disk of a machine that is off.
func (p *pair) install(i int, n *netlab.Node) error {
	m := &machine{Node: n, conditions: map[string]string{power: cut}}
	p.machines[i] = m
	return errors.Join(os.Mkdir(m.file(""), 0o755),
		os.WriteFile(m.file("check"), []byte(checkProgram), 0o755),
		os.WriteFile(m.file("notify"), []byte(notifyProgram), 0o755),
		os.WriteFile(m.file("keepalived.conf"), []byte(p.site.conf(names[i])), 0o644))
}

func (m *machine) file(name string) string { return filepath.Join(m.Dir, "site", name) }

// prepare gives a machine that has just booted its files and devices, as the steps have left them.
func (p *pair) prepare(n *netlab.Node) error {
	i := slices.IndexFunc(p.machines[:], func(m *machine) bool { return m != nil && m.Node == n })
	if i < 0 {
		return nil // the cluster is being formed
	}
	m := p.machines[i]
	ns, err := netns.GetFromPid(n.PID())
	if err != nil {
		return err
	}
	defer ns.Close()
	if m.kernel, err = netlink.NewHandleAt(ns, unix.NETLINK_ROUTE); err != nil {
		return err
	}
	_, err = n.Run(context.Background(), nil, "/bin/ln", "-s", m.file(""), siteDir)
	return errors.Join(err, p.fit(i, "eth1"), p.fit(i, "eth2"))
}

func (p *pair) port(i int, device string) string { return p.name[:1] + names[i] + "-" + device }

// fit brings a device of a running machine into its condition.
func (p *pair) fit(i int, device string) error {
	m := p.machines[i]
	condition := m.conditions[device]
	if p.site.oneCable && device == "eth1" {
		set := m.Reconnect
		if condition != "" {
			set = func() error { return m.Cut(netlab.Both) }
		}
		if err := set(); err != nil {
			return err
		}
	}
	port, err := netlink.LinkByName(p.port(i, device))
	fresh := err != nil
	switch {
	case condition == deleted && fresh:
		return nil
	case condition == deleted:
		return netlink.LinkDel(port)
	case fresh:
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MasterIndex = p.port(i, device), p.bridges[device].Index
		port = &netlink.Veth{LinkAttrs: attrs, PeerName: device, PeerNamespace: netlink.NsPid(m.PID())}
		if err := netlink.LinkAdd(port); err != nil {
			return err
		}
	}
	card, err := m.kernel.LinkByName(device)
	if err != nil {
		return err
	}
	if fresh {
		own, _ := netlink.ParseAddr(fmt.Sprintf("10.%s.0.%d/24", device[3:], 11+i))
		err = m.kernel.AddrAdd(card, own)
	}
	switch condition {
	case unplugged:
		return errors.Join(err, netlink.LinkSetDown(port), m.kernel.LinkSetUp(card))
	case down:
		return errors.Join(err, netlink.LinkSetUp(port), m.kernel.LinkSetDown(card))
	}
	return errors.Join(err, netlink.LinkSetUp(port), m.kernel.LinkSetUp(card))
}

// do carries out a step. For one that switches a machine off in good order, call end first.
func (p *pair) do(s step) (err error) {
	m := p.machines[s.machine]
	m.conditions[s.part] = s.condition
	switch _, file := p.site.files[s.part]; {
	case s.part == power && s.condition == "":
		return p.boot(m.Node)
	case s.part == power:
		for device := range p.bridges {
			if port, missing := netlink.LinkByName(p.port(s.machine, device)); missing == nil {
				defer netlink.LinkDel(port)
				err = errors.Join(err, netlink.LinkSetNoMaster(port))
			}
		}
		m.PowerCut()
		m.kernel.Close()
		m.kernel = nil
		return err
	case p.bridges[s.part] != nil && m.Running():
		return p.fit(s.machine, s.part)
	case p.bridges[s.part] != nil:
		return nil
	case file:
		return errors.Join(os.WriteFile(m.file("new"), []byte(cmp.Or(s.condition, "0")+"\n"), 0o644), os.Rename(m.file("new"), m.file(s.part)))
	case s.condition == failing:
		return os.WriteFile(m.file("fails-"+s.part), nil, 0o644)
	}
	return os.Remove(m.file("fails-" + s.part))
}

// holdings lists which machine has which of the site's addresses and routes.
func (p *pair) holdings() (all []string) {
	for i, m := range p.machines {
		if m.kernel == nil {
			continue
		}
		addresses, _ := m.kernel.AddrList(nil, netlink.FAMILY_ALL)
		for _, a := range addresses {
			if ip := a.IP.To4(); a.IP.IsGlobalUnicast() && (ip == nil || ip[3] > 100) {
				all = append(all, names[i]+" has "+a.IPNet.String())
			}
		}
		routes, _ := m.kernel.RouteList(nil, netlink.FAMILY_V4)
		for _, r := range routes {
			if r.Protocol != unix.RTPROT_KERNEL {
				all = append(all, fmt.Sprintf("%s routes %v via %v metric %d", names[i], r.Dst, r.Gw, r.Priority))
			}
		}
	}
	slices.Sort(all)
	return all
}

// notifyCalls lists the calls of each machine's notify scripts so far, by machine and first argument. Different scripts run side by side, so they have no order.
func (p *pair) notifyCalls() map[string][]string {
	calls := map[string][]string{}
	for i, m := range p.machines {
		log, _ := os.ReadFile(m.file("told"))
		for line := range strings.Lines(string(log)) {
			words := strings.Fields(line)
			if len(words) == 5 && p.site.weighted {
				words = words[:4]
			}
			calls[names[i]+" "+words[0]] = append(calls[names[i]+" "+words[0]], strings.Join(words[1:], " "))
		}
	}
	return calls
}

// forget empties the lists of calls.
func (p *pair) forget() {
	for _, m := range p.machines {
		os.Remove(m.file("told"))
	}
}
