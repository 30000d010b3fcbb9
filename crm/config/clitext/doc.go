// Package clitext translates the language of `crm configure` into the configuration section of a CIB, and back. The
// shell (crm/cli/shell), the importers and the console use it. Words, generated ids and layout are those of crmsh 4.4, so that
// both can read the same files.
//
//	primitive web ocf:heartbeat:nginx \
//		params configfile="/etc/nginx/nginx.conf" \
//		op monitor interval=10s
//
// [Draft] is a configuration that is being edited. [Draft.Define] and [Draft.Load] carry out statements, [Draft.Show]
// prints the configuration. What the language cannot express is written as XML after the word xml.
//
// A configuration that is printed and read again must mean the same ([Equivalent]). The order of attributes may change, and
// the ids of parts that nothing refers to. Every other id is printed, unless crmsh would generate the same. The printer
// makes sure of this by reading its own output.
//
// This package never reads files or starts anything. Drafts are not safe for concurrent use.
package clitext
