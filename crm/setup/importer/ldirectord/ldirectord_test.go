package ldirectord_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/ldirectord"
)

func TestGolden(t *testing.T) {
	for _, name := range []string{"ldirectord.cf", "everything.cf"} {
		f := importertest.File(t, name)
		r := ldirectord.Import(ldirectord.Source{File: f})
		importertest.Check(t, r, f)
		importertest.Golden(t, r, strings.TrimSuffix(name, ".cf"))
	}
}

// Neither report nor configuration shows a password.
func TestSecrets(t *testing.T) {
	r := ldirectord.Import(ldirectord.Source{File: importertest.File(t, "everything.cf")})
	for _, secret := range []string{"geheim", "tief"} {
		if strings.Contains(r.Report.String()+r.Config.Text(), secret) {
			t.Errorf("the secret %q is shown", secret)
		}
	}
}

// names knows one host.
func names(host string) (netip.Addr, error) {
	if host == "sql01" {
		return netip.MustParseAddr("10.0.0.41"), nil
	}
	return netip.Addr{}, errors.New("no such host")
}

// other is a file that executes the first one again.
func other(string, string) ([]importer.File, error) {
	return []importer.File{{Name: "other.cf", Text: "execute=ldirectord.cf\nvirtual=192.0.2.9:80\n\treal=10.0.0.9:80 gate\n"}}, nil
}

// Each keeps the meaning that ldirectord's manual gives it, or says what is lost.
func TestMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"mails":                  {"emailalert=\"ops@example.org, root\"\nemailalertfrom=lvs@example.org\nsmtp=mail.example.org\nemailalertfreq=60\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n", []string{`attributes server=mail.example.org tls=no from="lvs@example.org"`, `to "ops@example.org"`, `to "root@localhost"`, "!meta enabled", "0 not supported"}},
		"mails of one service":   {"emailalert=ops@example.org\nemailalertstatus=none\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\nvirtual=192.0.2.2:80\n\treal=10.0.0.1:80 gate\n\temailalert=web@example.org\n\temailalertstatus=all\n", []string{`virtual tcp 192.0.2.1:80 .* alerts=no`, `!virtual tcp 192.0.2.2:80 .* alerts=no`, `to "ops@example.org" meta enabled=false`, `to "web@example.org"$`, "changed +emailalertstatus=none", "0 not supported"}},
		"no mails":               {"emailalert=ops@example.org\nemailalertstatus=none\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n", []string{"meta enabled=false"}},
		"blank and tab":          {"virtual=192.0.2.1:80\n \treal=10.0.0.1:80 gate 3\n", []string{"real 10.0.0.1:80 forward=gate weight=3"}},
		"two blanks":             {"virtual=192.0.2.1:80\n  real=10.0.0.1:80 gate\n", []string{"real 10.0.0.1:80", "because it is indented"}},
		"weight as an option":    {"virtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate -w 5\n\trequest=\"/health\"\n", []string{"real 10.0.0.1:80 forward=gate weight=5", "path=/health"}},
		"two passwords":          {"virtual=192.0.2.1:389\n\treal=10.0.0.1:389 masq\n\tlogin=m\n\tpasswd=geheim\nvirtual=192.0.2.2:389\n\treal=10.0.0.1:389 masq\n\tlogin=m\n\tpasswd=tief\n", []string{"password-file=/etc/systole/check-m ", "password-file=/etc/systole/check-m-2 ", "!geheim", "!tief"}},
		"file of an FTP server":  {"virtual=192.0.2.1:21\n\treal=10.0.0.1:21 masq\n\treceive=\"Welcome\"\n", []string{"check ftp", `not supported\s+receive=`, "FTP check downloads nothing"}},
		"answer without a use":   {"virtual=192.0.2.1:25\n\treal=10.0.0.1:25 masq\n\treceive=\"Welcome\"\n", []string{"check smtp", `not needed\s+receive=`}},
		"netmask alone":          {"virtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n\tnetmask=255.255.255.0\n", []string{"real 10.0.0.1:80", "!netmask=255.255.255.0 panic", `not needed\s+netmask`, "0 not supported"}},
		"IPv6 mark":              {"virtual6=7\n\treal6=[2001:db8::1] gate\n\tchecktype=ping\n", []string{"virtual fwmark 7 family=ipv6"}},
		"IPv6 mark by servers":   {"virtual=7\n\treal6=[2001:db8::1] gate\n\tchecktype=ping\n", []string{"virtual fwmark 7 family=ipv6"}},
		"name of a server":       {"virtual=192.0.2.1:3306\n\treal=sql01:mysql gate\n", []string{"real 10.0.0.41:3306", "sql01 currently resolves to 10.0.0.41"}},
		"unknown name":           {"virtual=192.0.2.1:3306\n\treal=sql02:3306 gate\n", []string{"the name cannot be resolved here"}},
		"colon too many":         {"virtual=192.0.2.1:5060\n\treal=10.0.0.1::5060 gate\n\tchecktype=ping\n", []string{"real 10.0.0.1:5060"}},
		"interval without fork":  {"checkinterval=3\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n\tcheckinterval=9\n", []string{"interval=3s"}},
		"interval with fork":     {"fork=yes\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n\tcheckinterval=9\n", []string{"interval=9s"}},
		"another file":           {"execute=other.cf\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n", []string{"virtual tcp 192.0.2.9:80", "virtual tcp 192.0.2.1:80", "uses a single director for all services"}},
		"odd option of a server": {"virtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate 1 \"/\" \"ok\" \"more\"\n", []string{"real 10.0.0.1:80"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := importer.File{Name: "ldirectord.cf", Text: c.text}
			r := ldirectord.Import(ldirectord.Source{File: f, Names: names, Open: other})
			importertest.Check(t, r, f)
			importertest.Expect(t, r, c.want...)
		})
	}
}

func FuzzImport(f *testing.F) {
	for _, name := range []string{"ldirectord.cf", "everything.cf"} {
		f.Add(importertest.File(&testing.T{}, name).Text)
	}
	f.Add("virtual=1.2.3.4:80\n\treal=1.1.1.1->9.9.9.9:80 masq \"\n\treal=::1 gate\n\treal=\n\tchecktype=\n")
	f.Add("virtual6=[::1]:99999\n    fallback6=[::1] masq\n    service=http\n    request=\"http://[::1]:8/%zz\"\n")
	f.Fuzz(func(t *testing.T, text string) {
		file := importer.File{Name: "ldirectord.cf", Text: text}
		importertest.Check(t, ldirectord.Import(ldirectord.Source{File: file}), file)
	})
}
