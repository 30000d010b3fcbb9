package foreign

import (
	"fmt"
	"strings"
	"testing"
)

// version returns the version of the configuration.
func (s *site) version() string {
	s.Helper()
	return s.sh(s.Nodes[0], `cibadmin --query | head -n 1 | grep -o '[a-z_]*epoch="[0-9]*"'`)
}

// twice runs a script that configures the group "web" on b. Its second run must say that it has nothing to do, and do nothing.
func (s *site) twice(script, idle string) {
	s.Helper()
	a, b := s.Nodes[0], s.Nodes[1]
	if out := s.sh(a, script); strings.Contains(out, idle) {
		s.Fatalf("the first run does nothing:\n%s", out)
	}
	s.await(b, "ip -brief address show eth0", "10.77.0.100")
	s.await(b, "crm_resource --locate --resource site", "running on: b")
	s.await(b, "crm_resource --resource site --get-parameter fake", "^two words\n$")
	s.flawless()
	before := s.version()
	if out := s.sh(a, script); !strings.Contains(out, idle) {
		s.Errorf("the second run has work to do:\n%s", out)
	}
	if after := s.version(); after != before {
		s.Errorf("the second run changes the version from\n%sto\n%s", before, after)
	}
}

// cs_order is left out: it looks for a score where crm and crmsh write a kind, so it reports a change in each run.
func TestPuppet(t *testing.T) {
	s := begin(t, "/usr/bin/puppet", "/usr/share/puppet/modules/corosync", agents+"heartbeat/Dummy")
	s.write(s.Nodes[0], "/tmp/site.pp", `
		Cs_property { provider => crm }
		Cs_rsc_defaults { provider => crm }
		Cs_primitive { ensure => present, provider => crm, primitive_class => ocf, provided_by => heartbeat }
		cs_property { 'stonith-enabled': value => 'false' }
		-> cs_rsc_defaults { 'resource-stickiness': value => '100' }
		-> cs_primitive { 'ip':
			primitive_type => 'IPaddr2',
			parameters => { 'ip' => '10.77.0.100', 'cidr_netmask' => '24' },
			operations => { 'monitor' => { 'interval' => '10s', 'timeout' => '180s' } },
		}
		-> cs_primitive { 'site': primitive_type => 'Dummy', parameters => { 'fake' => 'two words' } }
		-> cs_primitive { 'cache': primitive_type => 'Dummy' }
		-> cs_group { 'web': provider => crm, primitives => ['ip', 'site'] }
		-> cs_clone { 'caches': provider => crm, primitive => 'cache', clone_max => 3 }
		-> cs_location { 'web-on-b': provider => crm, primitive => 'web', node_name => 'b', score => 'INFINITY' }
		-> cs_colocation { 'web-with-cache': provider => crm, primitives => ['caches', 'web'] }`)
	// The detailed status is 0 without changes and 2 with them; the others mean a failure.
	s.twice(`puppet apply --color=false --detailed-exitcodes /tmp/site.pp && echo no changes || test $? = 2`, "no changes")
}

// Each task looks first, as playbooks without a module for pcs do. The last one edits a copy and pushes the difference.
func TestAnsible(t *testing.T) {
	s := begin(t, "/usr/bin/ansible-playbook", "/usr/sbin/pcs", agents+"heartbeat/Dummy")
	s.listNodes()
	s.write(s.Nodes[0], "/tmp/site.yml", `
- hosts: localhost
  gather_facts: false
  tasks:
    - shell: "{{ item.has }} || { {{ item.make }} && echo made; }"
      register: step
      changed_when: "'made' in step.stdout_lines"
      loop:
        - has: "pcs property config | grep 'stonith-enabled: false'"
          make: pcs property set stonith-enabled=false
        - has: pcs resource config ip
          make: pcs resource create ip IPaddr2 ip=10.77.0.100 cidr_netmask=24 --group web
        - has: pcs resource config site
          make: pcs resource create site ocf:heartbeat:Dummy fake='two words' --group web
        - has: pcs constraint location config --full | grep location-web-b
          make: pcs constraint location web prefers b
    - shell: |
        set -e
        pcs cluster cib /tmp/old.xml
        cp /tmp/old.xml /tmp/new.xml
        pcs -f /tmp/new.xml resource defaults update resource-stickiness=100
        pcs -f /tmp/new.xml resource meta web priority=5
        pcs cluster cib-push /tmp/new.xml diff-against=/tmp/old.xml
      register: push
      changed_when: "'CIB updated' in push.stdout"`)
	s.twice("ansible-playbook --connection local --inventory localhost, /tmp/site.yml", "changed=0")
}

// listNodes gives pcs on the first node the file from which it takes the names of the nodes.
func (s *site) listNodes() {
	s.Helper()
	var nodes strings.Builder
	for i, n := range s.Nodes {
		fmt.Fprintf(&nodes, "node {\nname: %s\nnodeid: %d\nring0_addr: %[1]s\n}\n", n.Name, i+1)
	}
	s.sh(s.Nodes[0], "mkdir -p /etc/corosync")
	s.write(s.Nodes[0], "/etc/corosync/corosync.conf", "totem {\ncluster_name: demo\n}\nnodelist {\n"+nodes.String()+"}")
}
