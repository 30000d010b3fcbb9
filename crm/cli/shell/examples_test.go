package shell_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
)

// The LVS examples load as they stand into the cluster they are written for, and verify.
func TestExamplesOfLVS(t *testing.T) {
	files, err := filepath.Glob("../../../conf/examples/lvs-*/*.crm")
	if err != nil || len(files) < 5 {
		t.Fatalf("%d examples: %v", len(files), err)
	}
	for _, example := range files {
		if strings.Contains(example, "lvs-gfs2") { // its files belong together
			continue
		}
		t.Run(filepath.Base(filepath.Dir(example))+"/"+filepath.Base(example), func(t *testing.T) {
			if errs := load(t, []string{"director-a", "director-b", "web-1", "web-2"}, example); errs != "" {
				t.Error(errs)
			}
		})
	}
}

func TestExampleOfGFS2(t *testing.T) {
	dir := "../../../conf/examples/lvs-gfs2/"
	for line := range strings.Lines(load(t, []string{"director-a", "director-b", "web-1", "web-2"}, dir+"fencing.crm", dir+"gfs2.crm", dir+"site.crm")) {
		if !missingPackage(line) {
			t.Error(line)
		}
	}
}

// The site of HA LAMP loads and verifies.
func TestExampleOfHALAMP(t *testing.T) {
	dir := "../../../conf/examples/"
	six := []string{"director-a", "director-b", "web-1", "web-2", "store-a", "store-b"}
	errs := load(t, six, dir+"ha-lamp/fencing.crm", dir+"ha-lamp/site.crm")
	for line := range strings.Lines(errs) {
		if !missingPackage(line) {
			t.Error(line)
		}
	}
}

// The variants of the site on three machines load and verify.
func TestExamplesOfThree(t *testing.T) {
	files, err := filepath.Glob("../../../conf/examples/ha-lamp-three/*.crm")
	if err != nil || len(files) < 3 {
		t.Fatalf("%d examples: %v", len(files), err)
	}
	for _, example := range files {
		t.Run(filepath.Base(example), func(t *testing.T) {
			for line := range strings.Lines(load(t, []string{"n1", "n2", "n3"}, "../../../conf/examples/stonith.crm", example)) {
				if !missingPackage(line) {
					t.Error(line)
				}
			}
		})
	}
}

var notInstalled = regexp.MustCompile(`^WARNING: [^:]+: agent (ocf:(\w+)|stonith):\S+ is not installed`)

// missingPackage reports a warning that is this machine's fault and not the example's: it names an agent
// of a package of which nothing is installed here.
func missingPackage(line string) bool {
	m := notInstalled.FindStringSubmatch(line)
	if m == nil {
		return false
	}
	agents := "/usr/sbin/fence_*"
	if m[2] != "" {
		agents = "/usr/lib/ocf/resource.d/" + m[2] + "/*"
	}
	found, err := filepath.Glob(agents)
	return err == nil && len(found) == 0
}

// load runs scripts on a new cluster of some nodes, verifies, and returns the errors printed.
func load(t *testing.T, nodes []string, scripts ...string) string {
	t.Helper()
	var cib strings.Builder
	cib.WriteString(`<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes>`)
	for i, n := range nodes {
		fmt.Fprintf(&cib, `<node id="%d" uname="%s"/>`, i+1, n)
	}
	cib.WriteString(`</nodes><resources/><constraints/></configuration><status/></cib>`)
	file := filepath.Join(t.TempDir(), "cib.xml")
	if err := os.WriteFile(file, []byte(cib.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	calls := [][]string{}
	for _, s := range scripts {
		calls = append(calls, []string{"-f", s})
	}
	var all bytes.Buffer
	for _, args := range append(calls, []string{"verify"}) {
		var out, errs bytes.Buffer
		io := cli.IO{In: bytes.NewReader(nil), Out: &out, Err: &errs, Name: "crm", Env: func(name string) string {
			return map[string]string{"CIB_file": file, "HOME": t.TempDir(), "PATH": os.Getenv("PATH")}[name]
		}}
		if rc := cmdtree.Run(context.Background(), &io, args); rc != 0 {
			t.Errorf("crm %v: status %d\n%s%s", args, rc, out.String(), errs.String())
		}
		all.Write(errs.Bytes())
	}
	return all.String()
}
