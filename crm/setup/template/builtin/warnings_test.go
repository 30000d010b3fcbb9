package builtin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
)

func TestChoicesNameTheirOrigins(t *testing.T) {
	c := debianPair()
	vip := find("vip")
	want := func(given map[string]string, wanted ...form.Choice) {
		t.Helper()
		choices, err := vip.Choose(given, *c, func(form.Variable, string, error) (string, error) { return "", nil })
		for _, choice := range wanted {
			if !slices.Contains(choices, choice) || len(choices) != len(given)-1 { // nobody can set clone
				t.Errorf("want all of %v, with %v; got %v, %v", given, choice, choices, err)
			}
		}
	}
	want(map[string]string{"address": "192.0.2.10"}, form.Choice{Name: "address", Value: "192.0.2.10", Origin: "command line"}, form.Choice{Name: "runs", Value: "both", Origin: "default"},
		form.Choice{Name: "tiebreaker", Value: "192.0.2.1", Origin: "detected: the default gateway"}, form.Choice{Name: "fencing", Value: "none", Origin: "your answer"})
	prepare(t, c, 1, "vip address=192.0.2.10")
	want(map[string]string{}, form.Choice{Name: "address", Value: "192.0.2.10", Origin: "saved on b in /etc/systole/templates/vip"})
}

func TestADatabaseIsKnownByItsProgram(t *testing.T) {
	for _, row := range []struct {
		program, answers string
		refused          bool
	}{
		{"mariadbd", "", true},
		{"postgres", "runs=once", true},
		{"mysqld_safe", "", true},
		{"mariadbd", "accept-separate-data=yes", false},
		{"gunicorn", "", false},
	} {
		c := debianPair()
		for i := range c.Machines {
			c.Machines[i].Units["shopdb"] = inspect.Unit{Name: "shopdb"}
		}
		c.Machines[1].Services = map[string][]inspect.Service{"shopdb": {{Name: "shopdb", Programs: []string{row.program}}}}
		site, _, err := planned(c, "vip address=192.0.2.10 service=shopdb "+row.answers)
		if refused := strings.Contains(fmt.Sprint(err), "shopdb, which runs "+row.program+", has separate data"); refused != row.refused {
			t.Errorf("%+v: %v", row, err)
		}
		if asked := site.Questions(*c).Services; !slices.Contains(asked, "shopdb") {
			t.Errorf("%+v: the machines are asked for the programs of %q", row, asked)
		}
	}
}

func TestAdvice(t *testing.T) {
	const usual = "vip address=192.0.2.10"
	stock := func(*Cluster) {}
	ownTiebreaker := func(c *Cluster) { c.Options = optionsOf("two-node-tiebreaker=192.0.2.2") }
	for _, row := range []struct {
		command string
		change  func(*Cluster)
		want    string
	}{
		{usual, stock, "warnings: []"},
		{usual, stock, "copies no data"},
		{usual + " service=postgresql@15-main", stock, "postgresql@15-main has separate data"},
		{usual + " service=mariadb runs=once", stock, "mariadb has separate data"},
		{usual + " service=mariadb accept-separate-data=yes", stock, `refusal: ""`},
		{usual, stock, "only if the tie-breaker 192.0.2.1 answers"},
		{usual + " tiebreaker=none", stock, "There is no tie-breaker"},
		{usual, ownTiebreaker, "tie-breaker 192.0.2.2 answers"},
		{usual, ownTiebreaker, "tiebreaker=192.0.2.1 has no effect"},
		{"vip address=192.0.3.10 interface=ens3", stock, "outside the subnets of ens3 on b"},
		{"lvs-pair address=192.0.2.10 servers=192.0.2.21 port=3306 check=alive", stock, "specify check=mysql"},
		{usualLamp, func(c *Cluster) {
			c.Machines[0].Distribution = "ubuntu"
			c.Machines[0].Modules = nil
		}, "apt install linux-modules-extra"},
	} {
		c := debianPair()
		row.change(c)
		site, _, err := planned(c, row.command)
		got := fmt.Sprintln(err, site.FailoverSummary(*c), "warnings:", site.Warnings(*c))
		got += fmt.Sprintf("refusal: %q", site.Acceptance.Refusal)
		if !strings.Contains(got, row.want) {
			t.Errorf("%s: want %q in: %s", row.command, row.want, got)
		}
	}
}
