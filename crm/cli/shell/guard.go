package shell

import (
	"context"
	"errors"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/admin/pastdata"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// overrides lists the exemptions from [Shell.guard] that a change has.
type overrides struct {
	force bool // any resource may be removed while it runs
	// forceDeleted lists the resources that "delete --force" has removed. They may still be running.
	forceDeleted []string
	// imported is true for a whole document from elsewhere. It may omit member nodes, which the cluster keeps anyway.
	imported bool
}

// guard refuses a change that removes a running resource or a member node from the configuration. It compares the CIB
// before and after, so it covers delete, rename, edit, erase, load, rollback and shadow commits alike. It also
// refuses an old configuration that would give a service outdated data.
func (sh *Shell) guard(ctx context.Context, to *source.Source, before, after *cib.Element, p proposal) error {
	if !to.Live() { // the status in a file is out of date
		return nil
	}
	allow := p.overrides
	if p.mayBeOld { // first, because the advice below, to stop the resource, would not make such a change safe
		if err := pastdata.Refuse(before, after, allow.force, sh.Now()); err != nil {
			return err
		}
	}
	if removed := subtract(nodeNames(before), nodeNames(after)); len(removed) > 0 && !allow.imported {
		if err := refuseMemberRemoval(ctx, to, removed); err != nil {
			return err
		}
	}
	removed := subtract(resourceIDs(before), append(resourceIDs(after), allow.forceDeleted...))
	if len(removed) == 0 || allow.force {
		return nil
	}
	s := status.Unpack(before, sh.Now())
	var running, descriptions []string
	for _, id := range removed { // containers come before their members
		inListedContainer := func(outer string) bool { return goal.Contains(s, outer, change.FindResource(s, id)) }
		if nodes := change.RunningOn(s, id); len(nodes) > 0 && !slices.ContainsFunc(running, inListedContainer) {
			running = append(running, id)
			descriptions = append(descriptions, id+" is running on "+strings.Join(nodes, ", "))
		}
	}
	if len(running) == 0 {
		return nil
	}
	them := "it"
	if len(running) > 1 {
		them = "them"
	}
	return errors.Join(exit.Errorf(exit.Unsafe, "%s; stop %s first (crm -w resource stop %s), or remove %[2]s from the configuration anyway with crm -F or \"commit force\"",
		strings.Join(descriptions, "; "), them, strings.Join(running, " ")), errNotCommitted)
}

// refuseMemberRemoval returns an error if one of the nodes is a member: the cluster would put it back at once.
func refuseMemberRemoval(ctx context.Context, live *source.Source, nodes []string) error {
	client, err := live.Client()
	if err != nil {
		return err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return source.WithExitCode(err)
	}
	for _, n := range st.Nodes {
		if slices.Contains(nodes, n.Name) {
			return errors.Join(exit.Errorf(exit.Unsafe, "node %s is a member of the cluster; remove it with crm cluster remove %[1]s", n.Name), errNotCommitted)
		}
	}
	return nil
}

// subtract returns the names that are not in others.
func subtract(names, others []string) []string {
	has := map[string]bool{}
	for _, name := range others {
		has[name] = true
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return has[name] })
}
