package apply

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/cli/site"
	"systole/crm/cli/sitecmd"
	"systole/crm/cli/template"
	"systole/crm/effective"
	"systole/crm/exit"
)

// This file gives lamp-pair the files of WordPress, for a new site or for one that is converted. crm/cli/site does the work.

// absoluteArchive completes a relative path, because the daemons look for the file.
func absoluteArchive(answers map[string]string) (err error) {
	if archive := answers["archive"]; archive != "" && !strings.Contains(archive, "://") {
		answers["archive"], err = filepath.Abs(archive)
	}
	return err
}

func archiveOf(steps []template.Step) (archive string) {
	for _, step := range steps {
		archive = cmp.Or(archive, step.Archive)
	}
	return archive
}

func (s *setup) stageNewSite(ctx context.Context, planned template.Site, archive string) error {
	core, err := s.fetchCore(ctx, archive)
	if err != nil {
		return err
	}
	staged := site.Site{Lamp: planned.Lamp(), Dir: template.Staging}
	return staged.Create(ctx, core, planned.URL())
}

func (s *setup) fetchCore(ctx context.Context, archive string) (site.Core, error) {
	s.IO.Printf("Reading %s.\n", archive)
	return site.FetchCore(ctx, archive, template.Staging)
}

// convert leaves the site running, and the web server's configuration as it is.
func (s *setup) convert(ctx context.Context, u template.Update, how template.Conversion) error {
	running, err := sitecmd.Open(ctx, s.Call)
	if err != nil {
		return err
	}
	running.Lamp = u.To.Lamp()
	unlock, err := running.Lock()
	if err != nil {
		return err
	}
	defer unlock()
	defer os.RemoveAll(template.Staging)
	c := site.Conversion{URL: u.To.URL(), Keep: filepath.Join(replacedFiles, s.Now().Format("20060102-150405"))}
	if !u.Renames() { // the owner may have edited the resource's
		c.URL = cmp.Or(strings.TrimSuffix(s.URL, "/"), c.URL)
	}
	if u.LeavesPackage() {
		c.Package, c.Settings, err = s.packagedSite(ctx)
		c.Core = c.Package
	}
	if err == nil && how.Archive != "" {
		c.Core, err = s.fetchCore(ctx, how.Archive)
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return running.Convert(ctx, c)
}

// updateAddress comes before the servers are reloaded, which makes PHP read wp-config.php again.
func updateAddress(u template.Update) error {
	if !u.Active || !u.Renames() {
		return nil
	}
	return site.Site{Lamp: u.To.Lamp(), Dir: site.Dir}.SetAddress(u.To.URL())
}

// packagedSite reads the parameters of the resource wordpress, which its owner may have changed.
func (s *setup) packagedSite(ctx context.Context) (core site.Core, settings string, err error) {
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
