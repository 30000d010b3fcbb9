package usage

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/crm/readiness/pages"
)

// describe returns a line for each site: its names, "~" for a pattern, "?" for a certificate's name, its listens and its roots.
func describe(sites []pages.Site) string {
	var lines []string
	for _, s := range sites {
		marks := map[bool]string{true: "~"}[s.IsPattern] + map[bool]string{true: "?"}[s.FromCertificate]
		words := append([]string{s.Name + marks}, s.Aliases...)
		for _, l := range s.Listens {
			host := strings.TrimSuffix(l.Addr.String(), "invalid IP")
			words = append(words, fmt.Sprint(host, ":", l.Port, map[bool]string{true: "s"}[l.TLS]))
		}
		lines = append(lines, strings.TrimSpace(strings.Join(append(words, s.Roots...), " ")))
	}
	return strings.Join(lines, "\n")
}

func expectSites(t *testing.T, got []pages.Site, want ...string) {
	t.Helper()
	if describe(got) != strings.Join(want, "\n") {
		t.Errorf("got:\n%s\nwant:\n%s", describe(got), strings.Join(want, "\n"))
	}
}

func openerOf(files ...file) opener {
	return new(account).opener("/etc", func(pattern string) []file { return matching(files, pattern) })
}

const nginxDump = `# configuration file /etc/nginx.conf:
# server { listen 1; }
http {
	upstream app { server 127.0.0.1:9000; }
	map $a $b { root /no; listen 2; }
	server { listen 80 default_server; listen [::]:80; server_name _; root /var/www/html; }
	include sites/*;
	server { listen 192.0.2.10:8443; server_name .example.net; limit_req zone=all; }
	server { server_name *.example.com ~^www; }
	server { listen unix:/run/a.sock; listen 81 proxy_protocol; server_name inner.example; }
}
stream { include /etc/db.conf; }
mail { server { listen 25; server_name mail.example; } }

# configuration file /etc/sites/shop:
# configuration file /etc/sites/shop:
server {
	listen 192.0.2.10:8443 ssl; listen 443 quic;
	include names;
	location / { root "/srv/shop/"; add_header X "};"; }
	location /static/ { root /srv/project; }
}

# configuration file /etc/names:
server_name *.example.org Shop.example.org www.example.org;

# configuration file /etc/db.conf:
server { listen 3306; proxy_pass db; }
`

func TestNginxSites(t *testing.T) {
	files := splitNginxDump(nginxDump)
	o := parseNginx(files[0].path, openerOf(files...))
	expectSites(t, o.sites, ":80 /var/www/html", "shop.example.org www.example.org 192.0.2.10:8443s /srv/shop",
		"example.net 192.0.2.10:8443s", "~ :80", "inner.example")
	if !o.limitsRate {
		t.Error("limit_req is not noticed")
	}
}

const apacheText = `Listen 80
Listen 8080
Listen 21 ftp
<VirtualHost *:80 [2001:db8::1]:8443>
	# ServerName old.example.org
	ServerAlias example.org \
		*.example.org
	servername https://www.example.org:8443
	DocumentRoot "/srv/my site"
	RewriteCond %{DOCUMENT_ROOT}/closed -f
	RewriteCond %{REQUEST_URI} !/closed.html
	<If "-f '/run/closed'">
	</If>
</VirtualHost>
IncludeOptional sites/*.conf
`

func TestApacheSites(t *testing.T) {
	included := file{"/etc/sites/a.conf", "<VirtualHost _default_:444>\nServerAlias *.example.net\nSSLEngine on\n</VirtualHost>"}
	for _, text := range []string{apacheText, strings.ReplaceAll(apacheText, "\n", "\r\n")} {
		o := parseApache(text, openerOf(included))
		expectSites(t, o.sites, "www.example.org example.org :80 2001:db8::1:8443 /srv/my site", "~ :444s", ":8080")
		if want := []string{"%{DOCUMENT_ROOT}/closed", "/run/closed"}; !slices.Equal(o.flags, want) {
			t.Errorf("got the flags %q", o.flags)
		}
	}
	expectSites(t, parseApache("Listen 81\nListen 443\n<VirtualHost 192.0.2.10>\n</VirtualHost>", nil).sites, "192.0.2.10:81 192.0.2.10:443s")
}

const haproxyConfig = `defaults web
	mode http
frontend web
	bind :80,192.0.2.10:8080
	bind :::443 ssl crt /etc/certs/
	bind quic4@:443 ssl
	bind /run/a.sock
	bind :81 accept-proxy
	bind :3307
	acl shop hdr(host) -i shop.example:80 www.shop.example # hdr(host) no.example
	acl blog req.hdr(Host),lower -m dom blog.example
	acl other hdr(x-forwarded-host) no.example
	acl listed hdr(host) -i -f /etc/list
	use_backend a if { ssl_fc_sni sni.example } || { hdr_beg(host) -i api. }
	use_backend %[req.hdr(host),lower,map_dom(/etc/map)]
listen stats
	bind :8404
	stats enable
listen db
	bind 192.0.2.10:3307
	mode tcp
	server one 192.0.2.20:3306
defaults
	timeout client 1s
frontend passed
	bind :8443
	use_backend b if { req.ssl_sni -i tcp.example }
listen app from web
	bind ipv4@*:9000-9001
	server one 127.0.0.1:1
`

func TestHAProxySites(t *testing.T) {
	o := parseHAProxy(haproxyConfig, openerOf(file{"/etc/list", "# none\nlist.example\n"}, file{"/etc/map", "map.example a\n"}))
	const at = " :80 192.0.2.10:8080 :443s"
	expectSites(t, o.sites, "shop.example www.shop.example"+at, "blog.example"+at, "list.example"+at, "sni.example"+at, "~"+at,
		"map.example"+at, ":9000")
	const limit = "http-request track-sc0 src\nhttp-request deny deny_status 503 if { sc_http_req_rate(0) gt 9 }"
	if o.limitsRate || !parseHAProxy(limit, nil).limitsRate {
		t.Error("want a limit only for a rule that answers 503")
	}
}

// fuzzSites gives a parser a text, which is also the contents of every file that it opens.
func fuzzSites(f *testing.F, parse func(text string, open opener) outline) {
	f.Fuzz(func(t *testing.T, text string) {
		opened := 0
		open := func(string) []file {
			if opened++; opened > 20 {
				return nil
			}
			return []file{{"/etc/a", text}}
		}
		for _, site := range parse(text, open).sites {
			if strings.ContainsAny(site.Name+strings.Join(site.Aliases, ""), " /:\r\n") || site.IsPattern && site.Name != "" {
				t.Errorf("%+v has a wrong name", site)
			}
			if slices.ContainsFunc(site.Listens, func(l pages.Listen) bool { return l.Port == 0 }) {
				t.Errorf("%+v has port 0", site)
			}
			if slices.ContainsFunc(site.Roots, func(root string) bool { return !filepath.IsAbs(root) }) {
				t.Errorf("%+v has a relative root", site)
			}
		}
	})
}

func FuzzNginx(f *testing.F) {
	f.Add(nginxDump)
	fuzzSites(f, func(_ string, open opener) outline { return parseNginx("/etc/a", open) })
}

func FuzzApache(f *testing.F) {
	f.Add(apacheText)
	fuzzSites(f, parseApache)
}

func FuzzHAProxy(f *testing.F) {
	f.Add(haproxyConfig)
	fuzzSites(f, parseHAProxy)
}

func FuzzOutputs(f *testing.F) {
	f.Add(nginxDump)
	f.Add("  (*) /etc/a.conf\n/etc/a\x00line\n")
	f.Fuzz(func(t *testing.T, output string) {
		paths := includedByApache(output)
		for _, one := range splitNginxDump(output) {
			paths = append(paths, one.path)
		}
		if slices.ContainsFunc(paths, func(path string) bool { return !filepath.IsAbs(path) }) {
			t.Errorf("%q has a relative path", paths)
		}
		splitGrepOutput(output)
		parseStamps(output)
	})
}
