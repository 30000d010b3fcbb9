package health

import (
	"strings"
	"testing"

	"systole/crm/planning/status"
)

func TestRestoredServiceNamesItsTemplate(t *testing.T) {
	root := settled(configured(t, threeNodes(t), `primitive pg-data ocf:systole:Dummy
location pg-place pg-data resource-discovery=exclusive rule 0: defined service-pg
property systole-template-service-pg: service-pg.name=pg`))
	got := listed(Find(Facts{Now: now, Status: status.Unpack(root, now)}))
	if !strings.Contains(got, "no machine is prepared") || !strings.Contains(got, "crm template service --apply name=pg") {
		t.Errorf("got %s", got)
	}
}

func TestOutdatedSite(t *testing.T) {
	const site = "primitive db ocf:systole:Dummy params datadir=/srv/site/mysql\ngroup site db"
	const ofTemplate = "\nlocation site-place site 0: a"
	const anotherSite = "\nprimitive x ocf:systole:Dummy\ngroup site x"
	for text, want := range map[string]string{
		site:              "none",
		site + ofTemplate: `run "crm template lamp-pair --update".`,
		site + " meta template-edition=3" + ofTemplate:                                                               "none",
		strings.Replace(site, "group site", "group blog", 1) + " meta template-edition=3" + anotherSite + ofTemplate: "none",
	} {
		root := settled(configured(t, threeNodes(t), text))
		if got := listed(Find(Facts{Now: now, Status: status.Unpack(root, now)})); !strings.Contains(got, want) {
			t.Errorf("%s:\ngot %s, want %s", text, got, want)
		}
	}
}
