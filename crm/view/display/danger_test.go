package display

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

func TestDangerNamesServices(t *testing.T) {
	text := "property stonith-enabled=false\n"
	for i := range 16 {
		text += fmt.Sprintf("primitive fs%d ocf:systole:Filesystem\nprimitive db%[1]d systemd:mariadb\n", i)
		text += fmt.Sprintf("group s%d fs%[1]d db%[1]d\n", i)
	}
	d := clitext.NewDraft(cib.Empty().Configuration())
	if err := d.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	const want = "the data of s0, s1, s2, s3, s4, s5, s6, s7, s8, s9 and 6 more"
	if got := Danger(d.Configuration(), time.Now()); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
