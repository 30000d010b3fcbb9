// Package builtin lists the templates that can be applied to a cluster. It is the only package that imports all of
// them, so the tests of whole commands and their golden files are here.
package builtin

import (
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/setup/template"
	"systole/crm/setup/template/lamp"
	"systole/crm/setup/template/lvs"
	"systole/crm/setup/template/service"
	"systole/crm/setup/template/vip"
)

// Templates are in the order in which crm template lists them.
var Templates = []*template.Template{vip.Template, service.Template, lvs.Template, lamp.Template}

// Configured completes a snapshot from the CIB, including the field that only package lamp can compute.
func Configured(c template.Cluster, root *cib.Element, view *effective.View) template.Cluster {
	c = c.WithConfiguration(root, view)
	c.Displaced = lamp.Displaced(c)
	return c
}
