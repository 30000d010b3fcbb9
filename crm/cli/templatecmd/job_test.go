package templatecmd

import (
	"testing"

	"systole/crm/api/exit"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

func TestJobReplacesOnlyDataThatThePlanHasNamed(t *testing.T) {
	actions := []datastep.Action{
		datastep.Format{}, datastep.JoinMirror{}, datastep.CreateSite{}, datastep.Fill{}, datastep.CopyIn{},
	}
	for _, action := range actions {
		named := []template.Step{{What: "write to /dev/sdb", Action: action}}
		other := []template.Step{{What: "write to /dev/sdc", Action: action}}
		harmless := []template.Step{{What: "enable the timers"}}
		o := order{Consents: template.Job{Steps: named}.Consents()}
		if err := o.checkConsent(harmless, named); err != nil {
			t.Errorf("%T is refused although the plan has named it: %v", action, err)
		}
		if err := o.checkConsent(named, other); exit.Of(err) != exit.Old {
			t.Errorf("%T on a disk that the plan has not named: %v", action, err)
		}
	}
}
