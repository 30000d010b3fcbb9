package keepalived

import (
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// This file imports local_address_group, an extension of keepalived for kernels with the FULLNAT patch. The system
// still configures these source addresses itself, so they do not become resources.

// localGroup returns the key of a local_address_group in translator.addresses, which also holds the virtual_server_groups.
func localGroup(name string) string { return "local_address_group " + name }

// localAddresses turns laddr_group_name into the director's option local=ADDR,ADDR,…, which lists the source addresses.
func (t *translator) localAddresses(s *statement, v *virtual) {
	lines, known := t.addresses[localGroup(s.arg(0))]
	if !known {
		t.unsupported(s, "there is no local_address_group %q", s.arg(0))
		return
	}
	var pool []string
	for _, l := range lines {
		first, last, err := addressRange(l.keyword())
		if err != nil {
			t.unsupported(l, "%v", err)
			continue
		}
		for a := first; a.IsValid() && !last.Less(a) && len(pool) < maxRange; a = a.Next() {
			pool = append(pool, a.String())
		}
		v.options = append(v.options, importer.Word{At: l.at, Text: "address", Silent: true})
	}
	v.options = v.options.With(importer.Word{At: s.at, Text: "local=" + strings.Join(pool, ",")})
	t.report.Changed(s.at, "each director uses only the local addresses that are on its own interfaces; without the TOA module, real servers will no longer see the client's address")
}

// sharePools gives each service the local addresses from all files, because all directors now share one configuration.
func sharePools(sites []*site) {
	options := map[string][]*importer.Word{}
	for _, s := range sites {
		for _, v := range s.services {
			if i := v.Lines[0].Option("local"); i >= 0 {
				options[v.Name()] = append(options[v.Name()], &v.Lines[0][i])
			}
		}
	}
	for _, words := range options {
		var pool []string
		for _, w := range words {
			for part := range strings.SplitSeq(strings.TrimPrefix(w.Text, "local="), ",") {
				if !slices.Contains(pool, part) {
					pool = append(pool, part)
				}
			}
		}
		for _, w := range words {
			w.Text = "local=" + strings.Join(pool, ",")
		}
	}
}

// changesPort reports whether a forwarding method can send to another port than the service's.
func changesPort(method importer.Statement) bool {
	return method[0].Text == "forward=masq" || method[0].Text == "forward=fullnat"
}
