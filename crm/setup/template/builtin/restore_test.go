package builtin

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// These tests bring a site back on new machines, which have nothing but the cluster's configuration.

const rebuilds = "creator: " // the plan of a site that is not loaded has it

func TestRestoreOnNewMachines(t *testing.T) {
	for _, nodes := range [][2]string{{"x", "y"}, {"a", "b"}} {
		forEach(t, allKinds, func(s *story, k kind) {
			s.succeeds("configure primitive own ocf:systole:Dummy", `edit ip=192.0.2.10 "ip=192.0.2.10 cidr_netmask=25"`)
			output := s.succeeds("restore "+nodes[0]+" "+nodes[1], k.on(nodes[0], ""))
			s.stores("nodes", nodes[0]+","+nodes[1])
			s.has("the configuration", s.shown(), "primitive own", "cidr_netmask=25")
			s.lacks("the plan", output, `skipped: ["`)
			s.lacks("the configuration", s.shown(), "192.0.2.11", "192.0.2.12", "rebuilding")
			if nodes[0] != "a" {
				s.lacks("the configuration", s.shown(), "eq a ", "eq b ", "node=a", "by-id/a")
			}
			if s.last.storage != nil {
				s.makesDataOnce(output, 2)
				s.has("the mirror", fmt.Sprint(s.machine(nodes[1]).texts), "192.0.2.13", "192.0.2.14")
			}
		})
	}
}

func TestInterruptedRestoreIsFinished(t *testing.T) {
	for jobs := range 2 {
		forEach(t, allKinds, func(s *story, k kind) {
			output := s.plays("restore x y", k.on("x", fmt.Sprint("--jobs=", jobs)))
			if s.last.storage == nil {
				s.succeeds(k.on("y", ""))
				return
			}
			site, _ := catalog.SiteOf(s.last.key)
			if c := s.snapshot("x", inspect.Questions{}); c.HasAttribute("x", site.Attribute()) {
				s.t.Errorf("after %d jobs, the site may start without its data:\n%s", jobs, output)
			}
			s.makesDataOnce(output+s.succeeds(k.on("y", "")), 2)
		})
	}
}

func TestRestoreKeepsASharedDisk(t *testing.T) {
	for _, nodes := range []string{"x y", "a b"} {
		s := newStory(t, serviceKind.script("storage=shared:/dev/vdb"))
		volumes := s.machine("a").Volumes
		s.succeeds("restore " + nodes)
		for _, h := range s.machines {
			h.Volumes, h.Disks[1].Use = volumes, "has data (ext4)"
		}
		output := s.succeeds(serviceKind.on(nodes[:1], ""))
		s.has(nodes, output, "Nothing is copied", "stop and disable postgresql")
		s.lacks(nodes, output, dataSteps...)
		s.has("the configuration", strings.ReplaceAll(s.shown(), "-", ""), "UUID="+volumes["/dev/vdb"].ID)
	}
}

func TestRestoreKeepsAnExport(t *testing.T) {
	for _, k := range []kind{serviceKind, lampKind} {
		s := newStory(t, k.script("storage=nas:/data"), "restore x y")
		s.has(k.name, s.succeeds(k.on("x", "")), "is still there", "KeepsExisting:true")
	}
}

func TestRestoreFormatsOnlyBlankDisks(t *testing.T) {
	forEach(t, dataKinds, func(s *story, k kind) {
		s.succeeds("restore a b")
		s.machine("a").Disks[1].Use = "has data (drbd)"
		s.has("the answer", s.plays(k.on("a", "")), "exit status", "has data (drbd)")
		if s.stored().IsRebuilding {
			s.t.Error("the rebuild has begun")
		}
	})
}

func TestRestoreOfABackupWithoutValues(t *testing.T) {
	for _, first := range []string{"x", "a"} {
		forEach(t, allKinds[:4], func(s *story, k kind) {
			site, _ := catalog.SiteOf(s.last.key)
			s.draft.Replace(site.Forget(s.draft.Configuration()))
			s.succeeds("configure primitive own ocf:systole:Dummy", "restore "+first+" y")
			s.has("without values", s.plays(k.on("y", "")), "exit status", "is missing")
			output := s.succeeds(k.on("y", "address=192.0.2.10 "+strings.Replace(k.values, "from=a", "from="+first, 1)))
			s.stores("nodes", first+",y")
			s.has("the configuration", s.shown(), "primitive own")
			s.lacks("the configuration", s.shown(), "eq b")
			if s.last.storage != nil {
				s.makesDataOnce(output, 2)
			}
		})
	}
}

func TestSurvivorIsNeverRebuilt(t *testing.T) {
	for name, spoil := range map[string]func(*story){
		"it is intact":           func(*story) {},
		"it does not answer":     func(s *story) { s.succeeds("a fails") },
		"it has lost its record": func(s *story) { clear(s.machine("a").Sites) },
		"the site is stopped":    func(s *story) { s.machine("a").remove(s.last.mounted) },
		"it has lost its attribute": func(s *story) {
			site, _ := catalog.SiteOf(s.last.key)
			s.deleteAttribute("a", string(site.Attribute()))
		},
	} {
		for _, replacement := range []string{"b is replaced", "b is replaced by c"} {
			forEach(t, []kind{serviceKind, lampKind}, func(s *story, k kind) {
				s.succeeds(replacement)
				spoil(s)
				output := s.plays(k.on(s.machines[1].Node, ""))
				s.lacks(name+", "+replacement, output, rebuilds, "to the storage", "create the database", "on a: ")
				if s.stored().IsRebuilding {
					s.t.Errorf("%s, %s: the rebuild has begun", name, replacement)
				}
			})
		}
	}
}

func TestLostSiteIsRemoved(t *testing.T) {
	forEach(t, allKinds, func(s *story, k kind) {
		s.succeeds("restore x y", "x: "+k.command+" --remove")
		s.lacks("the configuration", s.shown(), "primitive", "systole-template")
	})
}
