package template

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/cib"
	"systole/crm/clitext"
	"systole/crm/service/inspect"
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
	t, _ := Find(lampPair)
	answers, _ := t.Answers(changes)
	return t.Update(*c, node, answers, today)
}

func TestUneditedFilesBecomeTodays(t *testing.T) {
	everyVariant([][]string{{"apache", "nginx"}, {"aliases=none", "host=blog.example.org", "app=own"}}, nil, func(chosen []string) {
		u, err := update(firstSite(chosen[0]), "a", chosen[1])
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range u.To.needs.files {
			was, want := u.From.text(f), u.To.text(f)
			for _, current := range []string{was, want} {
				if got, skipped := mergeText(was, current, want); got != want || skipped != nil {
					t.Errorf("%s %s: skipped %q, and got\n%s", chosen, f.name, skipped, got)
				}
			}
		}
	})
}

func TestEditsOfAFileAreKept(t *testing.T) {
	u, _ := update(firstSite("apache"), "a", "host=blog.example.org")
	was, wanted := u.From.text(webFiles["apache"][0]), u.To.text(webFiles["apache"][0])
	edited := strings.NewReplacer("post_max_size 64M", "post_max_size 1G", "wordpress.invalid", "mine.example.org",
		"</VirtualHost>", "RewriteEngine on\r\n</VirtualHost>", "\n", "\r\n").Replace(was)
	merged, skipped := mergeText(was, edited, wanted)
	first, rest, _ := strings.Cut(merged, "</VirtualHost>")
	for _, want := range []string{"post_max_size 1G", "ServerName mine.example.org", "RewriteEngine on", "acme-challenge"} {
		if !strings.Contains(first, want) {
			t.Errorf("the virtual host lacks %q:\n%s", want, merged)
		}
	}
	if !strings.Contains(rest, "AllowOverride All") || fmt.Sprint(skipped) != "[ServerName blog.example.org]" {
		t.Errorf("skipped %q, and got\n%s", skipped, merged)
	}
	if again, _ := mergeText(was, merged, wanted); again != merged {
		t.Errorf("a second run gives\n%s", again)
	}
}

func TestEditsThatHTTPSWouldLose(t *testing.T) {
	l, _ := ReadLamp("edition=2\n")
	for edited, want := range map[string]string{"none": "<nil>", "systole-site.conf": "Require ip 192.0.2.1", ".conf": "<nil>"} {
		err := l.CheckTLSHost(func(path string) (string, error) {
			text := l.values.render(strings.Replace(filepath.Base(path), "systole-site", "apache", 1))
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

func FuzzMergeText(f *testing.F) {
	f.Add("a\nb\nc\n", "a\nmine\nc\n", "b\nnew\n")
	f.Fuzz(func(t *testing.T, original, current, wanted string) {
		merged, _ := mergeText(original, current, wanted)
		for _, line := range trimmed(lines(current)) {
			if !strings.Contains(original, line) && !strings.Contains(merged, line) {
				t.Errorf("the owner's line %q is lost", line)
			}
		}
	})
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
		cluster.URL = c.to
		cluster.Groups["site"] = append(cluster.Groups["site"], c.members...)
		u, _ := update(cluster, "a", c.change)
		edited := configuration(t, strings.ReplaceAll(u.From.Script(), c.from, c.to))
		merged, skipped := MergeConfiguration(configuration(t, u.From.Script()), edited, configuration(t, u.To.Script()))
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
	refused := func(want, node string, changes ...string) {
		t.Helper()
		if _, err := update(c, node, changes...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s %s: got %v, want %q", node, changes, err, want)
		}
	}
	refused("on the active machine first", "b")
	refused("cannot change address", "a", "address=192.0.2.20")
	c.Machines[1].Release = ""
	refused("earlier release", "a")
	c.Machines[1].Release = "1.1.0"

	first, _ := update(c, "a", "host=blog.example.org")
	c.Machines[0].Answers = first.Finish().File.Text
	if _, _, err := planned(c, lampPair); !strings.Contains(fmt.Sprint(err), "b has yet to be updated") {
		t.Errorf("--apply between the two machines: %v", err)
	}
	second, err := update(c, "b")
	if err != nil || first.Next != "b" || second.Next != "" || second.Done() || !second.Finish().Equal(first.Finish()) {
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
		f := webFiles[chosen[0]][0]
		edited := strings.Replace(u.From.text(f), ownDir, chosen[1], 1)
		merged, skipped := mergeText(u.From.text(f), edited, u.To.text(f))
		served, _ := u.To.Lamp().ReadServed(func(string) (string, error) { return merged, nil })
		want := chosen[2]
		if chosen[1] != ownDir {
			want = "web"
		}
		if strings.Contains(edited, installerPattern) || !served.ClosesInstaller() || served.Root != want || skipped != nil {
			t.Errorf("%s: the root is %q, skipped %q, and got\n%s", chosen, served.Root, skipped, merged)
		}
	})
}

func FuzzRootIn(f *testing.F) {
	f.Add("DocumentRoot \"/srv/site/www/../public/\"\n")
	f.Fuzz(func(t *testing.T, config string) {
		if root := rootIn(config, "."); !filepath.IsLocal(root) {
			t.Errorf("%q is outside the site", root)
		}
	})
}
