package usage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/support/footprint"
	"systole/agents/systemd"
	"systole/crm/readiness"
	"systole/resources/servers"
)

// installation is a directory with release 1 of a server in store-1, and the link store.
type installation struct {
	*testing.T
	dir string
}

func install(t *testing.T) installation {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	usual := volatile
	volatile = nil // programs in a temporary directory are not compared
	t.Cleanup(func() { volatile = usual })
	in := installation{t, dir}
	in.write("store-1/server", "\x7fELF\x001")
	in.write("store-1/app.py", "1")
	in.write("start", "#!/bin/sh\nexec "+dir+"/store/server\n")
	in.link("store-1")
	return in
}

func (in installation) path(name string) string { return filepath.Join(in.dir, name) }

func (in installation) must(err error) {
	if err != nil {
		in.Fatal(err)
	}
}

func (in installation) write(name, text string) {
	in.must(os.MkdirAll(filepath.Dir(in.path(name)), 0o755))
	in.must(os.WriteFile(in.path(name), []byte(text), 0o755))
}

func (in installation) link(target string) {
	in.must(os.RemoveAll(in.path("store")))
	in.must(os.Symlink(target, in.path("store")))
}

// awaitNextFileTime returns once a file would get a later time than all that exist, as these times are coarse.
func (in installation) awaitNextFileTime() {
	in.write("clock", "1")
	for first := changeTime(in.path("clock")); changeTime(in.path("clock")).Equal(first); {
		in.write("clock", "1")
	}
}

func (in installation) unpackBeside(server, script string) {
	in.write("store-2/server", server)
	in.write("store-2/app.py", script)
	in.link("store-2")
}

func (in installation) server(command string) Server {
	s := Server{Machine: Machine{Cache: &Cache{}}, unit: systemd.Definition{File: in.path("app.service")}}
	s.Node = "b"
	for name := range strings.FieldsSeq(command) {
		s.unit.Main = append(s.unit.Main, in.path(name))
	}
	return s
}

func TestEachMachineResolvesItsOwnPrograms(t *testing.T) {
	const one, two = "\x7fELF\x001", "\x7fELF\x002"
	for story, row := range map[string]struct {
		command, commandOnB string
		change              func(installation)
		want                readiness.Relation
	}{
		"nothing differs":   {"store/server store/app.py", "", func(installation) {}, readiness.SameRelease},
		"replaced in place": {"store/server", "", func(b installation) { b.write("store-1/server", two) }, readiness.ChangedRelease},
		"unpacked beside":   {"store/server", "", func(b installation) { b.unpackBeside(two, "1") }, readiness.ChangedRelease},
		"behind a wrapper":  {"start", "", func(b installation) { b.unpackBeside(two, "1") }, readiness.ChangedRelease},
		"another script": {
			"store-1/server store/app.py", "", func(b installation) { b.unpackBeside(one, "2") }, readiness.ChangedRelease,
		},
		"another module": {
			"store-1/server store/app.py", "", func(b installation) { b.write("store-1/lib/module.py", "2") }, readiness.ChangedRelease,
		},
		"another directory": {"store-1/server store", "", func(b installation) { b.unpackBeside(one, "2") }, readiness.UnknownRelease},
		"another unit": {
			"store-1/server", "store-2/server", func(b installation) { b.unpackBeside(two, "1") }, readiness.ChangedRelease,
		},
		"a missing program": {"store/server", "", func(b installation) { b.link("absent") }, readiness.UnknownRelease},
	} {
		t.Run(story, func(t *testing.T) {
			in := install(t)
			s := in.server(row.command)
			theirs, err := s.programs(t.Context(), footprint.Code{Programs: []string{in.path("store-1/server")}})
			in.must(err)
			before, err := s.Skew(t.Context(), "a", theirs)
			in.must(err)
			in.awaitNextFileTime()
			row.change(in)
			if row.commandOnB != "" {
				s = in.server(row.commandOnB)
			} else if isSame := row.want == readiness.SameRelease; before.IsOutdated() == isSame && story != "another module" {
				t.Errorf("IsOutdated is %v", isSame)
			}
			if got, err := s.Skew(t.Context(), "a", theirs); err != nil || got.Relation != row.want ||
				got.HasCaughtUp != (story == "nothing differs" || story == "another directory") {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}

// A machine's own settings or generated code must bar no failover, and raise no warning.
func TestOldDifferenceInModulesOnlyBarsTheUndo(t *testing.T) {
	in := install(t)
	s := in.server("store/server store/app.py")
	in.write("store-1/local.py", "a")
	theirs, err := s.programs(t.Context(), footprint.Code{Programs: []string{in.path("store-1/server")}, Oldest: time.Now().Add(time.Hour)})
	in.must(err)
	in.awaitNextFileTime()
	in.write("store-1/local.py", "b")
	if got, err := s.Skew(t.Context(), "a", theirs); err != nil || got.Relation != readiness.UnknownRelease || got.Scripts != "" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestNoDifferenceIsNoEvidence(t *testing.T) {
	process := Use{IsProcess: true}
	for story, programs := range map[string][]Program{
		"an empty list":       nil,
		"release 1.5.0":       {{Path: "/usr/sbin/mariadbd", Package: "mariadb-server-core"}},
		"a container":         {{Target: "/usr/bin/podman", Package: "podman", Use: process}, {Target: "/opt/start", Checksum: "1"}},
		"no process":          {{Target: "/opt/start", Checksum: "1"}},
		"only an interpreter": {{Target: "/usr/bin/python3.11", Package: "python3.11-minimal", Use: process}},
	} {
		if (Server{}).whyNoEvidence("a", programs) == "" {
			t.Errorf("%s is evidence", story)
		}
	}
}

func TestRelationOfPackages(t *testing.T) {
	const unit = "/lib/systemd/system/app.service"
	for _, row := range []struct {
		server, path, name, own, theirs string
		want                            readiness.Relation
	}{
		{"mariadb", "/usr/sbin/mariadbd", "mariadb-server-core", "1:10.11.14-0+deb12u2", "1:10.11.6-0+deb12u1", readiness.SameRelease},
		{"mariadb", "/usr/sbin/mariadbd", "mariadb-server-core", "1:11.8.3-0", "1:10.11.6-0", readiness.NewerRelease},
		{"mariadb", "/usr/sbin/mariadbd", "mariadb-server-core", "1:10.11.6-0", "1:11.8.3-0", readiness.OlderRelease},
		{"postgresql", "/usr/lib/postgresql/15/bin/postgres", "postgresql-15", "15.14-0", "15.3-0", readiness.SameRelease},
		{"php8.2-fpm", "/usr/sbin/php-fpm8.2", "php8.2-fpm", "8.2.29-1", "8.2.7-1", readiness.SameRelease},
		{"app", "/usr/bin/perl", "perl-base", "5.36.0-7+deb12u2", "5.36.0-7", readiness.SameRelease},
		{"app", "/usr/bin/perl", "perl-base", "5.40.1-6", "5.36.0-7", readiness.UnknownRelease},
		{"app", unit, "app", "1.2.4-1", "1.2.3-1", readiness.UnknownRelease},
		{"app", unit, "app", "1.3.0-1", "1.2.3-1", readiness.NewerRelease},
	} {
		c := comparison{Server: Server{unit: systemd.Definition{File: unit}}, reasons: map[readiness.Relation]string{}}
		c.Server.Server, _ = servers.Lookup(row.server)
		own := Program{Path: row.path, Package: row.name, Version: row.own}
		theirs := Program{Path: row.path, Package: row.name, Version: row.theirs}
		if c.compare(own, theirs); c.result().Relation != row.want {
			t.Errorf("%+v: got %+v", row, c.result())
		}
	}
}
