package shell_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"systole/agents"
	"systole/crm/admin/verify"
	"systole/crm/cli/ra"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

// definition finds what decides a timeout, in a script or among the commands of a page.
var definition = regexp.MustCompile(`(?m)^\s*(?:crm (?:-\w+ )*configure )?((?:primitive \S+ (?:\w+:|@)|rsc_template |clone \S+ \S+ +(?:meta|\\)|ms |group |op_defaults )(?:.*\\\n)*.*)`)

// Every primitive in the examples, and so in the templates, and on the pages has the timeouts that its agent advises. Where an
// agent of another provider has a twin among ours, that counts too: it runs on machines without the other one.
func TestExamplesHaveAdvisedTimeouts(t *testing.T) {
	installed := ra.Open(false).Metadata
	twin := func(ctx context.Context, id resources.AgentID) (*resources.Metadata, error) {
		if id.Class == resources.ClassOCF && slices.Contains(agents.Native(), id.Type) {
			id.Provider = agents.NativeProvider
		}
		return installed(ctx, id)
	}
	primitives := 0
	visit := func(path string, _ fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || ext != ".crm" && ext != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		d := clitext.NewDraft(nil)
		for _, m := range definition.FindAllStringSubmatch(string(text), -1) {
			// A page may name members that it does not define, or have a sentence that begins like a statement.
			if err := d.Load(m[1], clitext.LoadUpdate); err != nil && strings.HasPrefix(m[1], "primitive") {
				t.Errorf("%s: %v", path, err)
			}
		}
		root := cib.Empty().Root().WithChildren(d.Configuration())
		primitives += len(verify.Primitives(root))
		for _, f := range slices.Concat(verify.Timeouts(t.Context(), root, installed), verify.Timeouts(t.Context(), root, twin)) {
			t.Errorf("%s: %v", path, f)
		}
		return err
	}
	for _, top := range []string{"README.md", "docs", "conf/examples"} {
		if err := filepath.WalkDir("../../../"+top, visit); err != nil {
			t.Fatal(err)
		}
	}
	if primitives < 100 {
		t.Errorf("only %d primitives were found", primitives)
	}
}
