package tools

import (
	"strings"
	"testing"

	"systole/crm/cli/tools/crmmon"
)

// Node names are host names, so their case does not matter.
func TestNodeNameInAnotherCase(t *testing.T) {
	s := newStory(t)
	s.play(CrmStandby, step{"-N B -v on", 0, ""}, step{"-N B -G -q", 0, "on\n"}, step{"-N b -v on -l reboot", 0, ""},
		step{"-N B -v off", 0, "Deleted status attribute: id=status-2-standby name=standby\n"})
	s.play(CrmAttribute, step{"-N A -n site -v y", 0, ""}, step{"-N a -n site -q", 0, "y\n"}, step{"-N A -l reboot -n master-web -q", 0, "7\n"})
	s.play(CrmFailcount, step{"-r web -N A -q", 0, "3\n"})
	if code, _, errs := s.call(CrmResource, "-r web -B -N B"); code != 0 || !strings.Contains(s.cib(), `"cli-ban-web-on-b"`) {
		t.Errorf("ban from B: status %d, %s", code, errs)
	}
	if _, out, _ := s.call(crmmon.Run, "-1 --node A --exclude=all --include=nodes"); !strings.Contains(out, "[ a ]") {
		t.Errorf("crm_mon --node A printed %q", out)
	}
}

func TestNodeNamesThatDifferOnlyInCase(t *testing.T) {
	s := newStory(t)
	s.write(strings.NewReplacer(`uname="a"`, `uname="web"`, `uname="b"`, `uname="WEB"`).Replace(twoNodes))
	s.play(CrmStandby, step{"-N WEB -v on", 0, ""}, step{"-N web -G -q", 0, "off\n"}, step{"-N Web -v on", 105, "there is no node Web"})
}
