package templatecmd

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/redact"
	"systole/crm/control/catalog"
	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/crm/setup/template"
	"systole/crm/setup/template/builtin"
	"systole/crm/setup/template/form"
)

// This file reads and writes the values of a site (the NAME=VALUE settings of a service that a template has set up) in
// the CIB. A value that may contain a password is kept as a secret, and the CIB has only the reference "lrm://NAME". A
// changed value gets a new secret, so that an earlier version of the CIB still finds its own.
//
// A site is "lost" if its resources are in the CIB, but all its machines are new. The parameter isRebuilding records
// that such a site is being set up on them, and may not start yet ([catalog.Stored]).

// notRebuilding is a value for the parameter isRebuilding.
const notRebuilding = false

// secretOf returns the key of the secret that a reference "lrm://NAME" among a site's values points to.
func secretOf(site catalog.Site, reference string) secret.Key {
	return secret.Key{Resource: site.ValuesID(), Parameter: strings.TrimPrefix(reference, redact.Reference)}
}

// resolveSecrets replaces the references in s.Stored by their values. One that the cluster lacks stays a reference.
func (s *session) resolveSecrets(ctx context.Context) error {
	for site, stored := range s.Stored {
		for name, value := range stored.Values {
			if !strings.HasPrefix(value, redact.Reference) {
				continue
			}
			switch kept, err := (secret.Admin{API: s.client}).Get(ctx, secretOf(site, value)); {
			case err == nil:
				stored.Values[name] = string(kept.Value)
			case api.ExitCode(err) != api.CodeNoSuch:
				return source.WithExitCode(err)
			}
		}
	}
	return nil
}

// withValues returns a configuration that has the site's values, and stores their secrets.
func (s *session) withValues(
	ctx context.Context, configuration *cib.Element, site template.Site, isRebuilding bool,
) (*cib.Element, error) {
	names := site.Names()
	values, current := form.Read(site.Answers.Text), catalog.StoredSites(configuration)[names].Values
	for name, value := range maps.Clone(values) {
		switch {
		case !template.MayHavePassword(name, value): // the value itself goes into the CIB
		case value == s.Stored[names].Values[name] && strings.HasPrefix(current[name], redact.Reference):
			values[name] = current[name] // unchanged, so it keeps its secret
		default:
			values[name] = redact.Reference + name + "-" + strings.ToLower(rand.Text()[:8])
			change := secret.Change{Key: secretOf(names, values[name]), Value: cluster.Secret(value)}
			if _, err := (secret.Admin{API: s.client}).Set(ctx, change); err != nil {
				return nil, source.WithExitCode(err)
			}
		}
	}
	return names.Store(configuration, catalog.Stored{Values: values, IsRebuilding: isRebuilding}), nil
}

// commit makes an edit of the configuration, together with the site's values.
func (s *session) commit(ctx context.Context, site template.Site, isRebuilding bool, edit func(*clitext.Draft) error) error {
	d, err := s.NewDraft(ctx)
	if err == nil {
		err = edit(d.Objects)
	}
	if err != nil {
		return err
	}
	configuration, err := s.withValues(ctx, d.Objects.Configuration(), site, isRebuilding)
	if err != nil {
		return err
	}
	d.Objects.Replace(configuration)
	d.SetCommand("crm template " + string(site.Template.Name))
	return d.Commit(ctx)
}

// storeValues commits the site's values, unless the CIB has them already.
func (s *session) storeValues(ctx context.Context, site template.Site, isRebuilding bool) error {
	if site.IsStored(s.Cluster) {
		return nil
	}
	if isRebuilding { // the resources must get the changed values too
		return s.beginRebuild(ctx, site)
	}
	return s.commit(ctx, site, notRebuilding, func(*clitext.Draft) error { return nil })
}

// beginRebuild gives a lost site the values of its new machines. A site that stores data is marked as rebuilding, so
// that it cannot start before [session.commitSite].
func (s *session) beginRebuild(ctx context.Context, site template.Site) error {
	edit, err := site.Rebuilding(s.Cluster)
	if err != nil {
		return err
	}
	isRebuilding := site.Values.Workload().Stores()
	return s.commit(ctx, site, isRebuilding, func(d *clitext.Draft) error {
		_, err := edit.Apply(d, s.parser(ctx, site))
		return err
	})
}

// commitSite loads a new site's configuration. A lost one has that already, and only gets its machines' attributes.
func (s *session) commitSite(ctx context.Context, site template.Site, wasLost bool) error {
	return s.commit(ctx, site, notRebuilding, func(d *clitext.Draft) error {
		if wasLost {
			_, err := template.Edit{Nodes: site.Statements("node")}.Apply(d, nil)
			return err
		}
		return define(d, site.Script())
	})
}

// importValues copies a loaded site's values from its machines into the CIB, unless it has some. Releases up to 1.4.0
// kept them only on the machines.
func (s *session) importValues(ctx context.Context, t *template.Template) error {
	latest, err := t.Latest(s.Cluster)
	hasValues := len(s.Stored[t.Names()].Values) > 0
	if err != nil || hasValues || s.Unchecked() != "" { // an absent machine may have the newest record
		return err
	}
	return s.storeValues(ctx, latest, notRebuilding)
}

// importAllValues calls importValues for each loaded site for which this machine was prepared.
func (s *session) importAllValues(ctx context.Context) error {
	ctx, end, err := s.BeginOperation(ctx)
	if err != nil {
		return err
	}
	defer end()
	for _, key := range inspect.LocalSites() {
		site, _ := catalog.SiteOf(key)
		t, known := builtin.Find(site.Template)
		if !known {
			continue
		}
		t = t.Named(form.Answers{template.NameVariable: site.Name}, template.Cluster{})
		if err := s.inspectCluster(ctx, inspect.Questions{Template: key}); err != nil {
			return err
		}
		if t.Loaded(s.Cluster) {
			err = errors.Join(err, s.importValues(ctx, t))
		}
	}
	return err
}

// forgetValues deletes the site's values from the CIB.
func (s *session) forgetValues(ctx context.Context) error {
	d, err := s.NewDraft(ctx)
	if err != nil {
		return err
	}
	d.Objects.Replace(s.template.Names().Forget(d.Objects.Configuration()))
	d.SetCommand("crm template " + string(s.template.Name))
	return d.Commit(ctx)
}
