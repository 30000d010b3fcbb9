package builtin

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/setup/template/datastep"
)

// These tests hand a site's data back, and then bring in a configuration of the past, as cibadmin or a restore can.

const (
	oneDir     = "dirs=" + pgData
	twoDirs    = oneDir + ",/srv/share"
	sharedDisk = " storage=shared:/dev/vdb"
	removePg   = ": service name=pg --remove"
	setsAside  = "write-protected mount point"
)

// rollBack replaces the configuration, except for its nodes.
func (s *story) rollBack(old *cib.Element) {
	at := old.IndexFunc(func(e *cib.Element) bool { return e.Name() == "nodes" })
	s.draft = clitext.NewDraft(old.ReplaceChild(at, s.draft.Configuration().Child("nodes")))
}

func (s *story) isRefused(line string, parts ...string) {
	s.t.Helper()
	output := s.plays(line)
	s.has(line, output, append(parts, "exit status")...)
	s.lacks(line, output, "  - ", "wipefs")
}

func TestDroppedDirectoryIsNotMountedAgain(t *testing.T) {
	s := newStory(t, serviceKind.script(twoDirs))
	old := s.draft.Configuration()
	s.has("the drop", s.succeeds(serviceKind.on("a", oneDir)), "rename /srv/share on the storage")
	s.rollBack(old)
	s.isRefused(serviceKind.on("a", ""), "the storage of pg does not have /srv/share")
	s.isRefused("a"+removePg, "the storage of pg does not have /srv/share")
	s.lacks("the way out", s.succeeds(serviceKind.on("a", oneDir)), "copy /srv/share", "/srv/share as DIRECTORY")

	s.rollBack(old)
	s.machine("a").remove(s.last.mounted)
	s.lacks("with the service stopped", s.plays(serviceKind.on("a", "")), setsAside)
}

func TestUnmountedDirectoryIsCopiedBack(t *testing.T) {
	s := newStory(t, serviceKind.script(oneDir))
	old := s.draft.Configuration()
	s.succeeds(serviceKind.on("a", twoDirs), "b takes over")
	s.rollBack(old)
	s.has("the plan", s.succeeds(serviceKind.on("a", "")), "copy /srv/share back to b", "rename /srv/share")
}

func TestLocalFilesInUseAreNotReplaced(t *testing.T) {
	s := newStory(t, serviceKind.script(twoDirs))
	s.deleteResources(place{}, []string{"pg-dir-srv-share"})
	s.setAside(s.machine("a"), s.last, datastep.SetAside{Dirs: []string{pgData}})
	s.lacks("the plan", s.succeeds(serviceKind.on("a", oneDir)), "copy /srv/share", "rename /srv/share")
}

func TestNewSetupAfterARemoval(t *testing.T) {
	for _, source := range []string{"a", "b"} {
		s := newStory(t, serviceKind.script(oneDir), "b"+removePg)
		output := s.succeeds(serviceKind.on("a", "address=192.0.2.10 units=postgresql storage=nas:/pg from="+source))
		s.has("the plan", output, "keeps the data of "+source)
	}
}

func TestKilledDropIsFinishedWithoutASecondCopy(t *testing.T) {
	s := newStory(t, serviceKind.script(twoDirs))
	s.killsAt = "let pg start again" // directly after the commit
	s.has("the first run", s.plays(serviceKind.on("a", oneDir)), "copy /srv/share back to a", "interrupted")
	second := s.succeeds(serviceKind.on("a", ""))
	s.has("the second run", second, "rename /srv/share")
	s.lacks("the second run", second, "copy /srv/share")
}

// The service goes on after the commit, so the copy that the killed command has left in place is outdated.
func TestKilledUpdateIsReversed(t *testing.T) {
	killed := func(from, to string) *story {
		s := newStory(t, serviceKind.script(from))
		s.killsAt = "let pg start again"
		s.has("the first run", s.plays(serviceKind.on("a", to)), "interrupted")
		return s
	}
	s := killed(twoDirs, oneDir)
	s.has("after a drop", s.succeeds(serviceKind.on("a", twoDirs)), "copy /srv/share of a")
	s = killed(oneDir, twoDirs)
	s.has("after an addition", s.succeeds(serviceKind.on("a", oneDir)), "copy /srv/share back to a")

	s = killed(twoDirs, oneDir)
	s.succeeds("b takes over")
	s.isRefused(serviceKind.on("b", twoDirs), "/srv/share on b is an empty mount point")
	s.lacks("the drop, on the other machine", s.succeeds(serviceKind.on("b", "")), "copy /srv/share")
	s.isRefused(serviceKind.on("b", twoDirs), "/srv/share was handed back to another machine")
}

func TestDirectoryComesBackFromTheMachineThatGotIt(t *testing.T) {
	for name, then := range map[string]func(*story){
		"the peer answers":   func(*story) {},
		"the peer is silent": func(s *story) { s.succeeds("a fails") },
		"it was not renamed": func(s *story) { s.asRelease150("/srv/share") },
	} {
		s := newStory(t, serviceKind.script(twoDirs), serviceKind.on("a", oneDir), "b takes over")
		then(s)
		s.isRefused(serviceKind.on("b", twoDirs), "/srv/share was handed back to another machine")
		s.has(name, s.succeeds(serviceKind.on("b", twoDirs+" from=b")), "copy /srv/share of b")
	}
	s := newStory(t, serviceKind.script(twoDirs), serviceKind.on("a", oneDir))
	s.has("on the same machine", s.succeeds(serviceKind.on("b", twoDirs)), "copy /srv/share of a")
}

// asRelease150 leaves a directory that was handed back under its old name.
func (s *story) asRelease150(dir string) {
	s.unstore(func(path string) bool { return strings.Contains(path, "/returned-to-") })
	s.keepOnStorage(s.last, dir)
}

func TestEmptyMountPointNeverReplacesTheData(t *testing.T) {
	s := newStory(t, serviceKind.script(twoDirs))
	s.deleteResources(place{}, []string{"pg-dir-srv-share"})
	s.lacks("the plan", s.succeeds(serviceKind.on("a", "units=postgresql,dovecot")), "copy /srv/share")

	s = newStory(t, serviceKind.script(twoDirs), "b fails", serviceKind.on("a", oneDir), "b returns", "b takes over")
	s.isRefused(serviceKind.on("b", twoDirs+" from=b"), "/srv/share on b is an empty mount point")
}

func TestRemovedServiceDoesNotGoBackToItsStorage(t *testing.T) {
	for _, storage := range []string{"", sharedDisk, " storage=nas:/pg"} {
		for _, removal := range []string{"a" + removePg, "b" + removePg, "b" + removePg + " --keep-storage"} {
			s := newStory(t, serviceKind.script(oneDir+storage))
			old := s.draft.Configuration()
			s.lacks(removal, s.succeeds(removal), "wipefs")
			keeper := removal[:1]
			for _, restore := range []func(){func() { s.rollBack(old) }, func() { s.draft = clitext.NewDraft(old) }} {
				restore()
				s.isRefused(serviceKind.on("a", "from="+keeper), keeper+" has taken pg out of the cluster")
			}
			s.deleteAttribute("a", "service-pg")
			s.deleteAttribute("b", "service-pg")
			s.lacks("the way out", s.succeeds(keeper+removePg), "copy", "stop and disable")
		}
	}
}

func TestRebuildChecksTheStorageBeforeItStopsAnything(t *testing.T) {
	s := newStory(t, serviceKind.script(oneDir+sharedDisk))
	volumes := s.machine("a").Volumes
	s.succeeds("restore x y")
	for _, h := range s.machines {
		h.Volumes, h.Disks[1].Use = volumes, "has data (ext4)"
	}
	beforeStop, _, _ := strings.Cut(s.succeeds(serviceKind.on("x", "")), "stop and disable")
	s.has("the plan", beforeStop, "check that the storage has "+pgData)
}

func TestKilledRemoval(t *testing.T) {
	for step, isHandedBack := range map[string]bool{
		"stop pg": false, "copy " + pgData: false, "take pg and": false, "rename the data": true,
		"stop and delete the storage's": true, "make the mount points": true, "enable and start": true,
		"remove the template's files": true,
	} {
		kill := func() *story {
			s := newStory(t, serviceKind.script(oneDir))
			s.killsAt = step
			s.has(step, s.plays("b"+removePg), "interrupted")
			return s
		}
		s := kill()
		if len(s.stored().Values) > 0 == isHandedBack { // by them, the shell refuses a rollback
			t.Errorf("%s: the stored values are %v", step, s.stored().Values)
		}
		again := s.succeeds("b" + removePg)
		s.has(step, again, "pg runs on b alone", "pg no longer runs on a")
		if strings.Contains(again, "copy "+pgData) == isHandedBack || len(s.onStorage(pgData)) > 0 {
			t.Errorf("%s: the storage has %v after:\n%s", step, s.onStorage(pgData), again)
		}
		if isHandedBack {
			kill().isRefused(serviceKind.on("a", ""), "--remove")
			s.lacks(step, kill().plays("a"+removePg), "pg runs on a alone")
		}
	}
}

// The mark says "returned" from just before the commit. The second removal would leave two machines with that mark.
func TestRemovalIsFinishedWhereItBegan(t *testing.T) {
	s := newStory(t, serviceKind.script(oneDir))
	s.mark(s.machine("a"), s.last, string(datastep.Returned))
	s.isRefused("b"+removePg, "a has begun to take pg back")
	s.succeeds(serviceKind.on("b", ""), "b"+removePg)
}

func TestSiteComesBackAfterAReplacement(t *testing.T) {
	for name, lines := range map[string][]string{
		"a before":           {"b takes over", "a is replaced", lampKind.on("a", ""), "REMOVE"},
		"b before":           {"b is replaced", lampKind.on("a", ""), "REMOVE"},
		"a after":            {"REMOVE", "a is replaced"},
		"b after":            {"REMOVE", "b is replaced"},
		"a before and after": {"b takes over", "a is replaced", lampKind.on("a", ""), "REMOVE", "a is replaced"},
		"a before, b after":  {"b takes over", "a is replaced", lampKind.on("a", ""), "REMOVE", "b is replaced"},
	} {
		for _, values := range []string{"", "storage=nas:/site", "webs=a,b"} {
			s, back := newStory(t, lampKind.script(values)), ""
			for _, line := range lines {
				if line != "REMOVE" {
					s.succeeds(line)
					continue
				}
				_, printed, _ := strings.Cut(s.succeeds("b: lamp-pair --remove"), "crm template lamp-pair")
				back, _, _ = strings.Cut("a: lamp-pair"+printed, "\n")
			}
			output := s.plays(back)
			s.lacks(name+" "+values, output, "exit status", "wipefs", "create the database")
		}
	}
}

func TestDeletedServiceKeepsTheSurvivorsDisk(t *testing.T) {
	s := newStory(t, serviceKind.script(oneDir))
	s.deleteResources(s.last, strings.Fields("pg pg-data pg-dir-var-lib-postgresql pg-unit-postgresql-15-main pg-vip "+
		"pg-disks pg-disk"))
	s.isRefused(serviceKind.on("a", twoDirs), "its storage has "+pgData)
	s.succeeds("a is replaced")
	s.isRefused(serviceKind.on("a", ""), "from=b")
	s.isRefused(serviceKind.on("a", "from=b"), "if the storage has the newer data, stop them")
	s.machine("a").switchUnits("stop postgresql postgresql@15-main")
	s.has("the plan", s.succeeds(serviceKind.on("a", "from=b")), "Nothing is copied")
}
