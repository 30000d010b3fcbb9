package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

const (
	// installCounter installs an application that binds to port 8080, and counts its visitors in a file.
	installCounter = `mkdir -p /opt/counter
cat >/opt/counter/run <<'END'
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 9, ReuseAddr => 1) or die $!;
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
	my $request = <$client>;
	while (<$client>) { last unless /\S/ }
	open(my $file, ">>", "/var/lib/counter/visits") or die $!;
	syswrite($file, "x") if $request =~ /visit/;
	print $client "HTTP/1.0 200 OK\r\n\r\n", -s $file;
}
END
printf '[Service]\nUser=counter\nStateDirectory=counter\nExecStart=/usr/bin/perl /opt/counter/run\n[Install]\nWantedBy=multi-user.target\n' >/opt/counter/counter.service
printf '[Socket]\nListenStream=/run/counter.sock\n' >/etc/systemd/system/counter.socket
systemctl enable /opt/counter/counter.service`
	addAccounts = "groupadd -g 900 counter; useradd -r -u 900 -g 900 counter; groupadd -g 901 clerk; useradd -r -u 901 -g 901 clerk"
	oldOffice   = `install -d -o clerk /srv/office; sed -i '/^\[global\]/a netbios name = office' /etc/samba/smb.conf
		printf '[office]\npath = /srv/office\nread only = no\n' >>/etc/samba/smb.conf
		printf 'secret\nsecret\n' | smbpasswd -sa clerk; systemctl restart smbd nmbd
		smbclient //a/office -U clerk%secret -c 'put /etc/hostname old; setmode old +h'`
	office   = "smbclient //10.77.0.23/office -U clerk%secret -c "
	template = "crm template service --yes "
	getCount = "curl -sS --retry 5 --retry-connrefused http://10.77.0.24:8080/visit"
)

// TestServices runs Samba and an application on shared disks, beside two virtual IPs for nginx.
func TestServices(t *testing.T) {
	t.Setenv("SYSTOLE_ROOT", lab.Root("service"))
	s := newSite(t, "a", "b")
	a, b := s.machines[0], s.machines[1]
	s.everywhere(t, "systemctl disable --now postgresql\n"+installCounter)
	s.followReadme(t, "")
	say := func(m *machine, script string, words ...string) {
		t.Helper()
		output := run(t, m, "exec 2>&1\n"+script)
		t.Logf("%s# %s\n%s", m.name, script, output)
		for _, word := range words {
			if !strings.Contains(output, word) {
				t.Fatalf("%q is missing", word)
			}
		}
	}
	moveTo := func(m *machine, name string) {
		say(m, "crm -w resource move "+name+" "+m.name+"; crm -w resource clear "+name)
	}
	visits := 0
	count := func(script string) {
		t.Helper()
		visits++
		if got := run(t, a, script+" 2>/dev/null"); got != fmt.Sprint(visits) {
			t.Fatalf("visit %d was counted as %s", visits, got)
		}
	}
	direct := func(m *machine) string { return strings.Replace(getCount, "10.77.0.24", m.name, 1) }

	t.Log("an application, after two mistakes")
	run(t, a, addAccounts+"; systemctl start counter")
	count(direct(a))
	apply := template + "--apply name=counter units=counter.socket dirs=/var/lib/counter address=10.77.0.24 storage=shared:" + s.loopDisk(t)
	run(t, b, "useradd -r -u 900 squatter")
	say(a, "! "+apply, "belongs to squatter on", "nothing was changed")
	run(t, b, "userdel squatter; "+addAccounts)
	say(a, "exec 7>>/var/lib/counter/log; ! "+apply, "is writing to /var/lib/counter/log")
	count("systemctl -q is-enabled counter; " + direct(a))
	say(b, template+"--apply name=counter", "keeps the data of a", "10.77.0.24 is up", "port 8080")
	count(getCount)
	moveTo(b, "counter")
	count(getCount)
	say(a, apply, "nothing left to do")

	t.Log("Samba")
	run(t, a, oldOffice)
	recipe, err := labcluster.Recipes("../../../docs/service.md", "Samba, or an application")
	must(t, err)
	commands := labcluster.Commands(recipe[0])
	say(a, commands[0].Command+" --yes storage=shared:"+s.loopDisk(t), "was changed on a and b")
	say(b, office+"'put /etc/hostname new'")

	t.Log("a second address for nginx, and a drill of everything")
	run(t, b, "echo '# only here' >/etc/nginx/conf.d/local.conf")
	say(a, "crm template vip --apply --yes name=shop address=10.77.0.25", "a failover may not work yet", "local.conf")
	say(b, "curl -sS http://10.77.0.25/; ! crm configure show shop-service")
	run(t, b, "rm /etc/nginx/conf.d/local.conf")
	until(t, a, "crm health --check")
	say(a, "crm cluster drill --yes")
	moveTo(b, "smb")
	say(a, office+"'get new /dev/null; allinfo old'", "attributes: H")
	s.everywhere(t, "DEBIAN_FRONTEND=noninteractive dpkg-reconfigure samba")
	until(t, a, office+"'get new /dev/null'")
	run(t, a, "! pgrep smbd")

	t.Log("a directory comes and goes")
	run(t, b, "mountpoint /var/lib/counter; mkdir /etc/counter; echo first >/etc/counter/note")
	say(b, template+"--update name=counter dirs=/var/lib/counter,/etc/counter check=/health")
	moveTo(a, "counter")
	say(a, "echo second >>/etc/counter/note; "+template+"--update name=counter", "nothing changed")
	say(a, template+"--update name=counter dirs=/var/lib/counter; cat /etc/counter/note", "first\nsecond")
	count(getCount)

	t.Log("resources that were deleted by hand come back with their data")
	say(a, "crm -w resource stop counter; crm -w configure delete counter counter-{data,dir-var-lib-counter,unit-counter.socket,unit-counter,vip}")
	say(a, template+"--apply name=counter", "Nothing is copied")
	count(getCount)

	t.Log("back to one machine")
	moveTo(b, "counter")
	say(b, "echo ExecStartPre=/usr/bin/test ! -e /run/broken | sed -i '1r /dev/stdin' /opt/counter/counter.service; touch /run/broken")
	say(b, "! "+template+"--remove name=counter", "Done: stop and delete the storage's resources")
	say(b, "rm /run/broken; systemctl reset-failed; "+template+"--remove name=counter; systemctl is-enabled counter", "runs on b alone")
	say(a, template+"--remove name=counter; ! systemctl is-active counter")
	count(direct(b))
	say(a, template+"--remove --keep-storage name=smb; smbclient //a/office -U clerk%secret -c 'get new /dev/null'")
}

// loopDisk gives all machines the same blank disk.
func (s *site) loopDisk(t *testing.T) (device string) {
	image := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(image, nil, 0o600))
	must(t, os.Truncate(image, 512<<20))
	out, err := exec.Command("losetup", "--find", "--show", image).Output()
	must(t, err)
	device = strings.TrimSpace(string(out))
	t.Cleanup(func() { must(t, exec.Command("losetup", "--detach", device).Run()) })
	s.everywhere(t, fmt.Sprintf("echo b %s 600 - - - $(</sys/class/block/%s/dev) >>/etc/tmpfiles.d/disks.conf\n"+
		"systemd-tmpfiles --create disks.conf", device, filepath.Base(device)))
	return device
}
