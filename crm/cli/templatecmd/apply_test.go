package templatecmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/config/clitext"
	"systole/crm/setup/template/form"
)

func TestPlanMasksPasswords(t *testing.T) {
	var out strings.Builder
	s := session{Call: &shell.Call{Shell: &shell.Shell{IO: &cli.IO{Err: &out}}}, choices: []form.Choice{{Name: "check", Value: "/up?token=Zq7x"}}}
	s.printValues()
	if !strings.Contains(out.String(), "check=/up?token=******") {
		t.Errorf("the plan has:\n%s", &out)
	}
}

func TestNeitherPlanNorResultHasASecret(t *testing.T) {
	for name, value := range map[string]string{
		"check": "script:/opt/ok arg=Zq7x", "claim": "/opt/claim Zq7x", "archive": "https://example.org/?token=Zq7x",
	} {
		var out strings.Builder
		s := session{Call: &shell.Call{Shell: &shell.Shell{IO: &cli.IO{Err: &out}}}}
		s.choices = []form.Choice{{Name: name, Value: value + "1", Origin: "was " + value}}
		s.printValues()
		result, err := json.Marshal(preview{choices: s.choices}.result())
		if all := out.String() + string(result); err != nil || strings.Contains(all, "Zq7x") {
			t.Errorf("%v:\n%s", err, all)
		}
	}
}

func TestChangesOfTheConfiguration(t *testing.T) {
	const (
		vip     = "primitive vip ocf:systole:IPaddr2 params ip=192.0.2.10 "
		monitor = "op monitor interval=5s"
	)
	c, _ := newCall(t)
	d, err := c.NewDraft(t.Context())
	if err == nil {
		err = d.Objects.Load("property stonith-enabled=false\n"+vip+monitor, clitext.LoadUpdate)
	}
	if err == nil {
		err = d.Commit(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		vip + monitor:                  "[]",
		vip + "nic=ens3 " + monitor:    "[vip: params gets nic=ens3]",
		vip + "op monitor interval=9s": "[vip: op monitor interval=5s becomes interval=9s]",
		vip:                            "[vip: params loses op monitor interval=5s]",
		vip + `claim="/opt/c --token Zq7x" ` + monitor:                         "[vip: params gets claim=",
		"primitive d ocf:systole:Dummy":                                        "[add primitive d ocf:systole:Dummy delete vip]",
		"primitive d ocf:systole:Dummy params password=Zq7x\n" + vip + monitor: "[add primitive d",
	} {
		d, err := c.NewDraft(t.Context())
		if err == nil {
			err = d.Objects.Load("property stonith-enabled=false\n"+text, clitext.LoadReplace)
		}
		if err != nil {
			t.Fatal(err)
		}
		lines, err := d.Changes(t.Context())
		if got := fmt.Sprint(lines); err != nil || !strings.HasPrefix(got, want) || strings.Contains(got, "Zq7x") {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestChangesHideTheArgumentsOfACommand(t *testing.T) {
	lines := []string{`vip: params Old1" becomes Zq7x"`, `vip: params gets claim="/opt/claim Zq7x"`}
	got := withoutArguments(lines, form.Answers{"claim": "/opt/claim Old1"}, form.Answers{"claim": "/opt/claim Zq7x"})
	want := `vip: params ******" becomes ******"; vip: params gets claim="/opt/claim ******"`
	if strings.Join(got, "; ") != want {
		t.Errorf("got %q", got)
	}
}
