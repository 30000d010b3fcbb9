// Package builtin lists the templates that can be applied to a cluster. It is the only package that imports all of
// them, so the tests of whole commands and their golden files are here.
package builtin

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/lamp"
	"systole/crm/setup/template/lvs"
	"systole/crm/setup/template/service"
	"systole/crm/setup/template/vip"
)

// Templates are in the order in which crm template lists them.
var Templates = []*template.Template{vip.Template, service.Template, lvs.Template, lamp.Template}

// Find returns the template with a name.
func Find(name catalog.Template) (_ *template.Template, known bool) {
	if i := slices.IndexFunc(Templates, func(t *template.Template) bool { return t.Name == name }); i >= 0 {
		return Templates[i], true
	}
	return nil, false
}

// Configured completes a snapshot from the CIB, including the field that only package lamp can compute.
func Configured(c template.Cluster, root *cib.Element, view *effective.View) template.Cluster {
	c = c.WithConfiguration(root, view)
	c.Displaced = lamp.Displaced(c)
	return c
}
