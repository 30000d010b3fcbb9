package stonith

import (
	"cmp"
	"net/url"
	"strings"

	"systole/resources"
)

// This file has the table of plugins, and for each a function that maps its parameters to those of the fence agent.

type plugin struct {
	agent string
	// order lists the plugin's parameters in the order in which ha.cf has their values.
	order string
	// needs lists the agent's parameters without which it cannot fence.
	needs     string
	translate func(*translation)
}

const loginParams = "ip username password"

var plugins = map[string]plugin{
	"external/ipmi":          {"fence_ipmilan", "hostname ipaddr userid passwd interface", "pcmk_host_list ip", ipmitool},
	"ipmilan":                {"fence_ipmilan", "hostname ipaddr port auth priv login password reset_method", "pcmk_host_list ip", ipmilan},
	"external/riloe":         {"fence_ilo", riloeOrder, "pcmk_host_list " + loginParams, riloe},
	"external/ibmrsa-telnet": {"fence_rsa", "nodename ip_address username password", "pcmk_host_list " + loginParams, rsa},
	"external/libvirt":       {"fence_virsh", "hostlist hypervisor_uri reset_method", "ip identity_file", libvirt},
	"external/vcenter":       {"fence_vmware_soap", vcenterOrder, loginParams, vcenter},
	"external/sbd":           {resources.FenceSBD, "sbd_device crashdump timeout_bypass", "devices", sbd},
	"apcmaster":              {"fence_apc", "ipaddr login password", loginParams, powerStrip},
	"apcmastersnmp":          {"fence_apc_snmp", "ipaddr port community", "ip", powerStrip},
	"external/rackpdu":       {"fence_apc_snmp", "hostlist pduip community", "ip", rackPDU},
	"wti_nps":                {"fence_wti", "ipaddr password", "ip password", powerStrip},
}

const (
	riloeOrder   = "hostlist ilo_hostname ilo_user ilo_password ilo_can_reset ilo_protocol ilo_powerdown_method ilo_proxyhost ilo_proxyport"
	vcenterOrder = "VI_SERVER VI_PORTNUMBER VI_PROTOCOL VI_SERVICEPATH VI_CREDSTORE HOSTLIST RESETPOWERON"
)

func ipmitool(t *translation) {
	t.rename("hostname", "pcmk_host_list")
	t.rename("ipaddr", "ip")
	t.rename("userid", "username")
	if t.take("passwd_method") == "file" {
		t.set("password_script", "/bin/cat '"+strings.ReplaceAll(t.take("passwd"), "'", `'\''`)+"'")
	}
	t.rename("passwd", "password")
	t.set("lanplus", "0")
	if t.take("interface") == "lanplus" {
		t.set("lanplus", "1")
	}
	t.set("privlvl", strings.ToLower(t.take("priv")))
	t.rename("ipmitool", "ipmitool_path")
}

func ipmilan(t *translation) {
	t.rename("hostname", "pcmk_host_list")
	t.commonParams()
	t.set("lanplus", "0")
	if auth, ok := map[string]string{"none": "none", "straight": "password", "md5": "md5"}[t.old["auth"]]; ok {
		t.take("auth")
		t.set("auth", auth)
	}
	if t.take("priv") == "operator" {
		t.set("privlvl", "operator")
	}
}

// commonParams translates the parameter names that the compiled plugins (those outside external/) share.
func (t *translation) commonParams() {
	t.rename("ipaddr", "ip")
	t.rename("port", "ipport")
	t.rename("login", "username")
	t.rename("password", "password")
	t.rename("community", "community")
}

func riloe(t *translation) {
	t.rename("hostlist", "pcmk_host_list")
	t.rename("ilo_hostname", "ip")
	t.set("username", cmp.Or(t.take("ilo_user"), "Administrator"))
	t.rename("ilo_password", "password")
	t.rename("ilo_protocol", "ribcl_version")
	t.note("fence_ilo checks the device's certificate; for a self-signed one, add ssl_insecure=1")
}

func rsa(t *translation) {
	t.rename("nodename", "pcmk_host_list")
	t.rename("ip_address", "ip")
	t.rename("username", "username")
	t.rename("password", "password")
}

func powerStrip(t *translation) {
	t.commonParams()
	t.note("the plugin found the outlets by their names: if the agent does not, set pcmk_host_map to their numbers")
}

func rackPDU(t *translation) {
	if hosts := t.take("hostlist"); hosts != "AUTO" {
		t.set("pcmk_host_list", hosts)
	}
	t.rename("pduip", "ip")
	powerStrip(t)
}

func libvirt(t *translation) {
	t.hostMap(strings.Fields(strings.ReplaceAll(t.take("hostlist"), ",", " ")), ":")
	uri, err := url.Parse(t.take("hypervisor_uri"))
	if err != nil {
		uri = &url.URL{} // Translate then reports the parameter ip as missing
	}
	user := cmp.Or(uri.User.Username(), "root")
	t.set("ip", uri.Hostname())
	t.set("username", user)
	if user != "root" && uri.Path != "/session" {
		t.set("use_sudo", "1")
		t.note("fence_virsh runs virsh with sudo, which the hypervisor must allow")
	}
	if !strings.Contains(uri.Scheme, "ssh") {
		t.note("fence_virsh logs in to the hypervisor with ssh, which the plugin did not")
		return
	}
	t.set("ipport", uri.Port())
	key := uri.Query().Get("keyfile")
	if key == "" {
		key = "/root/.ssh/id_rsa"
		t.note("fence_virsh logs in with " + key + "; if root has another key, change identity_file")
	}
	t.set("identity_file", key)
}

func vcenter(t *translation) {
	t.hostMap(strings.Split(t.take("HOSTLIST"), ";"), "=")
	t.rename("VI_SERVER", "ip")
	t.rename("VI_PORTNUMBER", "ipport")
	if t.take("VI_PROTOCOL") != "http" {
		t.set("ssl", "1")
	}
	if t.take("PERL_LWP_SSL_VERIFY_HOSTNAME") == "0" {
		t.set("ssl_insecure", "1")
	}
	t.take("VI_CREDSTORE")
	t.note("fence_vmware_soap cannot read the credential store VI_CREDSTORE")
}

// hostMap sets pcmk_host_map from entries such as "node1" or "node1:vm1", which map a node to its virtual machine.
func (t *translation) hostMap(entries []string, separator string) {
	var pairs []string
	for _, entry := range entries {
		node, machine, _ := strings.Cut(strings.TrimSpace(entry), separator)
		if node != "" {
			pairs = append(pairs, node+":"+strings.ReplaceAll(cmp.Or(machine, node), " ", `\ `))
		}
	}
	t.set("pcmk_host_map", strings.Join(pairs, ";"))
}

func sbd(t *translation) {
	disks := strings.Fields(strings.ReplaceAll(t.take("sbd_device"), ";", " "))
	t.set("devices", strings.Join(disks, ","))
	if len(disks) == 0 {
		t.note("the plugin took its disks from SBD_DEVICE in /etc/sysconfig/sbd or /etc/default/sbd")
	}
	t.note("systoled starts sbd itself: keep the package on every node, and disable its unit")
}
