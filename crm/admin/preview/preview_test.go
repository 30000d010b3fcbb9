package preview

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"systole/crm/admin/source"
	"systole/crm/config/cib"
	"systole/crm/service/inquiry"
)

var now = time.Unix(1_800_000_000, 0).UTC()

// document is a cluster of one node without fencing, with these resources.
func document(t *testing.T, resources string) *cib.Element {
	t.Helper()
	root, err := cib.Parse([]byte(`<cib have-quorum="1" validate-with="pacemaker-3.9"><configuration><crm_config><cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>` +
		`<nodes><node id="1" uname="a"/></nodes><resources>` + resources + `</resources><constraints/></configuration><status>` +
		`<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources/></lrm></node_state></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

const p, q = `<primitive id="p" class="ocf" provider="heartbeat" type="Dummy"/>`, `<primitive id="q" class="ocf" provider="heartbeat" type="Dummy"/>`

// Only what the change brings is shown: p would start with and without it.
func TestOnlyWhatIsNew(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{p, p, "This change would cause no new cluster actions.\n"},
		{"", "", "This change would cause no new cluster actions.\n"},
		{p, p + q, "The cluster would:\n  * Start      q ( a )\n"},
		{p + q, p, "This change would cause no new cluster actions.\n"},
	} {
		got, err := Of(t.Context(), file, inquiry.Case{Before: document(t, c.before), After: document(t, c.after), Now: now})
		if err != nil || got != c.want {
			t.Errorf("from %q to %q: %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

var file = source.At(source.Place{Kind: source.File}, func(string) string { return "" })

func TestOnlyWhatWasShownIsDone(t *testing.T) {
	const startsP, startsQ = "The cluster would:\n  * Start      p ( a )\n", "The cluster would:\n  * Start      q ( a )\n"
	for name, c := range map[string]struct {
		shown, dryRun string
		isDone        bool
	}{
		"the same":                    {startsP, startsP, true},
		"other actions":               {startsQ, startsP, false},
		"a new warning":               {startsP, startsP + "WARNING: b is slow\n", false},
		"another figure":              {startsP + "WARNING: 1 s behind\n", startsP + "WARNING: 2 s behind\n", true},
		"a change at the last moment": {startsQ, startsQ, false},
	} {
		isDone := false
		_, err := RunAsShown(t.Context(), func(ctx context.Context, args []string) (string, error) {
			if slices.Contains(args, "--dry-run") {
				return c.dryRun, nil
			}
			err := CheckConfirmed(ctx, file, inquiry.Case{Before: document(t, ""), After: document(t, p), Now: now})
			isDone = err == nil
			return "", err
		}, []string{"configure"}, c.shown)
		if isDone != c.isDone || errors.Is(err, ErrOutdated) == c.isDone {
			t.Errorf("%s: done: %v; %v", name, isDone, err)
		}
	}
}
