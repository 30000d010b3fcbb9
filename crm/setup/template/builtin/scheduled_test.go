package builtin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"systole/crm/readiness/jobs"
)

var (
	dumpJob = jobs.Job{
		Name: "/etc/cron.d/dump", Source: "/etc/cron.d/dump", Uses: []string{"pg_dump"}, Needs: []string{"/opt/dump"},
	}
	dumpTimer = jobs.Job{Name: "dump.timer", Source: "/etc/systemd/system/dump.timer", Uses: dumpJob.Uses, Enabled: true}
)

func TestSetupIsRefusedUntilJobsAreSettled(t *testing.T) {
	oneFileSystem := dumpJob
	oneFileSystem.Obstacle = "add it to its sources"
	one := []jobs.Job{dumpJob}
	for _, story := range []struct {
		onA, onB      []jobs.Job
		more, refusal string
	}{
		{one, nil, "", "specify jobs=all"},
		{one, one, " jobs=all", ""},
		{one, one, " except=/etc/cron.d/dump", ""},
		{nil, one, " jobs=all", "a does not have it"},
		{nil, one, " jobs=/etc/cron.d/dump", "a does not have it"},
		{[]jobs.Job{oneFileSystem}, nil, " jobs=all", oneFileSystem.Obstacle},
		{[]jobs.Job{{Name: "/etc/crontab", Source: "/etc/crontab"}}, nil, "", ""},
	} {
		c := postgresPair()
		c.Machines[0].Jobs.Found, c.Machines[1].Jobs.Found = story.onA, story.onB
		_, _, err := planned(c, pg+story.more)
		if (err == nil) != (story.refusal == "") || !strings.Contains(fmt.Sprint(err), story.refusal) {
			t.Errorf("%+v: got %v", story, err)
		}
	}
	c := postgresPair()
	c.Machines[0].Jobs.Error = "search"
	if _, _, err := planned(c, pg); err == nil {
		t.Error("a search without a result has passed")
	}
}

func TestAllJobsFollow(t *testing.T) {
	c := postgresPair()
	for i := range c.Machines {
		c.Machines[i].Jobs.Found = []jobs.Job{dumpJob, dumpTimer}
	}
	site, plan, err := planned(c, pg+" jobs=all")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`follow="/etc/cron.d/dump accounts dump.timer"`, `same-files="/opt/dump"`, "pg-vip pg-jobs"} {
		if !strings.Contains(site.Configuration, want) {
			t.Errorf("%s is missing in\n%s", want, site.Configuration)
		}
	}
	onA, onB := stepTexts(plan.Steps["a"], plan.Handover.After), stepTexts(plan.Steps["b"])
	const withdrawal, disabling = "set aside /etc/cron.d/dump", "leave dump.timer"
	if strings.Contains(onA, withdrawal) || !strings.Contains(onA, disabling) ||
		!strings.Contains(onB, withdrawal) || !strings.Contains(onB, disabling) {
		t.Errorf("on a:\n%son b:\n%s", onA, onB)
	}
}

func TestNewJobsNeitherStopNorBlockAService(t *testing.T) {
	for name, value := range map[string]string{"jobs": "all", "units": "postgresql,dump.timer", "port": "5433"} {
		c := loadedPair(t)
		c.Machines[0].Jobs.Found = []jobs.Job{dumpTimer}
		u, err := updateOf(namedService(t, c), c, map[string]string{name: value})
		if err != nil {
			t.Fatal(err)
		}
		plan, err := u.Plan(*c)
		isWarned := slices.ContainsFunc(plan.Warnings, func(w string) bool { return strings.Contains(w, "dump.timer") })
		stops := strings.Contains(stepTexts(plan.Before), "stop")
		if err != nil || stops || isWarned != (name == "port") {
			t.Errorf("%s=%s: %v; warnings %q; steps:\n%s", name, value, err, plan.Warnings, stepTexts(plan.Before))
		}
	}
}
