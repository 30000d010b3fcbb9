package failover

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// pacemaker on corosync. A pair has two_node and the stand-in device. It has no delay against a fence race, so it is as
// fast as it can be.
func pacemaker(nodes int, s setting) peer { return newPacemaker(nodes, s, nodes == 2) }

// fencingPacemaker has its defaults and the stand-in device.
func fencingPacemaker(nodes int, mark crashMark) peer {
	p := newPacemaker(nodes, byDefault, true)
	p.crashes = mark
	return p
}

func newPacemaker(nodes int, s setting, fenced bool) peer {
	name, timers, totem := "Pacemaker on corosync", "default", ""
	if s == fast {
		timers, totem = "token 300 ms", "token: 300\n\ttoken_coefficient: 0"
	}
	if nodes == 2 {
		name += ", two_node"
	}
	if fenced {
		name += fmt.Sprintf(", fencing in %v", deviceTakes)
	}
	tool := func(ctx context.Context, n *netlab.Node, argv ...string) error {
		_, err := n.Run(ctx, nil, argv...)
		return err
	}
	return peer{
		name: name + ", " + timers, nodes: nodes, slow: true, tools: !fenced,
		programs: []string{"corosync", "pacemakerd", "crm_mon", "cibadmin", "crm", "nginx"}, packages: "corosync pacemaker crmsh resource-agents nginx",
		install: func(n *netlab.Node, all []*netlab.Node) error { return installPacemaker(n, all, totem) },
		start: func(_ context.Context, n *netlab.Node) error {
			if _, err := n.Spawn(nil, "corosync.log", "corosync", "-f"); err != nil {
				return err
			}
			for end := time.Now().Add(waitTimeout); ; time.Sleep(50 * time.Millisecond) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				err := tool(ctx, n, "corosync-cfgtool", "-s")
				cancel()
				if err == nil {
					break
				}
				if time.Now().After(end) {
					return err
				}
			}
			_, err := n.Spawn([]string{"PCMK_logfile=/var/log/pacemaker/pacemaker.log", "PCMK_logfacility=none"}, "pacemaker.log", "pacemakerd", "-f")
			return err
		},
		configure: func(ctx context.Context, n *netlab.Node) error {
			if err := tool(ctx, n, "crm_attribute", "--type", "crm_config", "--name", "dc-deadtime", "--delete"); err != nil {
				return err
			}
			if fenced {
				if err := tool(ctx, n, "cibadmin", "--create", "--scope", "resources", "--xml-text", fmt.Sprintf(`<primitive id="fence" class="stonith" type="%s">
<instance_attributes id="fence-params"><nvpair id="fence-hosts" name="pcmk_host_list" value="%s"/></instance_attributes></primitive>`, deviceAgent, hostList(nodes))); err != nil {
					return err
				}
			}
			for _, option := range []string{fmt.Sprint("stonith-enabled=", fenced), "no-quorum-policy=stop"} {
				name, value, _ := strings.Cut(option, "=")
				if err := tool(ctx, n, "crm_attribute", "--type", "crm_config", "--name", name, "--update", value); err != nil {
					return err
				}
			}
			if err := tool(ctx, n, "crm_attribute", "--type", "rsc_defaults", "--name", "resource-stickiness", "--update", "100"); err != nil {
				return err
			}
			return tool(ctx, n, "cibadmin", "--create", "--scope", "resources", "--xml-text", fmt.Sprintf(`<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
<instance_attributes id="vip-params"><nvpair id="vip-ip" name="ip" value="%s"/><nvpair id="vip-length" name="cidr_netmask" value="%d"/><nvpair id="vip-nic" name="nic" value="eth0"/></instance_attributes>
<operations><op id="vip-monitor" name="monitor" interval="10s" timeout="20s"/></operations></primitive>`, nscluster.VIP.Addr(), nscluster.VIP.Bits()))
		},
		members: func(ctx context.Context, n *netlab.Node) (int, error) {
			text, err := n.Run(ctx, nil, "crm_mon", "-1", "--output-as=xml")
			if err != nil {
				return 0, err
			}
			var status struct {
				DC struct {
					Present bool `xml:"present,attr"`
				} `xml:"summary>current_dc"`
				Nodes []struct {
					Online  bool `xml:"online,attr"`
					Pending bool `xml:"pending,attr"`
					Unclean bool `xml:"unclean,attr"`
				} `xml:"nodes>node"`
			}
			err = xml.Unmarshal([]byte(text), &status)
			count := 0
			for _, n := range status.Nodes {
				if n.Unclean {
					return 0, errors.New("a node is unclean")
				}
				if n.Online && !n.Pending && status.DC.Present {
					count++
				}
			}
			return count, err
		},
		stop: inTurn(terminate("pacemakerd"), terminate("corosync")),
		leave: func(ctx context.Context, n *netlab.Node) error {
			return tool(ctx, n, "crm_attribute", "--node", n.Name, "--name", "standby", "--update", "on")
		},
		back: func(ctx context.Context, n *netlab.Node) error {
			return tool(ctx, n, "crm_attribute", "--node", n.Name, "--name", "standby", "--delete")
		},
	}
}

// firstCIB spares a new cluster the 20 s in which it would look for a DC. The option is deleted before the trials.
const firstCIB = `<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="cib-bootstrap-options"><nvpair id="first-election" name="dc-deadtime" value="2s"/></cluster_property_set>
</crm_config><nodes/><resources/><constraints/></configuration><status/></cib>`

// installPacemaker gives a node a configuration, state and shared memory of its own.
func installPacemaker(n *netlab.Node, all []*netlab.Node, totem string) error {
	var nodes strings.Builder
	for i, other := range all {
		fmt.Fprintf(&nodes, "\tnode {\n\t\tname: %s\n\t\tnodeid: %d\n\t\tring0_addr: %s\n\t}\n", other.Name, i+1, other.Addr)
	}
	twoNode := 0
	if len(all) == 2 {
		twoNode = 1
	}
	conf := fmt.Sprintf(`totem {
	version: 2
	cluster_name: bench
	crypto_cipher: none
	crypto_hash: none
	%s
}
logging {
	to_stderr: yes
	to_syslog: no
}
quorum {
	provider: corosync_votequorum
	two_node: %d
}
nodelist {
%s}
`, totem, twoNode, &nodes)
	owner, err := user.Lookup("hacluster")
	if err != nil {
		return err
	}
	uid, _ := strconv.Atoi(owner.Uid)
	gid, _ := strconv.Atoi(owner.Gid)
	for target, parts := range map[string][]string{
		"/dev/shm":           nil,
		"/etc/corosync":      nil,
		"/var/lib/corosync":  nil,
		"/var/log/pacemaker": {"."},
		"/var/lib/pacemaker": {"blackbox", "cib", "cores", "pengine"},
	} {
		dir, err := private(n, target, strings.ReplaceAll(target[1:], "/", "-"))
		if err != nil {
			return err
		}
		for _, part := range parts {
			part = filepath.Join(dir, part)
			if err := os.MkdirAll(part, 0o750); err != nil {
				return err
			}
			if err := os.Chown(part, uid, gid); err != nil {
				return err
			}
		}
	}
	cib := filepath.Join(n.Binds["/var/lib/pacemaker"], "cib", "cib.xml")
	if _, err := os.Stat(cib); err != nil {
		if err := errors.Join(os.WriteFile(cib, []byte(firstCIB), 0o600), os.Chown(cib, uid, gid)); err != nil {
			return err
		}
	}
	if err := os.Chmod(n.Binds["/dev/shm"], 0o777|os.ModeSticky); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(n.Binds["/etc/corosync"], "corosync.conf"), []byte(conf), 0o644)
}
