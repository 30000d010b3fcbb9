package lamp

import (
	"fmt"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// This file plans the conversion of a running site by app=… or archive=…. It replaces the distribution's WordPress
// package with WordPress files on the site's storage, or replaces those files from another archive. Package apply carries it out.

// Conversion says where a site's new WordPress files come from. Exactly one field is set.
type Conversion struct {
	Archive string // a file or a URL
	Package string // the directory of the distribution's WordPress
}

func (c Conversion) String() string {
	const rest = " into " + ownDir + ", and serve the site from there with its articles, uploads, plugins and settings"
	switch {
	case c.Package != "":
		return "copy " + c.Package + rest
	case strings.HasPrefix(c.Archive, "/"):
		return "unpack " + c.Archive + rest
	}
	return "download " + c.Archive + ", unpack it" + rest
}

// Conversion returns the conversion that this machine must make before it revises its files, or false if there is none.
func (u Change) Conversion() (Conversion, bool) {
	switch {
	case !u.Active, u.PeerUpdated, u.LeavesPackage() && isConverted(u.cluster):
		return Conversion{}, false
	case u.getsArchive():
		return Conversion{Archive: u.to.Archive}, true
	}
	return Conversion{Package: u.from.WordPress}, u.LeavesPackage()
}

// LeavesPackage reports whether the site stops using the distribution's WordPress.
func (u Change) LeavesPackage() bool { return !u.from.HasOwnFiles() && u.to.HasOwnFiles() }

func (u Change) getsArchive() bool { return u.to.Archive != "" && u.to.Archive != u.from.Archive }

// isConverted reports whether the conversion has reached the CIB, where the resource app replaces the resource wordpress. The
// saved answers cannot show this, because an update saves them only at its end.
func isConverted(c template.Cluster) bool {
	return c.Has(catalog.Lamp.ID(catalog.App)) && !c.Has(catalog.Lamp.ID(catalog.WordPress))
}

// checkDirection refuses an update to the distribution's WordPress from anything else.
func checkDirection(c template.Cluster, from, to App) error {
	switch {
	case to != Packaged: // any other app is allowed
	case from != Packaged:
		return exit.Errorf(exit.Unsatisfied, "a site with app=%s cannot go back to the distribution's WordPress; "+
			"crm site restore accepts its earlier backups", from)
	case isConverted(c):
		return exit.Errorf(exit.Unsatisfied, "the site's conversion is not finished; "+
			"run the command again with app=upstream or app=own, as before")
	}
	return nil
}

// CheckRoot refuses a conversion if the revised web server configuration has no document root on the storage. That happens if
// the administrator has edited that line, so that the merge could not change it.
func (u Change) CheckRoot(revisions []template.Revision) error {
	if !u.LeavesPackage() {
		return nil
	}
	for _, r := range revisions {
		needsRoot := r.Path == stacks[u.to.Web].files[0].path || r.Path == apacheTLSFile.path && u.scheme() == "https"
		if needsRoot && rootIn(r.After, "") == "" {
			return exit.Errorf(exit.Unsatisfied, "nothing was changed: %s would not serve the converted site; "+
				"put the file or its document root back as the template wrote it", r.Path)
		}
	}
	return nil
}

// filesOfPeer returns the server configuration files that the peer needs for the converted site. They are replaceable
// if the peer's copy is unedited or equals this machine's, and edited otherwise.
func (u Change) filesOfPeer() (replaceable, edited []string) {
	if !u.LeavesPackage() || !u.Active || u.PeerUpdated || u.Next == "" {
		return nil, nil
	}
	here, peer := u.cluster.Machine(u.cluster.Here), u.cluster.Machine(u.Next)
	for _, f := range append([]siteFile{databaseFile}, stacks[u.to.Web].files...) {
		switch peer.Files[f.path].Checksum {
		case here.Files[f.path].Checksum, inspect.Checksum(u.From.Rendered.Text(f.path)):
			replaceable = append(replaceable, f.path)
		default:
			edited = append(edited, f.path)
		}
	}
	return replaceable, edited
}

// copyToPeer copies the replaceable files, so that the site can fail over before the peer has been updated.
func (u Change) copyToPeer() []template.Step {
	paths, _ := u.filesOfPeer()
	if paths == nil {
		return nil
	}
	return []template.Step{{
		What:   "copy the servers' new files to " + u.Next + ", so that the site can fail over",
		Script: "crm cluster copy --yes --to " + u.Next + " " + strings.Join(paths, " "),
	}}
}

func (u Change) conversionWarnings() []string {
	_, edited := u.filesOfPeer()
	if edited == nil {
		return nil
	}
	const warning = "%s has its own edits in %s, so it may not be able to serve the site until it is updated too"
	return []string{fmt.Sprintf(warning, u.Next, strings.Join(edited, " and "))}
}
