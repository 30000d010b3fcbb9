package three

import (
	"context"
	"os"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/scenario"
)

func TestMain(m *testing.M) { lab.Main(m) }

// fullEnv is 1 to test all variants, which takes long.
const fullEnv = "SYSTOLE_LONG"

// TestThree tests each variant of the site with the same faults.
func TestThree(t *testing.T) {
	if os.Getenv(fullEnv) != "1" {
		t.Skip("the variants of the site take 20 minutes: make lab LONG=1")
	}
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) { playStory(t, lab.New(t), v, (*site).play) })
	}
}

// TestOnePowerCut is the shortest story with all parts of a site: the machine with the address, the director and the database
// loses its power while the editor writes.
func TestOnePowerCut(t *testing.T) {
	playStory(t, lab.New(t), variants[0], func(_ *site, t *scenario.Story) {
		active := t.Active("store-ip")
		_, err := active.Shell(t.Context(), "crm -w configure delete store-apart; crm -w configure location director-here directors rule role=Promoted 5000: '#uname' eq "+active.Name)
		t.Must("the director joins the database", err)
		t.Eventually("the address follows", func(context.Context) bool { return t.Active("vip") == active })
		t.Play(t.PowerCut("the machine with director and database", active, newStorage))
	})
}
