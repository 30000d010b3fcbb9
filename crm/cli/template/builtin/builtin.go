// Package builtin lists the templates that can be applied to a cluster. It is the only package that imports all of
// them, so the tests of whole commands and their golden files are here.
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

// Configured completes a snapshot from the CIB, including the field that only package lamp can compute.
func Configured(c template.Cluster, root *cib.Element, view *effective.View) template.Cluster {
	c = c.WithConfiguration(root, view)
	c.Displaced = lamp.Displaced(c)
	return c
}
