package site

import (
	"strings"
	"testing"

	"systole/crm/setup/template/lamp"
)

var campus = network{{domain: "www.a.example"}, {domain: "x.a.example"}, {domain: "y.a.example"}, {domain: "b.example"}}

func TestNetworkProblems(t *testing.T) {
	current := new(lamp.Values).SharedFilePattern() + "\n"
	for _, c := range []struct{ names, rules, want string }{
		{"other.example", current, "--update host=www.a.example"},
		{"www.a.example old.example", current, "--update 'aliases=old.example,*.a.example,b.example'"},
		{"www.a.example *.a.example b.example", "", "--update"},
		{"www.a.example *.a.example B.example", current, ""},
		{"www.a.example", current + "  server_name *.a.example b.example;", ""},
	} {
		s := Site{Setup: lamp.Setup{Names: strings.Fields(c.names)}, Served: lamp.Served{Rules: c.rules}}
		if _, got, _ := strings.Cut(s.networkProblem(campus), "lamp-pair "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.names, got, c.want)
		}
	}
}

func TestCertbotGetsNoWildcard(t *testing.T) {
	got := strings.Join(campus.expandWildcards([]string{"www.a.example", "*.a.example"}), " ")
	if want := "www.a.example x.a.example y.a.example"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDefinesNetwork(f *testing.F) {
	for php, want := range map[string]bool{
		`define( "MULTISITE", TRUE );`: true, "define('MULTISITE', '1');": true, "const MULTISITE = true;": true,
		"define('MULTISITE', false);": false, "define('WP_ALLOW_MULTISITE', true);": false,
	} {
		if definesNetwork(php) != want {
			f.Errorf("%s: want %v", php, want)
		}
		f.Add(php)
	}
	f.Fuzz(func(t *testing.T, php string) {
		if definesNetwork("// " + strings.ReplaceAll(php, "\n", "\n# ")) {
			t.Errorf("found in a comment: %q", php)
		}
	})
}
