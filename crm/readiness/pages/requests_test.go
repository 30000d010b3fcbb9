package pages

import (
	"net/url"
	"slices"
	"testing"

	"systole/crm/readiness"
	"systole/resources/servers"
)

func TestPagesAt(t *testing.T) {
	sites := []Site{siteAt("", 80), siteAt("shop.example.org", 80), siteAt("shop.example.org", 443), siteAt("admin", 8080)}
	web := func(number uint16) readiness.Port {
		return readiness.Port{Number: number, Certainty: readiness.Likely, Server: servers.Web}
	}
	other := readiness.Port{Number: 3000, Certainty: readiness.Declared}
	setting := func(text string) (a Address) {
		a.Pages, a.ExceptedSites, _ = readiness.ParsePages(text)
		return a
	}
	monitor := func(port uint16, m Monitor) Address { return Address{Monitors: map[uint16]Monitor{port: m}} }
	for name, row := range map[string]struct {
		port    readiness.Port
		address Address
		want    []string
	}{
		"each site":              {web(80), Address{}, []string{"http://192.0.2.10/", "http://shop.example.org/"}},
		"with TLS":               {web(443), Address{}, []string{"https://shop.example.org/"}},
		"a site's own port":      {web(8080), Address{}, []string{"http://admin:8080/"}},
		"a proxy's TCP port":     {web(3306), Address{}, nil},
		"the same, with a path":  {web(3306), setting("/up"), nil},
		"the same, without any":  {web(3306), setting("none"), nil},
		"an unknown protocol":    {other, Address{}, nil},
		"client-page names it":   {other, setting("http://app:3000/up"), []string{"http://app:3000/up"}},
		"a check of / names it":  {other, monitor(3000, Monitor{SpeaksHTTP: true}), []string{"http://192.0.2.10:3000/"}},
		"a check with TLS":       {other, monitor(3000, Monitor{SpeaksTLS: true, Host: "mail"}), []string{"tls://mail:3000"}},
		"client-page=/up":        {web(443), setting("/up"), []string{"https://shop.example.org/up"}},
		"client-page=none":       {web(443), setting("none"), []string{"tls://shop.example.org:443"}},
		"a site is excepted":     {web(80), setting("except shop.example.org"), []string{"http://192.0.2.10/"}},
		"so is the default site": {web(80), setting("except 192.0.2.10"), []string{"http://shop.example.org/"}},
		"a site with a monitor":  {web(80), Address{Address: readiness.Address{Site: "www.example.org"}}, nil},
		"not a client's port":    {readiness.Port{Number: 80, Server: servers.Web}, Address{}, nil},
		"a database": {readiness.Port{Number: 5432, Certainty: readiness.Likely, Program: "postgres"}, Address{},
			[]string{"postgresql://192.0.2.10:5432"}},
	} {
		row.address.VirtualIP.Address = vip
		var got []string
		for _, page := range At(row.address, row.port, sites) {
			got = append(got, page.URL(vip))
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestExceptCommandKeepsTheSetting(t *testing.T) {
	var w Watch
	w.address.Resource, w.address.Pages, w.address.ExceptedSites = "vip", []url.URL{{Path: "/up"}}, []string{"old"}
	var p page
	p.Name = "shop"
	if got, want := w.exceptCommand(&p), "crm resource meta vip set client-page '/up except old shop'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
