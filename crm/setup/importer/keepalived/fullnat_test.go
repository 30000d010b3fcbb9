package keepalived_test

import (
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/importertest"
	"systole/crm/setup/importer/keepalived"
)

func TestFullNAT(t *testing.T) {
	source := func(node, pool, more string) keepalived.Source {
		return keepalived.Source{Node: node, File: importer.File{Name: node, Text: "local_address_group own {\n" + pool + "\n}\n" +
			"virtual_server 192.0.2.10 80 {\n lb_kind FNAT\n protocol TCP\n laddr_group_name own\n" + more + "\n real_server 10.0.0.11 8080 {\n}\n sorry_server 10.0.0.19 81\n}\n"}}
	}
	a, b := source("a", "10.1.0.1\n10.1.0.4-6", ""), source("b", "10.1.0.2\n10.1.0.5", "")
	r := keepalived.Import(a, b)
	importertest.Check(t, r, a.File, b.File)
	importertest.Expect(t, r, "forward=fullnat local=10.1.0.1,10.1.0.4,10.1.0.5,10.1.0.6,10.1.0.2 ", "real 10.0.0.11:8080", "sorry 10.0.0.19:81", "taken over +10.1.0.2", " 0 not supported")

	a = source("a", "10.1.0.0/24", "syn_proxy")
	r = keepalived.Import(a)
	importertest.Check(t, r, a.File)
	importertest.Expect(t, r, "forward=fullnat panic", "not supported +laddr_group_name", "not supported +syn_proxy")
}
