package events

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"

	"systole/crm/api/problem"
)

func TestAnnouncementIsReadableByRelease100(t *testing.T) {
	text, err := json.Marshal(Announcement(problem.Problem{Fix: problem.Fix{Action: problem.Cleanup, Target: "www"}, ActOn: "a", Services: []string{"www"}}, time.Time{}))
	if err != nil || regexp.MustCompile(`"(fix|act_on|services)"`).Match(text) {
		t.Errorf("%s, %v", text, err)
	}
}
