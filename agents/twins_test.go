package agents

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/resources"
)

// TestTwinsTakeTheirParameters: a configuration of the heartbeat agent means the same
// here, so every parameter it has is known and has its default, or the difference is on record.
func TestTwinsTakeTheirParameters(t *testing.T) {
	const root = "/usr/lib/ocf"
	r := scripts(t)
	for _, name := range []string{"heartbeat/IPaddr2", "heartbeat/Delay", "heartbeat/Dummy", "heartbeat/Stateful",
		"heartbeat/Filesystem", "heartbeat/IPsrcaddr", "heartbeat/Route", "heartbeat/apache", "heartbeat/exportfs", "heartbeat/mysql", "heartbeat/nfsserver", "heartbeat/nginx", "linbit/drbd"} {
		script := filepath.Join(root, "resource.d", name)
		if _, err := os.Stat(script); err != nil {
			t.Skip("needs the heartbeat agents (packages resource-agents, drbd-utils): ", err)
		}
		asked := id("ocf:" + strings.Replace(name, "/", ":", 1))
		name = filepath.Base(name)
		cmd := exec.Command(script, "meta-data")
		cmd.Env = append(os.Environ(), "OCF_ROOT="+root)
		doc, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		theirs, err := resources.ParseMetadata(doc)
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		doc, err = r.MetaData(t.Context(), asked)
		if err != nil {
			t.Fatal(err)
		}
		ours, err := resources.ParseMetadata(doc)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range theirs.Parameters {
			named := slices.ContainsFunc(ours.DifferencesFrom(asked), func(d resources.Difference) bool { return strings.Contains(d.Text, p.Name) })
			own := ours.Parameter(p.Name)
			switch {
			case named:
			case own == nil:
				t.Errorf("%s has no parameter %s", name, p.Name)
			case own.Default != p.Default && !slices.Contains(equivalent, p.Name):
				t.Errorf("%s: %s is %q by default, want %q", name, p.Name, own.Default, p.Default)
			}
		}
	}
}

// equivalent are the parameters whose default is spelled differently, found on the machine, or without effect.
var equivalent = strings.Fields("state arp_bg configfile httpd binary pid socket enable_creation nfs_init_script unfence_extra_args")
