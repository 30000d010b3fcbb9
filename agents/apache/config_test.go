package apache

import (
	"reflect"
	"strings"
	"testing"

	"systole/agents/internal/daemon"
)

func TestParseConfig(t *testing.T) {
	files := map[string][]string{
		"/etc/apache2/mods-enabled/*.load": {"LoadModule status_module /m/mod_status.so", "LoadModule mpm_prefork_module /m/p.so"},
		"/etc/apache2/ports.conf":          {"<IfModule ssl_module>\nListen 443\n</IfModule>\n<IfModule prefork.c>\n\tlisten 80\n</IfModule>"},
		"/etc/httpd/conf.d/*.conf":         {"Listen 8443 https\n<VirtualHost _default_:8443>\nErrorLog logs/ssl\n</VirtualHost>"},
	}
	for _, c := range []struct {
		name, text   string
		options, env []string
		want         settings
	}{
		{"Debian", "PidFile ${PID}\nDefaultRuntimeDir ${RUN}\nIncludeOptional mods-enabled/*.load\nInclude ports.conf\n" +
			"<IfModule mod_status.c>\n<Location \"/server status\">\nSetHandler server-status\n</Location>\n</IfModule>", nil, []string{"PID=/run/a.pid"},
			settings{root: "/etc/apache2", pidfile: "/run/a.pid", runtimeDir: "${RUN}", listens: []listen{{"", "80", false}}, statusPath: "/server status"}},
		{"RHEL", "ServerRoot \"/etc/httpd\"\n#Listen 1\nListen \\\n [::1]:81\nErrorLog \"logs/error_log\"\nIncludeOptional conf.d/*.conf", nil, nil,
			settings{root: "/etc/httpd", log: "logs/error_log", listens: []listen{{"::1", "81", false}, {"", "8443", true}}}},
		{"options", "<IfDefine !B>\n<IfDefine A>\nListen 1\n</IfDefine>\n</IfDefine>\n<IfDefine A>\nListen *:${p}\n</IfDefine>\nPidFile a\n<Macro M>\nListen 2\n</Macro>",
			[]string{"-DA", "-D", "B", "-d", "/r", "-C", "Define p 82", "-c", "PidFile b"}, []string{"p=3"},
			settings{root: "/r", pidfile: "b", listens: []listen{{"", "82", false}}}},
	} {
		got, err := parseConfig(c.text, "/etc/apache2", c.options, c.env, func(p string) []string { return files[p] })
		got.needs = requirements{} // the tests with a real server cover them
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v\nwant %+v", c.name, got, err, c.want)
		}
	}
	if _, err := parseConfig("Include x", "/", nil, nil, func(string) []string { return []string{"Include x"} }); err == nil {
		t.Error("a file that includes itself is read for ever")
	}
}

func FuzzParseConfig(f *testing.F) {
	f.Add("Define a b\n<IfDefine a>\nListen ${a}:1 https\n</IfDefine>\n</x>\nInclude \"y\n<")
	f.Fuzz(func(t *testing.T, text string) {
		s, _ := parseConfig(text, "/", nil, nil, func(string) []string { return []string{"Listen 1"} })
		s.base("", false)
	})
}

func TestBase(t *testing.T) {
	s := settings{listens: []listen{{"", "80", false}, {"192.0.2.1", "443", true}, {"::", "81", false}, {"0.0.0.0", "82", false}}}
	for _, c := range []struct {
		port string
		ipv6 bool
		want string
	}{
		{"", false, "http://127.0.0.1:80/"}, {"", true, "http://[::1]:80/"}, {"443", true, "https://192.0.2.1:443/"},
		{"81", false, "http://[::1]:81/"}, {"82", true, "http://127.0.0.1:82/"}, {"83", false, "http://127.0.0.1:83/"},
	} {
		if got := s.base(c.port, c.ipv6); got != c.want {
			t.Errorf("port %q, IPv6 %t: %s, want %s", c.port, c.ipv6, got, c.want)
		}
	}
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		configfile, command string
		want                daemon.Match
	}{
		{"/srv/a.conf", "/usr/sbin/apache2 -DSTATUS -f /srv/a.conf", daemon.Exact},
		{"/srv/a.conf", "/usr/sbin/apache2 -f /srv/a.conf -k start", daemon.SameFile},
		{"/srv/a.conf", "/usr/sbin/apache2 -DSTATUS -f /srv/a.conf.old", daemon.Foreign},
		{"/srv/a.conf", "/usr/sbin/apache2 -k start", daemon.Foreign},
		{"/srv/a.conf", "/usr/sbin/httpd -DFOREGROUND", daemon.Foreign},
		{"/srv/a.conf", "/opt/bin/httpd -k start", daemon.Unknown},
		{"/etc/httpd/conf/httpd.conf", "/usr/sbin/httpd -DFOREGROUND", daemon.SameFile},
		{"/etc/apache2/apache2.conf", "/usr/sbin/apache2 -k start", daemon.SameFile},
		{"/etc/apache2/apache2.conf", "/usr/sbin/apache2 -d /etc/apache2-b -k start", daemon.Foreign},
	} {
		if got := (server{configfile: c.configfile, options: []string{"-DSTATUS"}}).match(c.command); got != c.want {
			t.Errorf("%q for %s: %d, want %d", c.command, c.configfile, got, c.want)
		}
	}
}

// Thirty files that each include the next twice are opened once each, and refused whether the last is short or long.
func TestIncludesThatMultiply(t *testing.T) {
	for _, last := range []string{"", strings.Repeat("ServerAdmin a@example.org\n", 5000)} {
		opened := 0
		_, err := parseConfig("Include /f", "/", nil, nil, func(pattern string) []string {
			if opened++; len(pattern) > 30 {
				return []string{last}
			}
			return []string{strings.Repeat("Include "+pattern+"f\n", 2)}
		})
		if err == nil || opened != 30 {
			t.Errorf("%d files were opened; error: %v", opened, err)
		}
	}
}
