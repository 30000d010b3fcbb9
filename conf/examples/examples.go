// Package examples holds the example sites as embedded files. It is only data:
// crm/setup/template/examples defines how they are adapted to another site.
package examples

import "embed"

// Files has the example sites that serve as templates, under their paths in this directory.
//
//go:embed ha-lamp/*.crm ha-lamp/README.md ha-lamp/files lvs-*/*.crm
var Files embed.FS
