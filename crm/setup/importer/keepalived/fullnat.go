package keepalived

import (
	"slices"
	"strings"

	"systole/crm/setup/importer"
)

// This file imports local_address_group, an extension of keepalived for kernels with the FULLNAT patch. With FULLNAT,
// a director (load balancer) forwards each connection from one of its own "local addresses":
//
//	local_address_group pool { 10.0.0.5-6 }
//	virtual_server ... { laddr_group_name pool }    becomes    virtual ... local=10.0.0.5,10.0.0.6
//
// The system still configures these addresses itself, so they do not become resources.

// localGroup returns the key of a local_address_group in translator.addresses,
// which also holds the virtual_server_groups.
func localGroup(name string) string { return "local_address_group " + name }

// localAddresses turns laddr_group_name into the director's option local=ADDR,ADDR,…, which lists the source addresses.
func (t *translator) localAddresses(s *statement, v *virtual) {
	lines, known := t.addresses[localGroup(s.arg(0))]
	if !known {
		t.unsupported(s, "there is no local_address_group %q", s.arg(0))
		return
	}
	var pool []string
	for _, line := range lines {
		first, last, err := addressRange(line.keyword())
		if err != nil {
			t.unsupported(line, "%v", err)
			continue
		}
		for a := first; a.IsValid() && !last.Less(a) && len(pool) < maxRange; a = a.Next() {
			pool = append(pool, a.String())
		}
		v.markImported(line)
	}
	v.options = v.options.With(importer.Word{At: s.at, Text: "local=" + strings.Join(pool, ",")})
	t.report.Changed(s.at, "each director uses only the local addresses that are on its own interfaces; "+
		"without the TOA module, real servers will no longer see the client's address")
}

// markImported makes the report count a line of the group as imported. It adds a word that is never written.
func (v *virtual) markImported(line *statement) {
	v.options = append(v.options, importer.Word{At: line.at, Text: "address", Silent: true})
}

// sharePools gives each service the local addresses from all files, because all directors now share one configuration.
func sharePools(sites []*site) {
	localOptions := map[string][]*importer.Word{} // by service: its word local=... in each file, to be changed in place
	for _, file := range sites {
		for _, service := range file.services {
			virtualLine := service.Lines[0]
			if i := virtualLine.Option("local"); i >= 0 {
				localOptions[service.Name()] = append(localOptions[service.Name()], &virtualLine[i])
			}
		}
	}
	for _, words := range localOptions {
		var pool []string
		for _, w := range words {
			for address := range strings.SplitSeq(strings.TrimPrefix(w.Text, "local="), ",") {
				if !slices.Contains(pool, address) {
					pool = append(pool, address)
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
	forward := method[0].Text
	return forward == "forward=masq" || forward == "forward=fullnat"
}
