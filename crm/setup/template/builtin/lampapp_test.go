package builtin

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"systole/crm/service/inspect"
	"systole/crm/setup/template/lamp"
)

func TestSourceOfWordPress(t *testing.T) {
	const file = "/root/wordpress.zip"
	nothing := func(*Cluster) {}
	noPackage := func(c *Cluster) {
		for _, m := range c.Machines {
			delete(m.Files, debianWordPress+versionFile)
		}
	}
	onlyOnB := func(c *Cluster) { c.Machines[1].Files[file] = inspect.File{} }
	for _, c := range []struct {
		answers string
		change  func(*Cluster)
		want    string
	}{
		{"", nothing, "ocf:systole:wordpress"},
		{"title=Ours", noPackage, "downloaded from https://wordpress.org/latest.tar.gz"},
		{"app=upstream", nothing, "ocf:systole:website"},
		{"wordpress=/opt/wordpress", noPackage, "apt install wordpress"},
		{"", func(c *Cluster) { noPackage(c); c.Machines[0].Answers = "web=apache\n" }, "apt install wordpress"},
		{"archive=" + file, onlyOnB, "creator b"},
		{"archive=" + file, func(c *Cluster) { onlyOnB(c); c.Machines[0].Disks[2].Size-- }, "does not exist on a"},
		{"app=own archive=" + file, nothing, "only used with app=upstream"},
		{"archive=https://user:password@example.org/a.zip", nothing, "is not a file or a URL"},
	} {
		cluster := debianPair()
		c.change(cluster)
		site, plan, err := planned(cluster, "lamp-pair address=192.0.2.10 "+c.answers)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("creator ", plan.Creator, plan.Steps, site.Script())
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: want %q in %s", c.answers, c.want, got)
		}
	}
}

func TestDatabaseKeyRestartsNothing(t *testing.T) {
	c := firstSite("apache")
	for i := range c.Machines {
		c.Machines[i].Answers = "edition=2\n"
	}
	u, err := update(c, "a")
	if err != nil || strings.Contains(u.From.Rendered.Text(databaseFile), "systole-tls") || !strings.Contains(u.To.Rendered.Text(databaseFile), "systole-tls") {
		t.Fatalf("the update does not add the key: %v", err)
	}
	if steps := fmt.Sprint(updatePlan(t, u, c).Before); strings.Contains(steps, "restart") {
		t.Error(steps)
	}
}

func TestConversionKeepsThePeersEdits(t *testing.T) {
	c := firstSite("apache")
	edited := apacheFile
	c.Machines[1].Files[edited] = inspect.File{Checksum: "another"}
	u, _ := update(c, "a", "app=upstream")
	plan := updatePlan(t, u, c)
	copies := regexp.MustCompile("crm cluster copy.*").FindString(scriptsOf(plan.Before))
	warnings := fmt.Sprint(plan.Warnings)
	if strings.Contains(copies, edited) || !strings.Contains(copies, databaseFile) || !strings.Contains(warnings, edited) {
		t.Errorf("%s\n%s", copies, warnings)
	}
}

func TestConversionNeedsTheDocumentRoot(t *testing.T) {
	c := firstSite("apache")
	u, _ := update(c, "a", "app=upstream")
	change, _ := lamp.ChangeOf(u, *c)
	was := u.From.Rendered.Text(apacheFile)
	for current, refused := range map[string]bool{was: false, "": true, strings.ReplaceAll(was, debianWordPress, "/opt/blog"): true} {
		revisions, _ := u.Revisions(func(string) (string, error) { return current, nil })
		if err := change.CheckRoot(revisions); (err != nil) != refused {
			t.Errorf("got %v for\n%s", err, current)
		}
	}
}

func TestConversionThatDiedAfterItsCommit(t *testing.T) {
	c := firstSite("apache")
	c.Resources = []string{"app"}
	if _, err := update(c, "a"); !strings.Contains(fmt.Sprint(err), "not finished") {
		t.Errorf("without app: %v", err)
	}
	u, err := update(c, "a", "app=upstream")
	change, _ := lamp.ChangeOf(u, *c)
	if _, again := change.Conversion(); err != nil || again || updatePlan(t, u, c).Undo != nil {
		t.Errorf("it starts over: %v", err)
	}
}
