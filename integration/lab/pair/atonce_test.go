package pair

import (
	"testing"

	"systole/integration/lab"
)

// TestLampAtOnce applies the template on both machines at the same time, as Ansible would. One finishes while the other formats its disk.
func TestLampAtOnce(t *testing.T) {
	m, template := mirrored(t)
	command := template[0].Command + " --yes address=" + address.String()
	m.must(m.Each(m.Nodes, func(n *lab.Node) error {
		output, err := m.try(n, command)
		t.Logf("%s# %s\n%s", n.Name, command, output)
		return err
	}))
	for _, n := range m.Nodes {
		m.run(n, command+" > said; grep 'nothing changed' said; grep 'The site is running' said")
	}
}
