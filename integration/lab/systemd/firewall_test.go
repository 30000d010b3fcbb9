package systemd

import "testing"

// TestSavedFirewall saves the whole ruleset, with the table that guards a virtual IP, in the file that a boot loads.
func TestSavedFirewall(t *testing.T) {
	s := newSite(t, "a")
	a := s.machines[0]
	s.everywhere(t, "dpkg -i /root/build/*.deb\n"+slowMachines)
	s.form(t, "a", noOption)
	run(t, a, `nft 'add table inet mine { chain input { type filter hook input priority 0; tcp dport 23 drop; }; }'
		{ echo 'flush ruleset'; nft list table inet mine; } >/root/wanted; chmod 750 /etc/nftables.conf`)
	until(t, a, "crm configure property stonith-enabled=false")
	run(t, a, "crm -w configure primitive vip ocf:systole:IPaddr2 params ip="+vip.String()+" cidr_netmask=24 op monitor interval=5s")
	until(t, a, "nft list tables | grep systole-guard")
	const (
		save = `{ echo 'flush ruleset'; nft list table inet mine; nft list ruleset netdev; } | tee /root/saved >/etc/nftables.conf
			grep -q systole-guard /root/saved`
		isClean = `cmp /root/wanted /etc/nftables.conf; cmp /root/saved /etc/nftables.conf.with-systole
			test $(stat -c %a /etc/nftables.conf) = 750`
	)

	t.Log("the running daemon cleans the file")
	run(t, a, save)
	until(t, a, isClean)
	run(t, a, "journalctl -u systoled | grep nftables.conf.with-systole")

	t.Log("so does one that stops at once, as for a reboot")
	run(t, a, save+"; systemctl stop systoled")
	run(t, a, isClean)
	run(t, a, "nft flush ruleset; systemctl restart nftables; nft list table inet mine")
}
