package cmdtree

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// A part that a template renames or adds must still belong to its site, or health would stop warning of it.
func TestEachTemplateSetsUpOneService(t *testing.T) {
	const farm = "lamp-pair web=nginx app=own nodes=a,b webs=a,c php=d share-address=10.77.0.99 " +
		"machines=a/10.77.0.1/eth0,b/10.77.0.2/eth0,c/10.77.0.3/eth0,d/10.77.0.4/eth0"
	for arguments, want := range map[string]string{
		"vip":                    "vip of vip, addresses: 1",
		"vip name=dns":           "dns of vip-dns, addresses: 1",
		"vip runs=once":          "site of vip, addresses: 1",
		"vip runs=once name=dns": "dns of vip-dns, addresses: 1",
		"lvs-pair":               "site of lvs-pair, addresses: 1",
		"service name=pg":        "pg of service-pg, addresses: 1",
		"lamp-pair":              "site of lamp-pair, addresses: 1",
		farm:                     "site of lamp-pair, addresses: 2",
		farm + " directors=c,d":  "site of lamp-pair, addresses: 2",
	} {
		s := rendered(t, arguments)
		var got []string
		for _, v := range catalog.Read(s) {
			got = append(got, fmt.Sprintf("%s of %s, addresses: %d", v.Name, v.Site.Key(), len(v.Addresses(s.Evaluator()))))
		}
		if !slices.Equal(got, []string{want}) {
			t.Errorf("crm template %s: the services are %q, want %q", arguments, got, want)
		}
	}
}

// rendered returns a cluster with the configuration that crm template prints.
func rendered(t *testing.T, arguments string) *status.Status {
	t.Helper()
	var out, errors strings.Builder
	env := map[string]string{"SYSTOLE_SOCKET": filepath.Join(t.TempDir(), "none")}
	stdio := &cli.IO{In: strings.NewReader(""), Out: &out, Err: &errors, Name: "crm",
		Env: func(name string) string { return env[name] }}
	if Run(t.Context(), stdio, strings.Fields("template "+arguments)) != 0 {
		t.Fatalf("crm template %s: %s", arguments, &errors)
	}
	_, text, _ := strings.Cut(out.String(), "\nconfigure\n")
	text, _, _ = strings.Cut(text, "\ncommit\n")
	root := cib.Empty().Root()
	draft := clitext.NewDraft(root.Child("configuration"))
	if err := draft.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatalf("crm template %s: %v", arguments, err)
	}
	return status.Unpack(root.WithChildren(draft.Configuration(), root.Child("status")), time.Now())
}
