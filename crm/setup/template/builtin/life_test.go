package builtin

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// These tests follow a site through its life: its values change, and its machines fail, lag or are replaced. After
// each command that skips no machine, the story itself checks that a second run has nothing to do.

// kind is a command that names one site, and the values that set it up. All have the address 192.0.2.10.
type kind struct{ name, command, values string }

var (
	vipKind     = kind{"vip", "vip", "service=haproxy check=/health"}
	lvsKind     = kind{"lvs-pair", "lvs-pair", "servers=192.0.2.21,192.0.2.22"}
	serviceKind = kind{"service", "service name=pg", "units=postgresql from=a"}
	lampKind    = kind{"lamp-pair", "lamp-pair", "app=upstream archive=https://example.org/wp.zip host=example.org"}
	farmKind    = kind{"farm", "lamp-pair", "app=own webs=a,b"}
	allKinds    = []kind{vipKind, lvsKind, serviceKind, lampKind, farmKind}
	dataKinds   = []kind{serviceKind, lampKind, farmKind}
)

// on returns a line that applies some values on a node.
func (k kind) on(node, values string) string { return node + ": " + k.command + " --apply " + values }

// script is the line with all values, and some more.
func (k kind) script(more string) string { return k.on("a", "address=192.0.2.10 "+k.values+" "+more) }

// forEach runs a test with a new site of each kind.
func forEach(t *testing.T, kinds []kind, test func(*story, kind)) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			test(newStory(t, k.script("")), k)
		})
	}
}

func (s *story) lacks(what, text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) {
			s.t.Errorf("%s has %q:\n%s", what, part, text)
		}
	}
}

// stored returns what the cluster remembers of the site that a command has meant last.
func (s *story) stored() catalog.Stored {
	site, _ := catalog.SiteOf(s.last.key)
	return catalog.StoredSites(s.draft.Configuration())[site]
}

func (s *story) stores(name, want string) {
	s.t.Helper()
	if got := s.stored().Values[name]; got != want {
		s.t.Errorf("the cluster has %s=%s, want %q", name, got, want)
	}
}

const nothingToDo = "jobs: []\n"

// dataSteps are the words of all steps that may replace data.
var dataSteps = []string{"- format", "to the storage", "- create the database", "first: download"}

func TestScriptRunsAgain(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		before := s.shown()
		s.has("the same line", s.succeeds(k.script("")), nothingToDo)
		if s.shown() != before {
			s.t.Error(differences(before, s.shown()))
		}
		changed := s.succeeds(k.script("notify=ops@example.org"))
		s.has("the line with one change", changed, "notify=ops@example.org (was none)", "jobs: [match a, match b]")
		s.lacks("the line with one change", changed, dataSteps...)
		s.has("the configuration", s.shown(), "ops@example.org")
		s.has("the first line, which leaves that value out", s.succeeds(k.script("")), nothingToDo)
		s.succeeds(k.on("b", "notify=none"))
		if s.shown() != before {
			s.t.Errorf("the change is not undone:\n%s", differences(before, s.shown()))
		}
	})
}

func TestAddressAndTiebreakerChange(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		s.succeeds("b sees 192.0.2.66", "b misses 192.0.2.67")
		s.has("a used address", s.plays(k.on("a", "address=192.0.2.66")), "exit status", "already using")
		s.has("a silent tie-breaker", s.plays(k.on("a", "tiebreaker=192.0.2.67")), "exit status", "no response")
		s.stores("address", "192.0.2.10")

		s.lacks("the plan", s.succeeds(k.on("b", "address=192.0.2.30 tiebreaker=192.0.2.2")), dataSteps...)
		s.has("the configuration", s.shown(), "ip=192.0.2.30", "two-node-tiebreaker=192.0.2.2")
		s.lacks("the configuration", s.shown(), "192.0.2.10")
		s.succeeds(k.on("a", "tiebreaker=none"))
		s.lacks("the configuration", s.shown(), "two-node-tiebreaker")
	})
}

func TestAfterCrashChanges(t *testing.T) {
	forEach(t, dataKinds, func(s *story, k kind) {
		s.has("fence without a device", s.plays(k.on("a", "after-crash=fence")), "needs a way to fence")
		for _, change := range []struct{ values, has, lacks, mirror string }{
			{"after-crash=takeover", "two-node-takeover=everything", "stonith-enabled=true", "resource-only"},
			{"takeover-deadline=1m", "takeover-deadline=60s", "takeover-deadline=30s", "resource-only"},
			{"bmc=10.9.0.1,10.9.0.2", "stonith-enabled=true fence-a", "=everything", "resource-and-stonith"},
			{"after-crash=wait", "stonith-enabled=false accept-unfenced-data", "fence-a =everything", "resource-only"},
			{"fencing=proxmox", "stonith-enabled=true", "accept-unfenced-data", "resource-and-stonith"},
		} {
			s.lacks(change.values, s.succeeds(k.on("b", change.values)), dataSteps...)
			s.has(change.values, s.shown(), strings.Fields(change.has)...)
			s.lacks(change.values, s.shown(), strings.Fields(change.lacks)...)
			for _, h := range s.machines {
				texts := h.texts[mirrorFile] + h.texts["/etc/drbd.d/systole-site.res"]
				s.has(change.values, texts, "fencing "+change.mirror+";")
			}
		}
		s.has("wait beside a device", s.plays(k.on("a", "after-crash=wait")), "the cluster has fence devices")
	})
}

func TestFencingChangesWithoutData(t *testing.T) {
	forEach(t, []kind{vipKind, lvsKind}, func(s *story, k kind) {
		s.succeeds(k.on("b", "bmc=10.9.0.1,10.9.0.2"))
		s.has("the configuration", s.shown(), "stonith-enabled=true", "primitive fence-a")
		s.succeeds(k.on("b", "fencing=none"))
		s.has("the configuration", s.shown(), "stonith-enabled=false", "two-node-takeover=addresses")
		s.lacks("the configuration", s.shown(), "fence-a")
	})
}

func TestFixedValueIsRefusedOnlyIfItDiffers(t *testing.T) {
	for k, values := range map[kind][2]string{
		vipKind:     {"runs=both", "runs=once"},
		lvsKind:     {"forward=dr", "forward=tun"},
		serviceKind: {"storage=/dev/disk/by-id/a,/dev/disk/by-id/b", "storage=nas:/pg"},
		lampKind:    {"nodes=a,b", "nodes=b,a"},
	} {
		s := newStory(t, k.script(""))
		s.has(values[0], s.succeeds(k.on("a", values[0])), nothingToDo)
		s.has(values[1], s.plays(k.on("a", values[1])), "cannot change while")
	}
}

func TestRollbackAndThenAThirdValue(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		s.succeeds("configure primitive own ocf:systole:Dummy")
		first := s.draft.Configuration()
		for _, then := range []struct{ values, address string }{{"address=192.0.2.40", "192.0.2.40"}, {"", "192.0.2.10"}} {
			s.succeeds(k.on("a", "address=192.0.2.30 notify=ops@example.org"))
			s.draft.Replace(first)
			s.lacks("the plan", s.succeeds(k.on("b", then.values)), `skipped: ["`)
			s.has("the configuration", s.shown(), "ip="+then.address, "primitive own")
			s.lacks("the configuration", s.shown(), "192.0.2.30", "ops@example.org")
			for _, h := range s.machines {
				s.lacks("the files of "+h.Node, fmt.Sprint(h.texts), "192.0.2.30")
			}
		}
	})
}

func TestNextRunCompletesASkippedMachine(t *testing.T) {
	for goes, comes := range map[string]string{"b fails": "b returns", "b lags": "b upgrades"} {
		forEach(t, allKinds, func(s *story, k kind) {
			s.has(goes, s.succeeds(goes, k.on("a", "address=192.0.2.30")), "jobs: [match a]", "skipped: b")
			s.stores("address", "192.0.2.30")
			s.has(comes, s.succeeds(comes, k.on("a", "")), "jobs: [match b]")
			s.has("the record of b", s.machine("b").Sites[s.last.key].Text, "address=192.0.2.30")
		})
	}
}

func TestKilledUpdateIsResumed(t *testing.T) {
	const mount = "pg-dir-var-lib-postgresql ocf:systole:Filesystem"
	for meta, want := range map[string]string{
		"target-role=Stopped":                      nothingToDo, // the owner's stop
		"target-role=Started template-paused=true": nothingToDo,
		"target-role=Stopped template-paused=true": "let pg start again",
	} {
		s := newStory(t, serviceKind.script(""))
		s.plays(fmt.Sprintf(`edit "%s" "%[1]s meta %s"`, mount, meta))
		s.has(meta, s.succeeds(serviceKind.on("b", "")), want)
	}
}

func TestTokenInAClaimCommandIsPointedOut(t *testing.T) {
	s := newStory(t, vipKind.script(""))
	s.plays("a has /usr/local/sbin/claim-ip", "b has /usr/local/sbin/claim-ip")
	s.lacks("the plan", s.succeeds(vipKind.on("a", `claim="/usr/local/sbin/claim-ip 4711"`)), "claim_secret")
	s.has("the plan", s.succeeds(vipKind.on("a", `claim="/usr/local/sbin/claim-ip --token 4711"`)), "vip claim_secret -C")
}

func TestMachineThatMissedAChangeBecomesActive(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		s.succeeds("b fails", k.on("a", "address=192.0.2.30"), "b returns", "b takes over")
		s.lacks("the plan", s.succeeds(k.on("b", "address=192.0.2.40")), `skipped: ["`)
		s.has("the configuration", s.shown(), "ip=192.0.2.40")
	})
}

func TestValuesChangeOnlyWhereTheSiteRuns(t *testing.T) {
	forEach(t, dataKinds, func(s *story, k kind) {
		s.has("the plan", s.plays("a fails", k.on("b", "notify=ops@example.org")), "exit status", "only on the active")
		s.stores("notify", "none")
	})
}

// A machine that does not answer may have the newest record.
func TestValuesAreTakenInOnceAllMachinesAnswer(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		site, _ := catalog.SiteOf(s.last.key)
		s.draft.Replace(site.Forget(s.draft.Configuration()))
		s.succeeds("b fails", k.on("a", ""))
		s.stores("address", "")
		s.has("the plan", s.succeeds("b returns", k.on("b", "")), nothingToDo)
		s.stores("address", "192.0.2.10")
	})
}

func TestNewSiteWaitsForAMachineThatLags(t *testing.T) {
	for _, k := range []kind{vipKind, lampKind} {
		s := newStory(t, "b lags")
		s.has(k.name, s.succeeds(k.script("")), "jobs: [match a]", "skipped: b")
		s.has(k.name, s.succeeds("b upgrades", k.on("b", "")), "jobs: [match b, load b]")
	}
}

func TestInterruptedSetupIsFinished(t *testing.T) {
	for _, k := range dataKinds {
		for jobs := range 3 {
			s := newStory(t)
			output := s.plays(k.script(fmt.Sprint("--jobs=", jobs))) + s.succeeds(k.on("b", ""))
			s.makesDataOnce(output, 2)
		}
	}
}

// makesDataOnce checks that the commands with some output have formatted so many disks, and filled one.
func (s *story) makesDataOnce(output string, disks int) {
	s.t.Helper()
	fills := strings.Count(output, "and copy the last changes\n") + strings.Count(output, "create the database")
	if formats := strings.Count(output, "- format the blank disk"); formats != disks || fills != 1 {
		s.t.Errorf("%d disks are formatted, and the data is made %d times:\n%s", formats, fills, output)
	}
}

func TestMachineIsReplacedByAnother(t *testing.T) {
	for lost, survivor := range map[string]string{"a": "b", "b": "a"} {
		forEach(t, allKinds, func(s *story, k kind) {
			output := s.succeeds(survivor+" takes over", lost+" is replaced by c", k.on("c", ""))
			s.has("the plan", output, "jobs: [match "+survivor+", match c]")
			s.lacks("the plan", output, "to the storage", "create the database")
			s.stores("nodes", strings.Replace("a,b", lost, "c", 1))
			s.lacks("the configuration", s.shown(), "eq "+lost+" ", "node="+lost)
			if s.last.storage == nil {
				return
			}
			s.has("the plan", output, "format the blank disk /dev/disk/by-id/c as the second half", "drbdadm adjust")
			for _, h := range s.machines {
				mirror := h.texts[mirrorFile] + h.texts["/etc/drbd.d/systole-site.res"]
				s.has("the mirror on "+h.Node, mirror, "c.example.org", "192.0.2.13", "/dev/disk/by-id/c")
				s.lacks("the mirror on "+h.Node, mirror, lost+".example.org")
			}
		})
	}
}

// The update of the survivor introduces the attribute, which must not admit a machine without data.
func TestReplacementOfTheFirstReleaseIsAdmittedLast(t *testing.T) {
	const disks = "storage=/dev/disk/by-id/a,/dev/disk/by-id/b mirror=192.0.2.11,192.0.2.12"
	s := newStory(t, "a released lamp-pair address=192.0.2.10 nodes=a,b interface=ens3 "+disks, "b is replaced")
	s.plays("b: lamp-pair --apply --jobs=1")
	if c := s.snapshot("a", inspect.Questions{}); c.HasAttribute("b", lampPair) || !c.HasAttribute("a", lampPair) {
		t.Errorf("after the update of a, the attributes are %v", c.Attributes)
	}
	s.has("the plan", s.succeeds("b: lamp-pair --apply"), "copy from a", "let the cluster use b")
}

func TestRemoveAndApplyAgain(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		if k == lampKind { // its fence devices stay
			s.succeeds(k.on("a", "bmc=10.9.0.1,10.9.0.2"))
		}
		remove := "b: " + k.command + " --remove"
		removed := s.succeeds(remove)
		s.has("the plan", removed, "jobs: [remove b, remove a]")
		s.lacks("the configuration", s.shown(), "ocf:", "order ", "=prepared", "=origin", "systole-template")
		s.has("a second run", s.succeeds(remove), "nothing to remove")
		if k == serviceKind { // its data is back on the machine, and the old disks are not erased
			s.has("the old disks", s.plays(k.script("storage=/dev/vdb")), "exit status", "is in use")
			s.succeeds(k.on("b", "address=192.0.2.10 units=postgresql from=b storage=nas:/pg"))
			return
		}
		again := k.script("")
		if _, printed, found := strings.Cut(removed, "crm template lamp-pair"); found {
			again, _, _ = strings.Cut("a: lamp-pair"+printed, "\n")
		}
		s.lacks("the next setup", s.succeeds(again), dataSteps...)
		s.has("the configuration", s.shown(), "ip=192.0.2.10")
	})
}

func TestNextRemovalCleansASkippedMachine(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		remove := "a: " + k.command + " --remove"
		s.has("the first plan", s.succeeds("b fails", remove), "jobs: [remove a]", "skipped: b")
		second := s.succeeds("b returns", remove)
		s.has("the second plan", second, "jobs: [remove b]")
		s.lacks("the second plan", second, "enable and start postgresql")
		s.has("the third plan", s.succeeds(remove), "nothing to remove")
	})
}

func TestRemovalKeepsWhatOthersNeed(t *testing.T) {
	s := newStory(t, "a: vip --apply name=one address=192.0.2.10 service=haproxy",
		"a: vip --apply name=two address=192.0.2.20 service=haproxy", lampKind.on("a", "address=192.0.2.30"),
		"configure primitive job systemd:job", `edit "group site data" "group site data job"`)
	s.has("a shared unit", s.plays("a: vip --remove name=one"), "exit status", "vip-two uses one-services too")
	s.has("an owner's member", s.plays("a: lamp-pair --remove"), "exit status", "has not made (job)")
	s.succeeds("a: vip --remove name=two")
	s.has("the configuration", s.shown(), "primitive one-service", "systole-template-vip-one", "primitive db")
}

func TestNamedDirectors(t *testing.T) {
	s := newStory(t, "a: lvs-pair --apply name=web address=192.0.2.10 servers=192.0.2.21",
		"a: lvs-pair --apply name=mail address=192.0.2.20 servers=192.0.2.22 port=25",
		"b: lvs-pair --apply name=mail servers=192.0.2.22,192.0.2.23")
	s.has("the configuration", s.shown(), "primitive web-vip", "primitive mail-vip", "real 192.0.2.23:25")
	s.lacks("the configuration", s.shown(), "real 192.0.2.23:80")
	s.succeeds("a: lvs-pair --remove name=mail")
	s.lacks("the configuration", s.shown(), " mail-", "lvs-pair-mail")
	s.has("the other site", s.succeeds("a: lvs-pair --apply name=web"), nothingToDo)
}

func TestDirectorsPromiseNoReloadIfTheAddressRestarts(t *testing.T) {
	const saved = " nodes=a,b interface=ens3 port=80 forward=dr check=/ scheduler=wlc fencing=none tiebreaker=none"
	for network, reloads := range map[string]bool{"192.0.2.": true, "2001:db8::": false} {
		server := network + "21"
		s := newStory(t, "a released lvs-pair address="+network+"10 servers="+server+saved)
		c := s.snapshot("a", find("lvs-pair").Questions(Cluster{}))
		u, err := updateOf(find("lvs-pair"), &c, map[string]string{"servers": server + "," + network + "22"})
		if err != nil {
			t.Fatal(err)
		}
		if effect := updatePlan(t, u, &c).Effect; strings.Contains(effect, "keep forwarding") != reloads {
			t.Errorf("%s: the plan says %q", network, effect)
		}
	}
}

func TestPairCannotShareADisk(t *testing.T) {
	s := newStory(t)
	s.has("the answer", s.plays(lampKind.script("storage=shared:/dev/vdb")), "exit status", "cannot use a shared disk")
}

func TestMayHavePassword(t *testing.T) {
	for assignment, want := range map[string]bool{
		"address=192.0.2.10": false, "check=/health": false, "check=script:/opt/ok": false, "claim=/opt/claim": false,
		"title=Our site": false, "check=/up?token=Zq7x": true, "check=mysql user=ha password=Zq7x": true,
		"check=script:/opt/ok arg=Zq7x": true, "claim=/opt/claim Zq7x": true,
	} {
		if name, value, _ := strings.Cut(assignment, "="); template.MayHavePassword(name, value) != want {
			t.Errorf("%s: want %v", assignment, want)
		}
	}
}

func TestMissingSecretMustBeGivenAgain(t *testing.T) {
	s := newStory(t, vipKind.script(""))
	stored := s.stored()
	stored.Values["check"] = "lrm://check-abcd"
	s.draft.Replace(catalog.Site{Template: catalog.VIPTemplate}.Store(s.draft.Configuration(), stored))
	s.has("the answer", s.plays(vipKind.on("a", "")), "check is missing")
	s.succeeds(vipKind.on("a", "check=/health"))
	s.stores("check", "/health")
}
