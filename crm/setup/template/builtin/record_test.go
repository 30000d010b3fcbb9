package builtin

import (
	"strings"
	"testing"
)

// These tests are about what a site remembers. An earlier release with other texts is imitated by changing the record,
// the files and the configuration alike.

const (
	applyService  = "service --apply name=pg units=postgresql address=192.0.2.21"
	serviceRecord = "/etc/systole/templates/rendered/service-pg"
	mirrorFile    = "/etc/drbd.d/systole-pg.res"
	lampRecord    = "/etc/systole/templates/rendered/lamp-pair"
	loggingRule   = "other_vhosts_access.log"
)

func newStory(t *testing.T, lines ...string) *story {
	s := &story{world: newWorld(t), out: newTranscript()}
	s.succeeds(lines...)
	return s
}

// plays returns what some lines print.
func (s *story) plays(lines ...string) string {
	s.out.Reset()
	for _, line := range lines {
		s.play(line)
	}
	return s.out.String()
}

func (s *story) succeeds(lines ...string) string {
	s.t.Helper()
	output := s.plays(lines...)
	if strings.Contains(output, "exit status") || strings.Contains(output, unfinished) {
		s.t.Fatal(output)
	}
	return output
}

func (s *story) has(what, text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			s.t.Errorf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

func (s *story) fileHas(node, path string, parts ...string) {
	s.t.Helper()
	s.has(path+" on "+node, s.machine(node).texts[path], parts...)
}

func (s *story) isUpToDate(command string) {
	s.t.Helper()
	for _, node := range []string{"a", "b"} {
		if output := s.succeeds(node + ": " + command); !strings.HasSuffix(output, "jobs: []\n") {
			s.t.Errorf("%s is not up to date:\n%s", node, output)
		}
	}
}

// earlierService has other values from the shared texts than today's, and an edit of its owner in each.
func earlierService(t *testing.T) *story {
	s := newStory(t, "a: "+applyService)
	for _, node := range []string{"a", "b"} {
		s.succeeds(node+" edits "+serviceRecord+" 8M 4M", node+" edits "+mirrorFile+" 8M 4M",
			node+" edits "+serviceRecord+" threshold=3 threshold=5", node+` edits `+mirrorFile+` "target 1M" "target 2M"`)
	}
	s.succeeds("edit threshold=3 threshold=5", "edit stickiness=100 stickiness=7")
	return s
}

func TestChangedTextReachesASiteAndKeepsItsEdits(t *testing.T) {
	s := earlierService(t)
	s.has("the plan on the standby", s.succeeds("b: service --update"), "jobs: [match a, match b]")
	s.has("the configuration", s.shown(), "migration-threshold=3", "resource-stickiness=7")
	s.fileHas("a", mirrorFile, "c-min-rate 8M", "c-fill-target 2M")
	s.fileHas("b", mirrorFile, "c-min-rate 8M", "c-fill-target 2M")
	s.isUpToDate("service --update")
}

func TestReplacementGetsTheTextsOfItsUpdatedPeer(t *testing.T) {
	s := earlierService(t)
	s.succeeds("b is replaced", "b: service --apply name=pg storage=/dev/disk/by-id/a,/dev/vdb")
	s.has("the configuration", s.shown(), "migration-threshold=3")
	s.fileHas("b", mirrorFile, "c-min-rate 8M", "disk /dev/vdb;")
}

// A standby merges no configuration, so it must not remember one that the cluster has yet to get.
func TestStandbyRemembersTheConfigurationOfItsPeer(t *testing.T) {
	s := newStory(t, "a: "+usualLamp+" --apply")
	s.succeeds("a edits "+lampRecord+" threshold=3 threshold=5", "b edits "+lampRecord+" threshold=3 threshold=5",
		"edit threshold=3 threshold=5")
	s.succeeds("a lags")
	s.has("the standby's answer", s.succeeds("b: lamp-pair --update"), "jobs: []", "skipped: a", "skipped: b")
	s.succeeds("b takes over", "b: lamp-pair --update")
	s.has("the configuration", s.shown(), "migration-threshold=3")
}

func TestRecordCountsOnlyWithItsAnswers(t *testing.T) {
	for _, spoil := range []string{"edits " + lampRecord + " { }", "edits " + lampRecord + " title=WordPress title=Other"} {
		s := newStory(t, "a: "+usualLamp+" --apply")
		before := s.machine("a").texts[apacheFile]
		s.succeeds("a edits "+lampRecord+" 64M 32M", "a "+spoil, "a edits "+apacheFile+" 64M 32M", "a: lamp-pair --update")
		if got, want := s.machine("a").texts[apacheFile], strings.Replace(before, "64M", "32M", 1); got != want {
			t.Errorf("a %s: got\n%s", spoil, got)
		}
		s.isUpToDate("lamp-pair --update")
	}
}

func TestUnitsThatAnEarlierUpdateLeftBehind(t *testing.T) {
	const cron = "/etc/systemd/system/systole-site-cron.service"
	s := newStory(t, "a released lamp-pair storage=nas:/site edition=2")
	stale := s.machine("a").texts[cron]
	s.succeeds("a released lamp-pair storage=nas:/site edition=3")
	s.write(s.machine("a"), File{Path: cron, Text: stale})
	s.succeeds("a: lamp-pair --update")
	s.fileHas("a", cron, "ExecCondition=")
}
