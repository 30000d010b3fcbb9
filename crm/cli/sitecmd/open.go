package sitecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"systole/agents/website"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/readiness"
	"systole/crm/service/secret"
	"systole/crm/setup/site"
	"systole/crm/setup/template/lamp"
	"systole/crm/setup/template/local"
)

// This file connects crm/setup/site with the cluster.

// App returns the resource that has the site's URL as a parameter.
func App(view *effective.View) (effective.Resource, bool) {
	if r, found := view.Resource(catalog.Lamp.ID(catalog.WordPress)); found {
		return r, true
	}
	return view.Resource(catalog.Lamp.ID(catalog.App))
}

// Open collects what crm/setup/site needs to know of this machine's web site. The caller locks the site before changing it.
func Open(ctx context.Context, c *shell.Call) (site.Site, error) {
	client, err := c.Source.Client()
	if err != nil {
		return site.Site{}, err
	}
	doc, err1 := c.Source.Read(ctx)
	setup, found, err2 := lamp.ReadSetup(local.Read)
	if err := errors.Join(err1, err2); err != nil {
		return site.Site{}, err
	}
	view := effective.Read(doc.Root(), c.Now())
	app, hasApp := App(view)
	db, hasDB := view.Resource(catalog.Lamp.ID(catalog.Database))
	if !found || !hasApp || !hasDB {
		return site.Site{}, exit.Errorf(exit.NoSuch, "this machine has no web site; set one up with crm template lamp-pair --apply")
	}
	served, err := setup.ReadServed(local.Read)
	// param returns a resource parameter, and resolves a secret through the daemon. It collects failures in err.
	param := func(r effective.Resource, name string) string {
		value := view.Params(r, nil)[name]
		if value != secret.Reference {
			return value
		}
		stored, failure := secret.Admin{API: client}.Get(ctx, secret.Key{Resource: r.ID, Parameter: name})
		err = errors.Join(err, source.WithExitCode(failure))
		return string(stored.Value)
	}
	s := site.Site{
		Setup: setup, Served: served, Force: c.Force(), Dir: site.Dir, Socket: site.Socket,
		Root: site.Account{User: "root", Password: param(db, "test_passwd")},
		WordPress: site.Account{
			Database: cmp.Or(param(app, "db_name"), "wordpress"), User: cmp.Or(param(app, "db_user"), "wordpress"), Password: param(app, "db_password"),
		},
		TablePrefix:   cmp.Or(param(app, "table_prefix"), "wp_"),
		Cluster:       siteResources{c, app.ID, setup},
		Configuration: configurationOf(view, setup),
		Visit:         website.Visit,
		Fetch:         website.Fetch,
		Notify:        func(text string) { c.IO.Println(text) },
	}
	return s, err
}

// configurationOf returns the patterns of the servers' configuration: the template's, and those in /etc that the owner has added to the
// group's same-files. The mirror's files are left out, because they describe the machines and not the site.
func configurationOf(view *effective.View, setup lamp.Setup) []string {
	patterns := slices.Clone(setup.ServerFiles)
	group, found := view.Resource(catalog.Lamp.Group())
	if !found {
		return patterns
	}
	for _, pattern := range strings.Fields(view.Meta(group)[readiness.SameFiles]) {
		if strings.HasPrefix(pattern, "/etc/") && !strings.HasPrefix(pattern, "/etc/drbd") {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// siteResources controls the site's resources with the commands that a person would type.
type siteResources struct {
	call *shell.Call
	app  string
	lamp lamp.Setup
}

func (r siteResources) StopWeb(ctx context.Context) error {
	return r.run(ctx, "resource stop "+r.servers())
}
func (r siteResources) StartWeb(ctx context.Context) error {
	var shareErr error
	if r.lamp.IsFarm {
		shareErr = local.CarryOut(ctx, r.call.Source, r.lamp.Share())
	}
	return errors.Join(shareErr, r.run(ctx, "resource start "+r.servers()))
}
func (r siteResources) ReloadWeb(ctx context.Context) error { return r.run(ctx, "resource reload web") }

func (r siteResources) SetURL(ctx context.Context, url string) error {
	return r.run(ctx, "resource param "+r.app+" set url "+url)
}

// servers returns the IDs of the resources that run or cache the site's code.
func (r siteResources) servers() string {
	list := "web"
	if r.lamp.Nginx {
		list = "php web"
	}
	if r.lamp.IsFarm {
		list = "farm " + list
	}
	return list
}

func (r siteResources) run(ctx context.Context, command string) error {
	return r.call.RunAndWait(ctx, strings.Fields(command)...)
}
