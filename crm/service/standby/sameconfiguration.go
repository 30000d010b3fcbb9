package standby

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/service/standby/usage"
	"systole/resources/servers"
)

// This file looks for signs that the owner has changed the holder of an address alone. Apache and HAProxy answer 503 both for a
// dead backend and for a site that is closed on purpose, and only the first may move the address.

var (
	// switchNames are the files that can close a site from the top of its document root.
	switchNames = []string{".user.ini", "index.php", "down", "offline", "upgrade.flag"}
	// dataDirs are parts of the names of directories that an application fills by itself.
	dataDirs = []string{"upload", "cache", "tmp", "session"}
)

// hasSameConfiguration reports whether the servers behind an address are known to run with the same configuration on another node.
func (c *Checker) hasSameConfiguration(ctx context.Context, a readiness.Address, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	in := c.newInspector()
	behind := serversBehind(a, choosePorts(a, socketsOf(a, c.layout()), nil), in.workloads())
	hasWebServer := false
	for _, w := range behind {
		if w.Server.Kind != servers.Web {
			continue
		}
		here, hereErr := c.usage(ctx, w.Resource)
		there, thereErr := usageRoute.Ask(ctx, in.Peers, node, w.Resource)
		if hereErr != nil || thereErr != nil || !haveLoadedAlike(here, there) {
			return false
		}
		hasWebServer = true
	}
	if !hasWebServer {
		return false
	}
	scope := scopeOf(behind, in.cluster.FileLists())
	found, err := in.Compare(ctx, in.Node, node, scope.In(in.cluster))
	return err == nil && !slices.ContainsFunc(found.Differences, func(d samefiles.Difference) bool {
		return mayCloseSite(d.Path, scope.Patterns, found.DocumentRoots)
	})
}

// haveLoadedAlike reports whether two servers may both have read their current files, and see the same flags.
func haveLoadedAlike(a, b usage.Usage) bool {
	isOutdated := func(u usage.Usage) bool { return !u.Loaded.IsZero() && u.Edited.After(u.Loaded) }
	return !isOutdated(a) && !isOutdated(b) && slices.Equal(a.Flags, b.Flags)
}

// scopeOf returns the files of some servers that the cluster compares. For a web server that has none, it takes the usual ones.
func scopeOf(workloads []readiness.Workload, compared []readiness.FileList) (scope samefiles.Scope) {
	for _, w := range workloads {
		scope.Patterns = append(scope.Patterns, w.Listed...)
		if i := slices.IndexFunc(compared, func(l readiness.FileList) bool { return l.Resource == w.Resource }); i >= 0 {
			scope.Patterns, scope.Units = append(scope.Patterns, compared[i].Patterns...), append(scope.Units, compared[i].Units...)
		} else if w.Server.Kind == servers.Web && w.Listed == nil {
			scope.Patterns, scope.Units = slices.Concat(scope.Patterns, w.Config, w.Server.Config), append(scope.Units, w.Resource)
		}
	}
	return scope
}

// mayCloseSite reports whether a file that differs could be why only one node answers 503. A certificate cannot, and neither can
// an ordinary document, such as an upload.
func mayCloseSite(path string, patterns, documentRoots []string) bool {
	if readiness.Covers(patterns, path) || !readiness.Within(path, documentRoots...) {
		return !usage.HasPEMName(path)
	}
	return slices.ContainsFunc(documentRoots, func(root string) bool {
		below, isBelow := strings.CutPrefix(strings.ToLower(path), strings.ToLower(root)+"/")
		dir, name := filepath.Split(below)
		isData := slices.ContainsFunc(dataDirs, func(part string) bool { return strings.Contains(dir, part) })
		isSwitch := name == ".htaccess" || strings.Contains(name, "maintenance") || slices.Contains(switchNames, below)
		return isBelow && isSwitch && !isData
	})
}
