package cluster

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/catalog"
)

func TestRestoreSites(t *testing.T) {
	const (
		site = "node 1: a attributes service-pg=origin rack=7\nnode 2: b attributes service-pg=prepared\n" +
			"primitive pg-data ocf:systole:Filesystem\n"
		values = "property systole-template-service-pg: service-pg.address=192.0.2.10\n"
	)
	pg := catalog.Site{Template: catalog.ServiceTemplate, Name: "pg"}
	for name, c := range map[string]struct {
		text        string
		preparedFor []string
		admits      bool
		stored      int // how many values the cluster then has, or -1 if it does not know the site
	}{
		"a new machine":                  {site + values, []string{"vip"}, false, 1},
		"a survivor":                     {site + values, []string{"service-pg"}, true, 1},
		"a new machine, without values":  {site, nil, true, 0},
		"a survivor, without any values": {site, []string{"service-pg"}, true, -1},
	} {
		draft := clitext.NewDraft(cib.Empty().Configuration())
		if err := draft.Load(c.text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		backup := cib.New("cib").Append(draft.Configuration())
		prepared := map[string]catalog.Stored{}
		for _, key := range c.preparedFor {
			prepared[key] = catalog.Stored{}
		}
		root, commands := restoreSites(backup, RestoreOptions{PreparedFor: prepared})
		if !slices.Equal(commands, []string{"crm template service --apply name=pg"}) {
			t.Errorf("%s: the commands are %q", name, commands)
		}
		text := root.String()
		admits := strings.Contains(text, `"origin"`) || strings.Contains(text, `"prepared"`)
		stored, isKnown := catalog.StoredSites(root.Child("configuration"))[pg]
		hasValues := isKnown == (c.stored >= 0) && len(stored.Values) == max(c.stored, 0)
		if admits != c.admits || !hasValues || !strings.Contains(text, "pg-data") || !strings.Contains(text, "rack") {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func TestSurvivorRefusesABackupWithOtherDirectories(t *testing.T) {
	values := func(storage, dirs string) catalog.Stored {
		return catalog.Stored{Values: map[string]string{"storage": storage, "dirs": dirs, "exports": "none"}}
	}
	pg := catalog.Site{Template: catalog.ServiceTemplate, Name: "pg"}
	backup := cib.New("cib").Append(pg.Store(cib.Empty().Configuration(), values("/dev/a,/dev/b", "/srv/db,/srv/up")))
	for name, c := range map[string]struct {
		here      catalog.Stored
		isRefused bool
	}{
		"the same directories": {values("/dev/a,/dev/b", "/srv/up,/srv/db"), false},
		"a replaced machine":   {values("/dev/a,/dev/c", "/srv/db,/srv/up"), false},
		"a dropped directory":  {values("/dev/a,/dev/b", "/srv/db"), true},
		"an added directory":   {values("/dev/a,/dev/b", "/srv/db,/srv/up,/srv/new"), true},
		"another storage":      {values("nas:/pg", "/srv/db,/srv/up"), true},
	} {
		err := checkDataPlaces(backup, RestoreOptions{PreparedFor: map[string]catalog.Stored{pg.Key(): c.here}})
		if (err != nil) != c.isRefused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
