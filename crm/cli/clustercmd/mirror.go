package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/pair"
	"systole/crm/readiness"
	"systole/crm/service/fencesetup"
	"systole/resources"
)

// This file implements "crm cluster mirror", the commands for a disk that DRBD mirrors.

func mirrorCommand() *shell.Command {
	return &shell.Command{
		Name: "mirror", Args: "protect NAME [NODE…] | accept-loss NAME [--yes]",
		Min: 2, Max: -1, Changes: true, Run: clusterMirror,
		Short:    "Protect a DRBD mirror, or go on with a disk that lacks its peer's last writes",
		Complete: shell.ByPosition(shell.Words("protect", "accept-loss"), shell.Words()),
		Flags:    func(fs *pflag.FlagSet) { fs.BoolP("yes", "y", false, "do not ask for confirmation") },
		Long: "NAME is the DRBD resource. " +
			"protect adds a generated shared secret and a verify-alg to its file on all nodes, or on the given ones, " +
			"without disconnecting it; templates do that themselves. " +
			"accept-loss promotes the remaining disk after the node with the newest data has been confirmed off, " +
			"and first says from when writes may be lost.",
		Example: "crm cluster mirror protect r0\ncrm cluster mirror accept-loss site",
	}
}

func clusterMirror(ctx context.Context, c *shell.Call) error {
	verb, name, nodes := c.Args[0], c.Args[1], c.Args[2:]
	switch {
	case strings.HasPrefix(name, "-"):
		return c.ExtraArgError(name)
	case verb == "protect":
		return protectMirror(ctx, c, name, nodes)
	case verb != "accept-loss":
		return exit.Errorf(exit.Usage, "expected protect or accept-loss, not %q", verb)
	case len(nodes) > 0:
		return c.ExtraArgError(nodes[0])
	}
	return acceptLoss(ctx, c, name)
}

// protectMirror gives a DRBD resource a shared secret and a verify-alg, on the given nodes or else on all.
func protectMirror(ctx context.Context, c *shell.Call, name string, nodes []string) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		st, err := c.DaemonStatus(ctx)
		if err != nil {
			return err
		}
		if nodes, err = nodesToFence(st); err != nil {
			return err
		}
	}
	if c.DryRun() {
		c.IO.Printf("The mirror %s would get a shared secret and a verify-alg on %s, unless it has them.\n",
			name, strings.Join(nodes, " and "))
		return nil
	}
	machines := fencesetup.Client{API: client}
	ctx, end, err := c.BeginOperation(ctx)
	if err != nil {
		return err
	}
	defer end()
	protected, err := fencesetup.Protect(ctx, machines, nodes, mirrorParameters(doc, name, c.Now()))
	if err == nil {
		c.IO.Printf("The mirror %s has a shared secret on %s, and its disks can be compared.\n",
			name, strings.Join(protected, " and "))
	}
	return err
}

// mirrorParameters returns the parameters of the primitive that manages a DRBD resource. If there is none, it returns
// only the name, because a template protects a mirror before it creates the primitive.
func mirrorParameters(doc *cib.CIB, name string, now time.Time) map[string]string {
	view := effective.Read(doc.Root(), now)
	for _, r := range view.Resources() {
		if r.Type == "drbd" && view.Params(r, nil)["drbd_resource"] == name {
			return view.Params(r, nil)
		}
	}
	return map[string]string{"drbd_resource": name}
}

// acceptLoss has the remaining disk of a mirror promoted, although it may lack the last writes of a peer that is gone.
// After the user has confirmed that, it takes two steps, whose order matters:
//
//  1. It moves the hold to the remaining disk. The hold is DRBD's location constraint that lets only one node be
//     promoted. The cluster refuses that change until the peer is proven off.
//  2. It tells the agent to force the promotion.
func acceptLoss(ctx context.Context, c *shell.Call, name string) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	if c.Source.PairWaits(ctx) {
		return exit.Errorf(exit.Unsafe, `nothing was changed: the other node may still be running; `+
			`power it off, and run "stonith_admin --confirm NODE" first`)
	}
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	mirror, disk, err := remainingDisk(readiness.Read(doc.Root(), c.Now()).Mirrors(), name)
	if err != nil {
		return err
	}
	c.IO.Printf("Whatever the other machine has written to the mirror %s since %s may be lost.\n",
		name, readiness.Moment(disk.Apart))
	if c.DryRun() {
		return nil
	}
	if err := c.Confirm(ctx, "Go on with the disk of "+disk.Node+" (y/n)? "); err != nil {
		return err
	}
	if err := moveHold(ctx, c, doc, mirror, disk); err != nil {
		return err
	}
	// The agent forces the promotion if the accepted time equals the one since which the disk may lack writes.
	since := disk.Apart.Format(time.RFC3339)
	score := "1" // the agent would set a score only at its next monitor
	noDelay := api.Millis(0)
	for _, update := range []api.AttrUpdate{
		{Node: disk.Node, Name: resources.MirrorLossAccepted.Attribute(name), Value: &since, Dampen: &noDelay},
		{Node: disk.Node, Name: mirror.ScoreAttribute(), Value: &score, Dampen: &noDelay},
	} {
		if err := client.UpdateAttr(ctx, update); err != nil {
			return source.WithExitCode(err)
		}
	}
	c.IO.Printf("The cluster now promotes the disk of %s. "+
		`If the other machine returns, see "Repair a split brain" in the manual.`+"\n", disk.Node)
	return nil
}

// moveHold lets only the node of disk be promoted, also after the peer has returned. It fails if the configuration has
// changed since doc was read.
func moveHold(ctx context.Context, c *shell.Call, doc *cib.CIB, mirror readiness.Mirror, disk readiness.Disk) error {
	version, hold := doc.Version(), pair.NewHold(mirror.Name, mirror.Clone, disk.Node)
	change := source.Change{
		Expect: &version, Client: "crm",
		Comment: fmt.Sprintf("%s: the writes since %s are given up", mirror.Name, readiness.Moment(disk.Apart)),
	}
	if mirror.Holder != "" {
		oldHold := cib.New("rsc_location", "id", hold.ID)
		change.Ops = []cib.Op{{Kind: cib.OpDelete, Section: "constraints", Data: oldHold}}
	}
	change.Ops = append(change.Ops, cib.Op{Kind: cib.OpCreate, Section: "constraints", Data: hold.Element()})
	_, _, err := c.Source.Write(ctx, change)
	return err
}

// remainingDisk returns the named mirror and its only running disk, whose promotion only an administrator can allow. It
// fails if a disk can be promoted anyway, if there are several, or if the disk has no complete copy of the data.
func remainingDisk(all []readiness.Mirror, name string) (m readiness.Mirror, d readiness.Disk, _ error) {
	at := slices.IndexFunc(all, func(m readiness.Mirror) bool { return m.Name == name })
	if at < 0 {
		return m, d, exit.Errorf(exit.NoSuch, `nothing was changed: no DRBD resource named %s is running; `+
			`"drbdadm status" lists them`, name)
	}
	m = all[at]
	for _, d := range m.Disks {
		if d.Promoted || m.MayPromote(d) {
			return m, d, exit.Errorf(exit.Unsatisfied,
				"nothing was changed: the disk of %s can be promoted as it is", d.Node)
		}
	}
	switch {
	case len(m.Disks) > 1:
		return m, d, exit.Errorf(exit.Unsatisfied, `nothing was changed: several nodes run the mirror; `+
			`if they cannot agree, run "crm node standby NODE" for the disk that you give up`)
	case m.Disks[0].Apart.IsZero():
		return m, d, exit.Errorf(exit.Unsatisfied, `nothing was changed: %s has no complete copy of the data; `+
			`bring its peer back, or restore a backup`, m.Disks[0].Node)
	}
	return m, m.Disks[0], nil
}
