package builtin

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/service/inspect"
)

const confinedSite = "lamp-pair address=192.0.2.100"

func TestProfileWithoutLocalFile(t *testing.T) {
	c := debianPair()
	c.Machines[1].Profiles = []inspect.Profile{{Name: "mariadbd", Program: "mariadbd"}, {Name: "not the site's", Program: "mysqld"}}
	_, _, err := planned(c, confinedSite)
	if err == nil || !strings.Contains(err.Error(), "/etc/systole/site/my.cnf r,") {
		t.Fatalf("want a refusal with the rules, got %v", err)
	}
	c.Machines[1].Profiles[0].Rules = strings.Split(err.Error(), "\n    ")
	if _, _, err := planned(c, confinedSite); err != nil {
		t.Errorf("with the rules that were printed: %v", err)
	}
}

func TestLocalRulesStayOnlyIfTheyLoad(t *testing.T) {
	const own = "/data/** r,"
	for parser, loads := range map[string]bool{"true": true, "false": false} {
		local := filepath.Join(t.TempDir(), "local")
		if err := os.WriteFile(local, []byte(own), 0o644); err != nil {
			t.Fatal(err)
		}
		c := debianPair()
		c.Machines[0].Profiles = []inspect.Profile{{Name: "apache2", Program: "apache2", File: "profile", Local: local}}
		_, plan, err := planned(c, confinedSite)
		if err != nil || !strings.Contains(plan.Steps["a"][0].What, "AppArmor") {
			t.Fatalf("the plan does not begin with the rules: %v, %v", plan.Steps["a"], err)
		}
		err = exec.Command("sh", "-ec", "apparmor_parser() { "+parser+"; }\n"+plan.Steps["a"][0].Script).Run()
		text, _ := os.ReadFile(local)
		added, kept := strings.CutPrefix(string(text), own)
		if !kept || (err == nil) != loads || strings.Contains(added, "\n/srv/site/") != loads {
			t.Errorf("loads=%v: got %v, and the file has\n%s", loads, err, text)
		}
	}
}
