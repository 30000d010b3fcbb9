package systemd

import (
	"os"
	"strings"
	"testing"
	"time"

	"systole/integration/lab/labcluster"
)

// TestTwoMachines types the README's commands for an address in front of nginx, and then does to the pair what happens to any.
func TestTwoMachines(t *testing.T) {
	s := newSite(t, "a", "b")
	s.followReadme(t, "")
	idle := func(active *machine) *machine { return s.machines[1-strings.Index("ab", active.name)] }

	t.Run("routine", s.routine)
	if t.Failed() {
		return
	}
	s.play(t, "reboot of the idle machine", s.unnoticed(func(t *testing.T, active *machine) { shutDown("reboot")(t, idle(active)) }))
	s.play(t, "power cut of the idle machine", s.unnoticed(func(t *testing.T, active *machine) {
		idle(active).switchOff()
		until(t, active, "crm status | grep 'Pair: alone; . is unreachable'")
		switchOn(t, idle(active))
	}))
	s.play(t, "power cut of the active machine", func(t *testing.T, active *machine) {
		cut := time.Now()
		active.switchOff()
		s.serving(t, active)
		s.judge.Outage("power cut", cut, s.client.Outage(cut), failover)
		switchOn(t, active)
	})
}

// unnoticed is a story through which the active machine keeps its web server and its address.
func (s *site) unnoticed(story func(*testing.T, *machine)) func(*testing.T, *machine) {
	return undisturbed(func(t *testing.T, active *machine) {
		run(t, active, "systemd-run --quiet --unit=addresses --property=StandardOutput=truncate:/run/addresses ip monitor address")
		story(t, active)
		s.whole(t)
		if changes := run(t, active, "systemctl stop addresses; cat /run/addresses"); strings.Contains(changes, "Deleted") {
			t.Errorf("%s has lost its address:\n%s", active.name, changes)
		}
	})
}

// TestTwoMachinesWithBMCs lets the template configure fencing. The active machine hangs, and its peer resets it.
func TestTwoMachinesWithBMCs(t *testing.T) {
	s := newSite(t, "a", "b")
	s.followReadme(t, "bmc=10.77.0.101,10.77.0.102 'bmc-options=lanplus=1 cipher=3'")
	s.hung(t)
	run(t, s.machines[0], "crm -w resource stop vip; crm -w configure delete vip; crm template vip --apply") // the site is the administrator's
}

// hesitate lets a template's last question wait on a terminal. Ctrl-C ends it, and a plan that has become old is not carried out.
func hesitate(t *testing.T, m *machine, command string) {
	answer := func(meanwhile, keys string) string {
		return run(t, m, `rm -f /run/said; { until grep -qs y/n /run/said; do sleep 0.1; done; `+meanwhile+` printf '`+keys+`'
			until grep -q ERROR /run/said; do grep -q "site was changed" /run/said && break; sleep 0.1; done; } | script -qfc '`+command+`' /run/said || true`)
	}
	if output := answer("", `\003`); !strings.Contains(output, "nothing was changed") {
		t.Errorf("after Ctrl-C:\n%s", output)
	}
	if output := answer("systemctl --quiet disable nginx >&2;", `y\n`); !strings.Contains(output, "changed in the meantime") {
		t.Errorf("with an old plan:\n%s", output)
	}
}

// followReadme types the commands of the README.
func (s *site) followReadme(t *testing.T, answers string) {
	page, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := labcluster.Steps(ourNetwork.Replace(string(page)), "Two machines")
	if err != nil {
		t.Fatal(err)
	}
	commands := labcluster.Commands(labcluster.WithoutMail(blocks[0]))
	if len(commands) > 8 {
		t.Errorf("the README needs %d commands", len(commands))
	}
	answers, token := " address="+vip.String()+" "+answers, ""
	for _, c := range commands {
		m := s.machines[strings.Index("ab", c.On)]
		if strings.Contains(c.Command, "template") && strings.Contains(answers, "bmc=") {
			hesitate(t, m, c.Command+" fencing=none address="+vip.String())
		}
		switch word := strings.Fields(c.Command)[1]; {
		case word == "install":
			c.Command += "\n" + slowMachines
		case word == "template" && strings.Contains(answers, "bmc="):
			c.Command = "for node in a b; do crm resource secret set fence-$node password -C <<< " + bmcPassword + "; done\n" + c.Command
			fallthrough
		case word == "template":
			c.Command, answers = c.Command+" --yes"+answers, ""
		}
		output := run(t, m, "cd /root/build; exec 2>&1 <<< '"+token+"'\n"+c.Command)
		if !strings.HasPrefix(c.Command, "apt") {
			t.Logf("%s# %s\n%s", m.name, c.Command, output)
		}
		token = labcluster.Token(output)
	}
	s.watch(t)
}
