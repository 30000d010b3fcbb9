package clitext

import (
	"strings"
	"testing"
)

// What a page or a record of a session shows is what was typed.
func TestPasted(t *testing.T) {
	const want = "primitive a Dummy\nproperty cib-bootstrap-options: \\\n\tstonith-enabled=false\n"
	for name, text := range map[string]string{
		"plain":              "primitive a Dummy\nproperty stonith-enabled=false\n",
		"record":             "crm(live)# configure\ncrm(live)configure# primitive a Dummy\ncrm(live/n1)configure#\ncrm(live)configure# property stonith-enabled=false\ncrm(live)configure# commit\n",
		"commands":           "crm configure primitive a Dummy\ncrm configure property stonith-enabled=false\n",
		"script for crm -f":  "configure\nprimitive a Dummy\nproperty stonith-enabled=false\ncommit\n",
		"word processor's –": "primitive a “Dummy”\nproperty stonith-enabled=false",
	} {
		d := NewDraft(nil)
		if err := d.Load(text, LoadReplace); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got, _ := d.Show(nil, nil, ShowOptions{}); got != want {
			t.Errorf("%s: got\n%s", name, got)
		}
	}
}

// Options of old clusters keep their meaning.
func TestFormerOptions(t *testing.T) {
	d := NewDraft(nil)
	if err := d.Load("property $id=o default-resource-stickiness=7 default_action_timeout=9s\nproperty is-managed-default=false no-quorum-policy=stop", LoadUpdate); err != nil {
		t.Fatal(err)
	}
	got, _ := d.Show(nil, nil, ShowOptions{})
	for _, want := range []string{"property cib-bootstrap-options: \\\n\tno-quorum-policy=stop\n", "resource-stickiness=7 \\\n\tis-managed=false\n", "op_defaults op-options: \\\n\ttimeout=9s\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "default-") || len(d.Notes) != 3 {
		t.Errorf("notes %q, and\n%s", d.Notes, got)
	}
}
