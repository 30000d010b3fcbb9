package templatecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/sitecmd"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/service/operation"
	"systole/crm/setup/site"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/crm/view/sitebackup"
)

// This file installs WordPress's files for lamp-pair, for a new site or during an update. It also schedules the site's
// backup, and checks from where the site is served. It calls crm/setup/site.

// absoluteArchive makes a relative path in archive= absolute, because the daemons must find the file.
func absoluteArchive(answers form.Answers) (err error) {
	if archive := answers[lamp.ArchiveVariable]; archive != "" && !strings.Contains(archive, "://") {
		answers[lamp.ArchiveVariable], err = filepath.Abs(archive)
	}
	return err
}

func archiveOf(steps []template.Step) (archive string) {
	for _, step := range steps {
		archive = cmp.Or(archive, step.Archive)
	}
	return archive
}

// stageNewSite unpacks and configures WordPress in lamp.Staging, from where a later step copies it to the storage.
func (s *session) stageNewSite(ctx context.Context, planned template.Site, archive string) error {
	core, err := s.fetchCore(ctx, archive)
	if err != nil {
		return err
	}
	setup, _ := lamp.SetupOf(planned) // only lamp-pair has steps with an archive
	staged := site.Site{Setup: setup, Dir: lamp.Staging}
	return staged.Create(ctx, core, "http://"+setup.Names[0])
}

func (s *session) fetchCore(ctx context.Context, archive string) (site.Core, error) {
	s.IO.Printf("Reading %s.\n", archive)
	return site.FetchCore(ctx, archive, lamp.Staging)
}

// applicationOf returns what an update does to the application of a machine.
func (s *session) applicationOf(update template.Update, node string) (a application) {
	u, isWebSite := lamp.ChangeOf(update, s.On(node))
	if !isWebSite {
		return a
	}
	a.check = u.CheckRoot
	if conversion, converts := u.Conversion(); converts {
		a.first = []string{conversion.String()}
		a.beforeFiles = []operation.Step{{Name: "replace WordPress's files", Do: func(ctx context.Context) error {
			return s.convert(ctx, u, conversion.Archive)
		}}}
	}
	if !u.Active {
		return a
	}
	files := site.Site{Setup: u.Setup(), Dir: site.Dir}
	if u.Renames() { // PHP reads wp-config.php when the servers are reloaded afterwards
		a.afterFiles = []operation.Step{{Name: "rename the site", Do: func(context.Context) error { return files.SetAddress(u.URL()) }}}
	}
	if u.Setup().OwnApp {
		a.last = []string{"close the files that hold the database password to this machine's other users"}
		a.beforeCommit = []operation.Step{{Name: a.last[0], Do: func(ctx context.Context) error { return unfinished(files.HidePasswords(ctx)) }}}
	}
	a.last = append(a.last, "back up the site every day in "+sitebackup.DefaultDirectory+", unless crm site schedule has been told otherwise")
	a.afterCommit = []operation.Step{{Name: "schedule the backup", Do: func(ctx context.Context) error { return unfinished(s.finishSite(ctx, u)) }}}
	return a
}

// convert gives the site other WordPress files. The site keeps running.
func (s *session) convert(ctx context.Context, u lamp.Change, archive string) error {
	running, err := sitecmd.Open(ctx, s.Call)
	if err != nil {
		return err
	}
	running.Setup = u.Setup()
	unlock, err := running.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	defer os.RemoveAll(lamp.Staging)
	c := site.Conversion{URL: u.URL(), BackupDir: filepath.Join(backupDir, s.Now().Format("20060102-150405"))}
	if !u.Renames() { // the owner may have edited the URL in the CIB
		c.URL = cmp.Or(strings.TrimSuffix(lamp.URLIn(s.Cluster), "/"), c.URL)
	}
	if u.LeavesPackage() {
		c.Package, c.Settings, err = s.packagedSite(ctx)
		c.Core = c.Package
	}
	if err == nil && archive != "" {
		c.Core, err = s.fetchCore(ctx, archive)
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return running.Convert(ctx, c)
}

// finishSite schedules the backup, and makes two checks that need the running site. Those only warn, because the site served before.
func (s *session) finishSite(ctx context.Context, u lamp.Change) error {
	if err := sitecmd.ScheduleByDefault(ctx, s.Call); err != nil {
		return err
	}
	if err := s.Idle(ctx); err != nil {
		return err
	}
	running, err := sitecmd.Open(ctx, s.Call)
	if err == nil {
		running.Setup = u.Setup() // the new answers are not saved yet
		err = errors.Join(running.NarrowGrant(ctx), proveStorage(ctx, running))
	}
	if err != nil {
		s.Warn("%s", err)
	}
	return nil
}

// proveStorage holds the site's lock, because a backup removes all probes.
func proveStorage(ctx context.Context, running site.Site) error {
	unlock, err := running.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return running.ProveStorage(ctx)
}

// checkServedFromStorage proves that a lamp-pair site which has been set up is served from its storage. A machine that is not active
// cannot write there, so it asks for the probe that a new site has until its first backup.
func (s *session) checkServedFromStorage(ctx context.Context, planned template.Site) error {
	if _, isWebSite := lamp.SetupOf(planned); !isWebSite || !slices.Contains(planned.Nodes.List(), s.Here) || s.force {
		return nil
	}
	running, err := sitecmd.Open(ctx, s.Call)
	if err != nil {
		return err
	}
	pattern := filepath.Join(running.ServedDir(), datastep.ProbePattern)
	machines, err := inspect.Cluster(ctx, s.client, inspect.Questions{
		Template: catalog.Lamp.Key(), Files: []string{pattern, catalog.LampDatabaseDir, lamp.SubstituteMarker},
	})
	if err != nil {
		return source.WithExitCode(err)
	}
	for _, m := range machines {
		probe, hasProbe := m.Files[pattern]
		switch isActive := planned.Values.IsActive(m); {
		case isActive && m.Node == s.Here:
			err = proveStorage(ctx, running)
		case isActive && hasProbe:
			err = running.CheckProbe(ctx, probe.Path, running.Address)
		}
	}
	if err != nil {
		return exit.Errorf(exit.Unsatisfied, "the site is running, but %w\nto check again, run %s on the active machine", err, s.template.Names().Command("--apply"))
	}
	return nil
}

// scheduleBackup gives a lamp-pair site that has just been loaded its daily backup.
func (s *session) scheduleBackup(ctx context.Context, planned template.Site) error {
	if _, isWebSite := lamp.SetupOf(planned); !isWebSite {
		return nil
	}
	return sitecmd.ScheduleByDefault(ctx, s.Call)
}

// packagedSite finds the distribution's WordPress and its settings, from the parameters of the resource wordpress.
func (s *session) packagedSite(ctx context.Context) (core site.Core, settings string, err error) {
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return site.Core{}, "", err
	}
	view := effective.Read(doc.Root(), s.Now())
	app, _ := sitecmd.App(view)
	params := view.Params(app, nil)
	if params["content_dir"] != site.Dir+"/wp-content" || cmp.Or(params["db_host"], "localhost") != "localhost" {
		return site.Core{}, "", exit.Errorf(exit.Unsatisfied, "the site cannot be converted, because its uploads or its database are not in %s; "+
			"move them there, and reset content_dir and db_host of the resource wordpress", site.Dir)
	}
	core, err = site.ReadCore(cmp.Or(params["docroot"], site.PackageDir))
	return core, params["settings"], err
}
