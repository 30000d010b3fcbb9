package templatecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/cli/sitecmd"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/setup/site"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
)

// This file installs WordPress's files for lamp-pair, for a new site or during an update. It calls crm/setup/site.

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

// webApplication implements [application] for lamp-pair.
type webApplication struct {
	s      *session
	change lamp.Change
}

func (s *session) applicationOf(update template.Update) application {
	if u, isWebSite := lamp.ChangeOf(update, s.Cluster); isWebSite {
		return webApplication{s, u}
	}
	return noApplication{}
}

func (a webApplication) check(all []template.Revision) error { return a.change.CheckRoot(all) }

func (a webApplication) describe() (first, last []string) {
	if conversion, converts := a.change.Conversion(); converts {
		first = []string{conversion.String()}
	}
	if a.change.Active && a.change.Setup().OwnApp {
		last = []string{"close the files that hold the database password to this machine's other users"}
	}
	return first, last
}

// beforeFiles converts the site to other WordPress files, if the update asks for that. The site keeps running.
func (a webApplication) beforeFiles(ctx context.Context) error {
	s, u := a.s, a.change
	conversion, converts := u.Conversion()
	if !converts {
		return nil
	}
	running, err := sitecmd.Open(ctx, s.Call)
	if err != nil {
		return err
	}
	running.Setup = u.Setup()
	unlock, err := running.Lock()
	if err != nil {
		return err
	}
	defer unlock()
	defer os.RemoveAll(lamp.Staging)
	c := site.Conversion{URL: u.URL(), Keep: filepath.Join(backupDir, s.Now().Format("20060102-150405"))}
	if !u.Renames() { // the owner may have edited the URL in the CIB
		c.URL = cmp.Or(strings.TrimSuffix(lamp.URLIn(s.Cluster), "/"), c.URL)
	}
	if u.LeavesPackage() {
		c.Package, c.Settings, err = s.packagedSite(ctx)
		c.Core = c.Package
	}
	if err == nil && conversion.Archive != "" {
		c.Core, err = s.fetchCore(ctx, conversion.Archive)
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return running.Convert(ctx, c)
}

func (a webApplication) files() site.Site { return site.Site{Setup: a.change.Setup(), Dir: site.Dir} }

// afterFiles writes a new host name to wp-config.php. PHP reads it when the servers are reloaded afterwards.
func (a webApplication) afterFiles() error {
	if !a.change.Active || !a.change.Renames() {
		return nil
	}
	return a.files().SetAddress(a.change.URL())
}

func (a webApplication) beforeCommit(ctx context.Context) error {
	if !a.change.Setup().OwnApp {
		return nil
	}
	return a.files().HidePasswords(ctx)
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
