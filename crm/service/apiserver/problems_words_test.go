package apiserver

import (
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/redact"
	"systole/crm/service/acl"
)

func TestProblemHidesTheUnitOfAHiddenResource(t *testing.T) {
	root := cib.Empty().Root()
	d := clitext.NewDraft(root.Child("configuration"))
	err := d.Load(`primitive r1 systemd:nginx
primitive r2 systemd:payroll.service
primitive r3 ocf:systole:IPaddr2 params ip=192.0.2.9
group web r1 r2 r3
role most read cib deny ref:r2 deny ref:r3
acl_target alice most
property enable-acl=true`, clitext.LoadUpdate)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := cib.FromRoot(root.WithChildren(d.Configuration(), root.Child("status")))
	if err != nil {
		t.Fatal(err)
	}
	view, err := acl.Look(doc, acl.User{Name: "alice"}, time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	got := redactProblem(view, hiddenResources(view), problem.Problem{Cause: "web (192.0.2.9, nginx, payroll)"}).Cause
	if want := "web (" + redact.Blotted + ", nginx, " + redact.Blotted + ")"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
