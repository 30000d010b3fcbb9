package verify

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// matchingFindings are the findings about a configuration of three nodes that are such, without asking agents.
func matchingFindings(t *testing.T, text string, such func(Finding) bool) (found []string) {
	t.Helper()
	d := clitext.NewDraft(nil)
	if err := d.Load("node a\nnode b\nnode third\nprimitive pdu stonith:fence_pdu\nprimitive d Dummy\n"+text+"\n", clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	root := cib.Empty().Root().WithChildren(d.Configuration(), cib.New("status"))
	for _, f := range append(Check(t.Context(), root, nil), MigrationFindings(root)...) {
		if such(f) {
			found = append(found, f.String())
		}
	}
	return found
}

func TestAbilities(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		want       []string
	}{
		{"promotable unit", "primitive x systemd:nginx\nclone c x meta promotable=true", []string{"error: x: c is promotable, but its agent"}},
		{"promotable group with a script", "primitive x lsb:nginx\ngroup g d x\nms c g", []string{"error: x: c is promotable"}},
		{"member that is not to be promoted", "primitive x lsb:nginx meta promotable=false\ngroup g d x\nms c g", nil},
		{"unique scripts", "primitive x lsb:nginx\nclone c x meta globally-unique=true", []string{"warning: c: globally-unique=true is ignored"}},
		{"unique units", "primitive x systemd:nginx\ngroup g d x\nclone c g meta globally-unique=true", []string{"warning: c: globally-unique=true is ignored"}},
		{"unique agents", "clone c d meta globally-unique=true", nil},
		{"anonymous twice on a node", "clone c d meta globally-unique=false clone-node-max=2", []string{"warning: c: clone-node-max=2 is ignored"}},
		{"notified unit", "primitive x systemd:nginx\nclone c x meta notify=true", []string{"warning: x: notify=true has no effect"}},
		{"migrating unit", "primitive x systemd:nginx meta allow-migrate=true", []string{"warning: x: allow-migrate=true is set, but systemd:nginx is not an OCF agent"}},
	} {
		if got := matchingFindings(t, tt.text, func(Finding) bool { return true }); !slices.EqualFunc(got, tt.want, strings.HasPrefix) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Each thing that does not work here is named once, with its remedy.
func TestForeign(t *testing.T) {
	for text, remedy := range map[string]string{
		"primitive x ocf:pacemaker:remote\nnode x:remote": "crm cluster join",
		"node x:remote":                         "crm cluster join",
		"primitive x Dummy meta remote-node=vm": "crm cluster join",
		"bundle x docker image=httpd network control-port=3121 primitive d":                          "ocf:heartbeat:podman",
		"primitive x stonith:external/sbd":                                                           "stonith:fence_sbd",
		"primitive x stonith:fence_sbd":                                                              "one to three shared disks",
		"primitive x stonith:fence_sbd params devices=/dev/sdb\nproperty have-watchdog=true":         "",
		"property have-watchdog=true stonith-watchdog-timeout=10":                                    "set watchdog",
		"property have-watchdog=true":                                                                "set watchdog",
		"property stonith-watchdog-timeout=10":                                                       "set watchdog",
		"primitive x stonith:fence_watchdog":                                                         "a pair also needs a witness",
		"primitive x stonith:external/ipmi":                                                          "crm ra list stonith",
		"primitive x ocf:pacemaker:controld":                                                         "",
		"primitive x systemd:dlm.service":                                                            "ocf:systole:controld",
		"rsc_template t ocf:heartbeat:lvmlockd\nprimitive x @t":                                      "NFS",
		"primitive x Filesystem params fstype=ocfs2":                                                 "NFS",
		"primitive x LVM-activate params vg_access_mode=lvmlockd":                                    "NFS",
		"primitive x Filesystem params fstype=OCFS2":                                                 "NFS",
		"primitive x Filesystem params fstype=gfs2":                                                  "ocf:systole:controld",
		"primitive x ocf:pacemaker:controld\nprimitive y stonith:fence_scsi meta provides=unfencing": "cuts the power",
		"primitive x stonith:fence_mpath":                                                            "provides=unfencing",
		"primitive x stonith:fence_scsi meta provides=unfencing":                                     "",
		"primitive x ClusterMon params extra_options='-r -T root'":                                   "alert",
		"primitive x ClusterMon params extra_options='-r -E /bin/tell'":                              "",
		"primitive x ocf:pacemaker:booth-site":                                                       "crm site ticket",
		"primitive x ocf:booth:geostore":                                                             "crm site ticket",
		"primitive x systemd:booth@booth":                                                            "crm site ticket",
		"primitive x systemd:boothill":                                                               "",
		"primitive x upstart:cron":                                                                   "systemd unit",
		"primitive x systemd:corosync-qdevice":                                                       "delete",
		"primitive x Filesystem params fstype=xfs\nprimitive y systemd:remote":                       "",
	} {
		got := matchingFindings(t, text, func(f Finding) bool { return f.Foreign })
		if remedy == "" && got != nil || remedy != "" && (len(got) != 1 || !strings.Contains(got[0], remedy)) {
			t.Errorf("%s: %q, want %q", text, got, remedy)
		}
	}
}
