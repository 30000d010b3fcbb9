package controld

import (
	"context"
	"errors"
	"slices"
	"testing"

	"systole/resources"
)

// These tests never reach the kernel; integration/lab/gfs2 does.

func TestParameters(t *testing.T) {
	for _, tt := range []struct {
		name, value string
		ok          bool
	}{
		{"args", "-s 0", true}, {"args", "-q0 -s1", true}, {"args", "-f 0", false},
		{"daemon", "/usr/sbin/dlm_controld", true}, {"daemon", "dlm_controld.pcmk", true}, {"daemon", "gfs_controld", false},
		{"allow_stonith_disabled", "no", true}, {"allow_stonith_disabled", "true", false},
	} {
		got := Agent{}.Execute(t.Context(), resources.Op{Action: resources.ActionValidateAll, Params: map[string]string{tt.name: tt.value}})
		if (got.Code == resources.OK) != tt.ok || slices.Contains(got.Wrong, tt.name) == tt.ok {
			t.Errorf("%s=%s: %+v", tt.name, tt.value, got)
		}
	}
}

type unfenced struct{ Service }

func (unfenced) Obstacle() error { return errors.New("no fencing") }

func TestStartNeedsAClusterThatFences(t *testing.T) {
	for a, want := range map[Agent]resources.Code{{}: resources.ErrInstalled, {unfenced{}}: resources.ErrConfigured} {
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // so that no module is loaded if the refusal is broken
		if got := a.Execute(ctx, resources.Op{Action: resources.ActionStart}); got.Code != want {
			t.Errorf("%+v: %+v, want %d", a, got, want)
		}
	}
}
