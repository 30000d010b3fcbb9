package samefiles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/readiness"
	"systole/crm/readiness/accounts"
)

// This file works out which paths "crm cluster diff" and "crm cluster copy" compare between which nodes.

// Request asks for comparisons.
type Request struct {
	// From is the node with which the others are compared; by default the one that is asked.
	From string
	// To restricts the comparison to one other node. The default is all nodes that may run the resource that lists the path.
	To string
	// Paths are absolute paths or patterns; by default those of same-files.
	Paths []string
	// Resource restricts the default paths to those of one resource or group. With To, it does not matter where that may run.
	Resource string `json:",omitempty"`
	// Accounts replaces the cluster's lists, for a template whose resources may not exist yet. It needs To.
	Accounts []accounts.Storage `json:",omitempty"`
	// Display is true for "diff" and false for "copy". It adds the differing lines, and covers resources that cannot run on From.
	Display bool
}

type pairing struct{ from, to string }

func (p pairing) compare(q pairing) int {
	return cmp.Or(strings.Compare(p.from, q.from), strings.Compare(p.to, q.to))
}

// isForAllFiles reports whether the user has left it to the cluster which files are compared.
func (r Request) isForAllFiles() bool {
	return len(r.Paths) == 0 && r.Resource == "" && r.Accounts == nil
}

// fileLists returns the configured lists that the request concerns.
func (r Request) fileLists(c *readiness.Cluster) ([]readiness.FileList, error) {
	if r.Resource == "" {
		return c.FileLists(), nil
	}
	if len(r.Paths) > 0 {
		return nil, usageError("name either a resource or paths, but not both")
	}
	lists, exists := c.FileListsOf(r.Resource)
	if !exists {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("there is no resource %q", r.Resource)}
	}
	if r.To != "" { // a new machine needs the files before it may run the resource
		lists = append(lists, readiness.FileList{}) // a resource without files is no error
		for i := range lists {
			lists[i].Nodes = []string{r.From, r.To}
		}
	}
	return lists, nil
}

// pairings returns the patterns for each pair of nodes. workers are the members except witnesses.
func (r Request) pairings(lists []readiness.FileList, workers []string) (map[pairing]Scope, error) {
	if len(r.Paths) > 0 {
		lists = r.namedLists(lists, workers)
	}
	if r.Accounts != nil {
		lists = []readiness.FileList{{Accounts: r.Accounts, Nodes: []string{r.From, r.To}}}
	}
	if len(lists) == 0 {
		return nil, usageError("no files are listed: name a path, or set the meta attribute same-files of a resource")
	}
	all := map[pairing]Scope{}
	for _, l := range lists {
		from := r.From
		if !slices.Contains(l.Nodes, from) {
			if !r.Display || len(l.Nodes) == 0 {
				continue
			}
			from = l.Nodes[0] // r.From cannot run this resource, so compare its nodes among themselves
		}
		for _, to := range l.Nodes {
			if to != from && (r.To == "" || r.To == to) {
				pair := pairing{from, to}
				all[pair] = Scope{Patterns: append(all[pair].Patterns, l.Patterns...), Units: append(all[pair].Units, l.Units...),
					Accounts: append(all[pair].Accounts, l.Accounts...)}
			}
		}
	}
	if len(all) == 0 {
		return nil, usageError("%s does not share these files with %s: name the nodes with --from and --to, and the paths", r.From, cmp.Or(r.To, "another node"))
	}
	return all, nil
}

// namedLists returns a file list for each path of the request, with the nodes on which it is compared.
func (r Request) namedLists(configured []readiness.FileList, workers []string) (named []readiness.FileList) {
	for _, path := range r.Paths {
		var nodes []string
		listed := false
		for _, l := range configured {
			if l.Touches(path) {
				listed = true
				nodes = append(nodes, l.Nodes...)
			}
		}
		switch {
		case r.To != "":
			nodes = []string{r.From, r.To}
		case !listed:
			nodes = workers
		}
		named = append(named, readiness.FileList{Patterns: []string{path}, Nodes: nodes})
	}
	return named
}

func usageError(format string, args ...any) error {
	return &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf(format, args...)}
}
