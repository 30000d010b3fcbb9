package builtin

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/crm/setup/template/merge"
)

// firstSite is a pair that release 1.0.0 has set up, with a as the active machine.
func firstSite(web string) *Cluster {
	c := debianPair()
	c.Resources = []string{"wordpress"}
	c.Groups = map[string][]string{"site": {"data", "db", "web", "wordpress", "vip"}}
	c.Machines[0].Files[databaseDir] = inspect.File{}
	for i := range c.Machines {
		c.Machines[i].Answers = "address=192.0.2.10\ntitle=Ours\nweb=" + web + "\n"
	}
	return c
}

func update(c *Cluster, node string, changes ...string) (Update, error) {
	t := find(lampPair)
	answers, _ := parse(t, changes)
	c.Here = node
	return updateOf(t, c, answers)
}

// updateOf returns the update of the machine c.Here.
func updateOf(t *Template, c *Cluster, changes form.Answers) (Update, error) {
	g, _, err := t.Goal(changes, *c, nil, today)
	if err != nil {
		return Update{}, err
	}
	return g.Update(*c)
}

// The files of the site that the tests look at.
const (
	apacheFile   = "/etc/apache2/sites-enabled/systole-site.conf"
	nginxFile    = "/etc/nginx/conf.d/systole-site.conf"
	databaseFile = "/etc/systole/site/my.cnf"
	ownDir       = "/srv/site/www"
)

func updatePlan(t *testing.T, u Update, c *Cluster) template.UpdatePlan {
	t.Helper()
	plan, err := u.Plan(*c)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestUneditedFilesBecomeTodays(t *testing.T) {
	everyVariant([][]string{{"apache", "nginx"}, {"aliases=none", "host=blog.example.org", "app=own"}}, nil, func(chosen []string) {
		u, err := update(firstSite(chosen[0]), "a", chosen[1])
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range u.To.Files {
			was, want := u.From.Rendered.Text(f.Path), f.Text
			for _, current := range []string{was, want} {
				if got, skipped := merge.Text(was, current, want); got != want || skipped != nil {
					t.Errorf("%s %s: skipped %q, and got\n%s", chosen, f.Path, skipped, got)
				}
			}
		}
	})
}

func TestEditsOfAFileAreKept(t *testing.T) {
	u, _ := update(firstSite("apache"), "a", "host=blog.example.org")
	was, wanted := u.From.Rendered.Text(apacheFile), u.To.Rendered.Text(apacheFile)
	edited := strings.NewReplacer("post_max_size 64M", "post_max_size 1G", "wordpress.invalid", "mine.example.org",
		"</VirtualHost>", "RewriteEngine on\r\n</VirtualHost>", "\n", "\r\n").Replace(was)
	merged, skipped := merge.Text(was, edited, wanted)
	first, rest, _ := strings.Cut(merged, "</VirtualHost>")
	for _, want := range []string{"post_max_size 1G", "ServerName mine.example.org", "RewriteEngine on", "acme-challenge"} {
		if !strings.Contains(first, want) {
			t.Errorf("the virtual host lacks %q:\n%s", want, merged)
		}
	}
	if !strings.Contains(rest, "AllowOverride All") || fmt.Sprint(skipped) != "[ServerName blog.example.org]" {
		t.Errorf("skipped %q, and got\n%s", skipped, merged)
	}
	if again, _ := merge.Text(was, merged, wanted); again != merged {
		t.Errorf("a second run gives\n%s", again)
	}
}

func TestEditsThatHTTPSWouldLose(t *testing.T) {
	site, _ := lamp.Template.SiteOn(inspect.Machine{Answers: "edition=2\n"})
	l, _ := lamp.SetupOf(site)
	for edited, want := range map[string]string{"none": "<nil>", "systole-site.conf": "Require ip 192.0.2.1", ".conf": "<nil>"} {
		err := l.CheckTLSHost(func(path string) (string, error) {
			text := site.Rendered.Text(path)
			if strings.HasSuffix(path, edited) {
				text = strings.Replace(text, "all granted", "ip 192.0.2.1", 1)
			}
			return text, nil
		})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with an edit in %s: got %v, want %q", edited, err, want)
		}
	}
}

func configuration(t *testing.T, script string) *cib.Element {
	draft := clitext.NewDraft(cib.Empty().Configuration())
	if err := draft.Load(strings.NewReplacer("\nconfigure\n", "\n", "\ncommit", "\n").Replace(script), clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return draft.Configuration()
}

func TestEditsOfTheConfigurationAreKept(t *testing.T) {
	for _, c := range []struct {
		change, from, to string
		members          []string
		want             []string
		unwanted         string
	}{
		{change: "app=wordpress", from: "threshold=3", to: "threshold=9", want: []string{"threshold=9", "noatime,sync", "ordered=false", "defined lamp-pair"}, unwanted: "#uname"},
		{change: "app=wordpress", from: "options=noatime", to: "options=discard", want: []string{"options=discard", `value="noatime,sync"`}, unwanted: `options="noatime`},
		{change: "app=wordpress", from: "group site data", to: "primitive job systemd:job\ngroup site data job", members: []string{"job"},
			want: []string{"data job db", "same-files"}, unwanted: "ordered"},
		{change: "host=blog.example.org", from: "http://", to: "https://", want: []string{`url="https://blog.example.org"`}, unwanted: "value="},
		{change: "app=own", from: "Ours", to: "Mine", want: []string{"data db web app vip", "( db web ) app vip"}, unwanted: "wordpress"},
	} {
		cluster := firstSite("apache")
		cluster.URLs = map[string]string{"wordpress": c.to}
		cluster.Groups["site"] = append(cluster.Groups["site"], c.members...)
		u, _ := update(cluster, "a", c.change)
		plan := updatePlan(t, u, cluster)
		edited := configuration(t, strings.ReplaceAll(u.From.Script(), c.from, c.to))
		merged, skipped := merge.Configuration(configuration(t, u.To.WithDate(plan.Texts[0])), edited, configuration(t, u.To.WithDate(plan.Texts[1])))
		got, err := clitext.NewDraft(merged).Show(nil, nil, clitext.ShowOptions{})
		got += fmt.Sprint(skipped)
		for _, want := range c.want {
			if err != nil || !strings.Contains(got, want) || strings.Contains(got, c.unwanted) {
				t.Fatalf("%+v: %v\n%s", c, err, got)
			}
		}
	}
}

func TestOrderOfAnUpdate(t *testing.T) {
	c := firstSite("apache")
	if u, err := update(c, "b"); err != nil || !u.AwaitsLeader {
		t.Errorf("the standby does not wait for the active machine: %v", err)
	}
	first, _ := update(c, "a", "host=blog.example.org")
	c.Machines[0].Answers, c.Machines[0].Rendered = first.Finish().File.Text, new(first.Finish().Record.Text)
	second, err := update(c, "b")
	if err != nil || first.Next != "b" || second.Next != "" || second.Done() || second.AwaitsLeader ||
		!second.Finish().Equal(first.Finish()) {
		t.Errorf("b does not follow a: %v\n%s", err, second.Finish().File.Text)
	}
}

func TestSecondEditionGetsTheRulesAndKeepsItsRoot(t *testing.T) {
	everyVariant([][]string{{"apache", "nginx"}, {ownDir, ownDir + "/web"}, {".", "web"}}, nil, func(chosen []string) {
		c := firstSite(chosen[0])
		for i := range c.Machines {
			c.Machines[i].Answers = "edition=2\napp=own\nweb=" + chosen[0] + "\n"
		}
		u, err := update(c, "a", "webroot="+chosen[2])
		if err != nil {
			t.Fatal(err)
		}
		f := map[string]string{"apache": apacheFile, "nginx": nginxFile}[chosen[0]]
		edited := strings.Replace(u.From.Rendered.Text(f), ownDir, chosen[1], 1)
		merged, skipped := merge.Text(u.From.Rendered.Text(f), edited, u.To.Rendered.Text(f))
		setup, _ := lamp.SetupOf(u.To)
		served, _ := setup.ReadServed(func(string) (string, error) { return merged, nil })
		want := chosen[2]
		if chosen[1] != ownDir {
			want = "web"
		}
		if (lamp.Served{Rules: edited}).ClosesInstaller() || !served.ClosesInstaller() || served.Root != want || skipped != nil {
			t.Errorf("%s: the root is %q, skipped %q, and got\n%s", chosen, served.Root, skipped, merged)
		}
	})
}
