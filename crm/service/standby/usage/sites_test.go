package usage

import (
	"net/netip"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const nginxText = `# server { listen 1; }
http {
	upstream app { server 127.0.0.1:9000; }
	server { listen 80 default_server; server_name _; root /var/www/html; }
	server {
		listen 192.0.2.10:443 ssl; listen 443 quic;
		server_name *.example.org Shop.example.org;
		location /a { root "/srv/shop/"; add_header X "};"; }
		location /b { root /srv/${host}; }
	}
	server { server_name .example.net; }
}
stream { server { listen 5432; } }
`

const apacheText = `<VirtualHost *:80 [2001:db8::1]:8443>
	# ServerName old.example.org
	servername https://www.example.org:8443
	DocumentRoot "/srv/my site"
</VirtualHost>
`

func TestParseSites(t *testing.T) {
	for text, want := range map[string][]Site{
		nginxText: {
			{Listens: []Listen{{Port: 80}}, Roots: []string{"/var/www/html"}},
			{Name: "shop.example.org", Listens: []Listen{{Addr: netip.MustParseAddr("192.0.2.10"), Port: 443, TLS: true}}, Roots: []string{"/srv/shop"}},
			{Name: "example.net", Listens: []Listen{{Port: 80}}},
		},
		apacheText: {{Name: "www.example.org", Listens: []Listen{{Port: 80}, {Addr: netip.MustParseAddr("2001:db8::1"), Port: 8443}}, Roots: []string{"/srv/my site"}}},
	} {
		for _, saved := range []string{text, strings.ReplaceAll(text, "\n", "\r\n")} {
			if got := ParseSites(saved); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
	}
}

func FuzzParseSites(f *testing.F) {
	f.Add(nginxText)
	f.Add(apacheText)
	f.Fuzz(func(t *testing.T, text string) {
		for _, site := range ParseSites(text) {
			if strings.ContainsAny(site.Name, " /\r\n") {
				t.Errorf("the name %q is no host", site.Name)
			}
			for _, root := range site.Roots {
				if !filepath.IsAbs(root) {
					t.Errorf("the root %q is relative", root)
				}
			}
		}
	})
}
