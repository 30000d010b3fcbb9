package shell_test

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// app describes a configuration with the service app of crm template. Its zero value has nothing of the service.
type app struct {
	mounts, dirs string // the directories that the resources mount, and those in the stored values
	export       string // the storage, if it is not nas:/app
	isPrepared   bool
	more         string
}

func (a app) text() string {
	text := "property stonith-enabled=false accept-unfenced-data=2026-01-01\n" + a.more + "\n"
	storage := "nas:/app" + a.export
	if a.dirs != "" {
		const values = "property systole-template-service-app: service-app.dirs=%q service-app.exports=none " +
			"service-app.storage=%q\n"
		text += fmt.Sprintf(values, a.dirs, storage)
	}
	const mount = "primitive app-%s ocf:systole:Filesystem params device=%q directory=%q %s\n"
	if a.mounts != "" {
		text += fmt.Sprintf(mount, "data", storage, "/srv/systole/app", "fstype=nfs")
	}
	for dir := range strings.FieldsSeq(a.mounts) {
		id := "dir" + strings.ReplaceAll(dir, "/", "-")
		text += fmt.Sprintf(mount, id, "/srv/systole/app/files"+dir, dir, "fstype=none options=bind")
	}
	return text
}

func (a app) document(t *testing.T) string {
	nodes := "node n1\n"
	if a.isPrepared {
		nodes = "node n1 attributes service-app=origin\n"
	}
	root := cib.Empty().Root()
	draft := clitext.NewDraft(root.Child("configuration"))
	if err := draft.Load(nodes+a.text(), clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return root.WithChildren(draft.Configuration(), root.Child("status")).String()
}

func TestOldConfigurationDoesNotChooseTheData(t *testing.T) {
	var (
		one      = app{mounts: "/srv/db", dirs: "/srv/db", isPrepared: true}
		two      = app{mounts: "/srv/db /srv/up", dirs: "/srv/db,/srv/up", isPrepared: true}
		unmount  = app{mounts: "/srv/db", dirs: two.dirs, isPrepared: true}
		deleted  = app{dirs: one.dirs, isPrepared: true}
		moved    = app{mounts: one.mounts, dirs: one.dirs, export: "2", isPrepared: true}
		restored = app{mounts: one.mounts, dirs: one.dirs}
		other    = app{mounts: one.mounts, dirs: one.dirs, isPrepared: true, more: "primitive job ocf:systole:Dummy"}
	)
	for name, c := range map[string]struct {
		now, old    app
		refusal     string
		canBeForced bool
	}{
		"a dropped directory":        {one, two, "--apply name=app dirs=/srv/db,/srv/up, which", false},
		"an added directory":         {two, one, "no longer mount /srv/up", false},
		"a removal":                  {app{}, one, "would mount /srv/db", true},
		"an unfinished removal":      {app{isPrepared: true}, one, "would mount /srv/db", false},
		"a setup":                    {one, app{}, "--remove name=app", true},
		"a new setup":                {moved, one, "back on nas:/app,", false},
		"another change":             {one, other, "", true},
		"the deletion of a mount":    {unmount, two, "", true},
		"the deletion of everything": {deleted, one, "", true},
		"a service without machines": {restored, app{}, "", true},
	} {
		for _, way := range []struct{ program, force, command string }{
			{"", "-F ", "configure rollback 0.1"},
			{"", "-F ", "configure load replace -\n" + c.old.text()},
			{"cibadmin ", "--force ", "--replace --scope configuration -p\n" + c.old.document(t)},
		} {
			for force, isRefused := range map[string]bool{"": c.refusal != "", way.force: !c.canBeForced} {
				r := &running{doc: c.now.document(t), old: c.old.document(t)}
				code, errs := crmAgainst(t, serving(r), way.program+force+way.command)
				wasRefused := code == 107 && r.commits == 0 && strings.Contains(errs, c.refusal)
				if isRefused && !wasRefused || !isRefused && (code != 0 || r.commits != 1) {
					t.Errorf("%s%.18s across %s: status %d, %d commits\n%s", force, way.command, name, code, r.commits, errs)
				}
			}
		}
	}
	r := &running{doc: two.document(t)}
	if code, errs := crmAgainst(t, serving(r), "configure delete app-dir-srv-up"); code != 0 {
		t.Errorf("the owner cannot delete a mount: status %d\n%s", code, errs)
	}
}
