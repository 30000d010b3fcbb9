package templatecmd

import (
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/cli/shell"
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
