// Package builtin lists the templates for two machines. It is the only package that knows all of them, so the tests
// that play whole commands, and their golden files, are here.
package builtin

import (
	"systole/crm/cib"
	"systole/crm/cli/template"
	"systole/crm/cli/template/lamp"
	"systole/crm/cli/template/lvs"
	"systole/crm/cli/template/service"
	"systole/crm/cli/template/vip"
	"systole/crm/effective"
)

// Templates are in the order in which crm template lists them.
var Templates = []*template.Template{vip.Template, service.Template, lvs.Template, lamp.Template}

// Configured returns a cluster with what its configuration and its sites say.
func Configured(c template.Cluster, root *cib.Element, view *effective.View) template.Cluster {
	c = c.WithConfiguration(root, view)
	c.Displaced = lamp.Displaced(c)
	return c
}
