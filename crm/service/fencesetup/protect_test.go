package fencesetup

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"strings"
	"testing"
)

// protecting is a world whose daemons know the scripts of [Protect], except on the node older.
type protecting struct {
	*world
	failing string // the node on which the file cannot be made private
}

func (p protecting) Run(ctx context.Context, node string, s Script) (string, error) {
	switch {
	case s.Name == "mirror-hide" && node == p.failing:
		return "", fs.ErrPermission
	case s.Name == "mirror-protect":
		s.Name = "mirror-adjust"
	}
	return p.world.Run(ctx, node, s)
}

func (p protecting) protect(t *testing.T) error {
	_, err := Protect(t.Context(), p, []string{"a", "b"}, map[string]string{"drbd_resource": "site"})
	return err
}

func (p protecting) liveSecret(node string) string {
	return side{dump: p.state[node+" live"]}.setting("site", "shared-secret")
}

func TestProtectGivesBothSidesOneSecret(t *testing.T) {
	p, other := protecting{world: newWorld()}, protecting{world: newWorld()}
	if err := errors.Join(p.protect(t), other.protect(t)); err != nil {
		t.Fatal(err)
	}
	secret := p.liveSecret("a")
	if len(secret) < 26 || secret != p.liveSecret("b") || secret == other.liveSecret("a") || !strings.Contains(p.state["b live"], "verify-alg") {
		t.Fatalf("%v", p.state)
	}
	before := maps.Clone(p.state)
	p.state["b/site.res"], p.state["b live"] = unfenced, unfenced // the machine is replaced
	if err := p.protect(t); err != nil || !maps.Equal(p.state, before) {
		t.Errorf("%v, %v", err, p.state)
	}
}

// Sides that disagree would not reconnect.
func TestProtectChangesAllSidesOrNone(t *testing.T) {
	p := protecting{newWorld(), "b"}
	if err := p.protect(t); !errors.Is(err, fs.ErrPermission) || !maps.Equal(p.state, newWorld().state) {
		t.Errorf("with a file that stays readable: %v, %v", err, p.state)
	}
	for lost := 1; ; lost++ {
		p := protecting{world: newWorld()}
		p.lostIn = lost
		if p.protect(t) == nil {
			return
		}
		if !maps.Equal(p.state, newWorld().state) {
			t.Errorf("after answer %d was lost: %v", lost, p.state)
		}
	}
}
