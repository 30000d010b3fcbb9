package shell

import (
	"context"

	"systole/crm/admin/change"
	"systole/crm/cli/tools"
	"systole/crm/config/cib"
)

// This file lets commands of other packages store settings in node attributes. All functions honour --dry-run and -w.

// SetOnNodes sets an attribute of the nodes in Args. A last word "reboot" makes it transient, as for crm node standby.
func (c *Call) SetOnNodes(ctx context.Context, name, value string) error {
	run := setNodeFlag(c.name, name, value)
	return run(ctx, c)
}

// DeleteOnNodes deletes a permanent attribute of the nodes in Args.
func (c *Call) DeleteOnNodes(ctx context.Context, name string) error {
	return c.update(ctx, c.name, func(root *cib.Element) (*cib.Element, error) {
		for _, node := range c.Args {
			n, err := mustBeNode(root, node)
			if err != nil {
				return nil, err
			}
			root = change.With(root, n, change.DeleteAll(n, change.NodeAttr(n.ID(), name, false)))
		}
		return root, nil
	})
}

// ClearOnNodes deletes both the permanent and the transient attribute of the nodes in Args.
func (c *Call) ClearOnNodes(ctx context.Context, name string) error {
	err := c.withoutWait(func() error { return c.DeleteOnNodes(ctx, name) })
	if err != nil || c.opts.dryRun {
		return err
	}
	return c.runAndAwait(ctx, func() error {
		for _, node := range c.Args {
			err := c.runTool(ctx, "crm_attribute", tools.CrmAttribute, "-N", node, "-l", "reboot", "-n", name, "-D")
			if err != nil {
				return err
			}
		}
		return nil
	})
}
