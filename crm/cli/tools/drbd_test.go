package tools

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/drbd"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/crm/service/apiserver"
)

// twoSides is a mirror on a, promoted, and b.
const twoSides = `<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="5" num_updates="7" admin_epoch="1" have-quorum="1"><configuration>
<crm_config/><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
<resources><clone id="disks"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
<primitive id="disk" class="ocf" provider="systole" type="drbd"><instance_attributes id="i"><nvpair id="i1" name="drbd_resource" value="r0"/></instance_attributes></primitive></clone></resources>
<constraints/></configuration><status>
<node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources><lrm_resource id="disk" class="ocf" provider="systole" type="drbd">
<lrm_rsc_op id="disk_last_0" operation_key="disk_promote_0" operation="promote" interval="0" call-id="3" rc-code="0" op-status="0" transition-key="3:1:0:0f" transition-magic="0:0;3:1:0:0f"/></lrm_resource></lrm_resources></lrm></node_state>
<node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources><lrm_resource id="disk" class="ocf" provider="systole" type="drbd">
<lrm_rsc_op id="disk_last_0" operation_key="disk_start_0" operation="start" interval="0" call-id="3" rc-code="0" op-status="0" transition-key="3:1:0:0f" transition-magic="0:0;3:1:0:0f"/></lrm_resource></lrm_resources></lrm></node_state>
</status></cib>`

// What the cluster knows of a when its power has gone, before and after the proof.
const (
	aOnline = `uname="a" in_ccm="true" crmd="online" join="member" expected="member"`
	aLost   = `uname="a" in_ccm="false" crmd="offline" join="down" expected="member" unproven="true"`
	aSilent = `uname="a" in_ccm="false" crmd="offline" join="down" expected="down"`
)

// Disks as drbdsetup prints them.
const (
	diskWhole = "exists resource name:r0 role:Secondary\nexists device name:r0 minor:0 disk:UpToDate\nexists peer-device replication:Established peer-disk:UpToDate\nexists -\n"
	diskAlone = "exists resource name:r0 role:Secondary\nexists device name:r0 minor:0 disk:UpToDate\nexists peer-device replication:Off peer-disk:DUnknown\nexists -\n"
)

// side is one side of the mirror, where DRBD calls its handlers.
type side struct {
	*story
	kernel drbd.Tools
}

func newSide(t *testing.T, own, cib, disk string) side {
	t.Helper()
	s := side{story: newStory(t)}
	dir := t.TempDir()
	s.kernel = drbd.Tools{Setup: filepath.Join(dir, "drbdsetup"), Kernel: filepath.Join(dir, "version")}
	peer := "b"
	if own == peer {
		peer = "a"
	}
	s.env["CRM_meta_on_node"], s.env["DRBD_RESOURCE"], s.env["DRBD_PEERS"] = own, "r0", peer
	for path, text := range map[string]string{
		s.path: cib, s.kernel.Kernel: "version: 8.4.11\n", filepath.Join(dir, "disk"): disk,
		s.kernel.Setup: "#!/bin/sh\ncase $1 in show) echo 'ping-int 0; ping-timeout 1; timeout 1;' ;; *) cat " + dir + "/disk ;; esac\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s side) fence(code int, why string) {
	s.t.Helper()
	s.play(drbdHandler("drbd-fence-peer", "", mirror.fence, s.kernel).Run, step{"", code, why})
}

func (s side) unfence(code int, why string) {
	s.t.Helper()
	s.play(drbdHandler("drbd-unfence-peer", "", mirror.unfence, s.kernel).Run, step{"", code, why})
}

func (s side) held(by string) {
	s.t.Helper()
	if got := strings.Contains(s.cib(), `operation="ne" value="`+by+`"`); got != (by != "") {
		s.t.Errorf("held by %q: %v in\n%s", by, got, s.cib())
	}
}

// The side that writes goes on alone: at once, as the other cannot be promoted any more.
func TestHoldOfWhoWrites(t *testing.T) {
	s := newSide(t, "a", twoSides, diskAlone)
	s.fence(4, "")
	s.held("a")
	s.fence(4, "") // again: the hold is the same, and newer
	if !strings.Contains(s.cib(), `epoch="7"`) {
		t.Errorf("a hold taken twice must be another one for who gives it back: %s", s.cib())
	}
	s.env["CRM_meta_on_node"], s.env["DRBD_PEERS"] = "b", "a"
	gone := strings.Replace(s.cib(), aOnline, aSilent, 1)
	if err := os.WriteFile(s.path, []byte(gone), 0o600); err != nil {
		t.Fatal(err)
	}
	s.fence(107, "the newest data is on a") // old data is not promoted, though nobody else is there
	s.held("a")
}

// The other side takes over only when the one that wrote is proved silent.
func TestHoldOfWhoTakesOver(t *testing.T) {
	for _, state := range []string{aOnline, aLost} {
		c, err := cib.ParseCIB([]byte(strings.Replace(twoSides, aOnline, state, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := (mirror{resource: "r0", localNode: "b", peers: []string{"a"}}).takeHold(c, time.Now()); exit.Of(err) != exit.TempFail {
			t.Errorf("while a is %s: %v", state, err)
		}
	}
	s := newSide(t, "b", strings.Replace(twoSides, aOnline, aSilent, 1), diskAlone)
	s.fence(7, "")
	s.held("b")
}

func TestNoHoldForOldData(t *testing.T) {
	for _, disk := range []string{"Consistent", "Outdated", "Inconsistent"} {
		s := newSide(t, "b", strings.Replace(twoSides, aOnline, aSilent, 1), strings.Replace(diskAlone, "disk:UpToDate", "disk:"+disk, 1))
		s.fence(1, "may be outdated")
		s.held("")
	}
	s := newSide(t, "b", strings.Replace(twoSides, `value="r0"`, `value="r1"`, 1), diskAlone)
	s.fence(105, "no cluster resource manages the DRBD resource r0")
}

func TestHoldGivenBack(t *testing.T) {
	s := newSide(t, "a", twoSides, diskAlone)
	s.unfence(0, "") // there is none
	s.fence(4, "")
	s.unfence(75, "not fully in sync")
	s.held("a")
	s = newSide(t, "b", s.cib(), diskWhole)
	s.unfence(0, "")
	s.held("")
}

// The side that has the hold gives it back without waiting, and not when it has lost the other side meanwhile.
func TestHolderGivesBack(t *testing.T) {
	s := newSide(t, "a", twoSides, diskAlone)
	s.fence(4, "")
	s.unfence(75, "not fully in sync")
	s = newSide(t, "a", s.cib(), diskWhole)
	disk := filepath.Join(filepath.Dir(s.kernel.Setup), "disk")
	script := "#!/bin/sh\n[ $1 = events2 ] || exit 1\ncat " + disk + "\n" +
		"sed -i 's/epoch=\"6\"/epoch=\"7\"/' " + s.path + "; sed -i 's/Established/Off/; s/peer-disk:UpToDate/peer-disk:DUnknown/' " + disk + "\n"
	if err := os.WriteFile(s.kernel.Setup, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	s.unfence(75, "not fully in sync") // taken again after it was read
	s.held("a")
	if err := os.WriteFile(disk, []byte(diskWhole), 0o700); err != nil {
		t.Fatal(err)
	}
	s.unfence(0, "")
	s.held("")
}

// The side that has the hold loses this one again, and takes it again, while this one still believes that
// the mirror is whole: the hold stays.
func TestRetakenHoldIsNotReleased(t *testing.T) {
	s := newSide(t, "a", twoSides, diskAlone)
	s.fence(4, "")
	s = newSide(t, "b", s.cib(), diskWhole)
	disk := filepath.Join(filepath.Dir(s.kernel.Setup), "disk")
	script := "#!/bin/sh\ncase $1 in show) echo 'ping-int 0; ping-timeout 1;' ;; *) cat " + disk + "\n" +
		"sed -i 's/epoch=\"6\"/epoch=\"7\"/' " + s.path + "; sed -i 's/Established/Off/; s/peer-disk:UpToDate/peer-disk:DUnknown/' " + disk + " ;; esac\n"
	if err := os.WriteFile(s.kernel.Setup, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	s.unfence(75, "not fully in sync")
	s.held("a")
}

// DRBD waits for its handler, and sends the peer nothing meanwhile. The agent wants to know when the hold is gone.
func TestHandlerDoesNotKeepDRBD(t *testing.T) {
	s := newSide(t, "a", twoSides, diskAlone)
	s.fence(4, "")
	s = newSide(t, "b", s.cib(), diskWhole)
	again := 0
	tool := drbdHandler("drbd-unfence-peer", "", detached(mirror.unfence, func(string) error { again++; return nil }), s.kernel).Run
	s.play(tool, step{"", 0, ""})
	s.held("a") // still
	s.env["DRBD_PEERS"] = ""
	s.env["DRBD_PEER_ADDRESS"] = "192.0.2.2"
	s.play(tool, step{"", 0, ""})
	if again != 2 {
		t.Errorf("the work was left to %d processes", again)
	}
	s.env[detachedEnv] = "1"
	s.play(tool, step{"", 0, ""})
	s.held("")

	s = newSide(t, "a", twoSides, diskAlone)
	s.fence(4, "")
	s = newSide(t, "a", s.cib(), diskWhole)
	s.env["DRBD_PEERS"] = ""
	s.play(drbdHandler("drbd-unfence-peer", "", detached(mirror.unfence, nil), s.kernel).Run, step{"", 0, ""})
	s.held("")
}

// The handler of b waits, because a is promoted too. By the time that a is gone, so is the reason to ask.
func TestHandlerEndsWithItsReason(t *testing.T) {
	promoted := strings.NewReplacer("Secondary", "Primary").Replace
	for why, later := range map[string]string{
		"has been demoted": diskAlone,
		"connected again":  promoted(diskWhole),
		"is down":          "exists -\n",
		"may be outdated":  promoted(strings.Replace(diskAlone, "disk:UpToDate", "disk:Diskless", 1)),
	} {
		s := newSide(t, "b", twoSides, promoted(diskAlone))
		disk := filepath.Join(filepath.Dir(s.kernel.Setup), "disk")
		script := "#!/bin/sh\ncat " + disk + "\necho '" + later + "' >" + disk + "\nsed -i 's/" + aOnline + "/" + aSilent + "/' " + s.path + "\n"
		if err := os.WriteFile(s.kernel.Setup, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		s.fence(1, why)
		s.held("")
	}
}

// diskWriting is a primary that has lost its peer. With fencing, its writes wait for the handler's answer.
var diskWriting = strings.Replace(diskAlone, "Secondary", "Primary", 1)

// withoutDaemon has the side call a socket that does not exist yet, as the kernel would: without the node's name.
// It returns a script that makes the daemon appear.
func (s side) withoutDaemon() (daemon *standIn, appear string) {
	daemon = s.serve()
	socket := s.env["SYSTOLE_SOCKET"]
	delete(s.env, "CRM_meta_on_node")
	s.env["SYSTOLE_SOCKET"] = socket + "2"
	return daemon, "ln -sf " + socket + " " + socket + "2"
}

// beforeEachLook has a script run whenever the handler reads DRBD's state. $n counts those calls, from 1.
func (s side) beforeEachLook(script string) {
	text := "#!/bin/sh\ncd " + filepath.Dir(s.kernel.Setup) + "\necho >>looks; n=$(wc -l <looks)\n" + script + "\ncat disk\n"
	if err := os.WriteFile(s.kernel.Setup, []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// DRBD does not ask a second time, so a handler that gave up would leave the writes suspended.
func TestHandlerWaitsForTheDaemon(t *testing.T) {
	for name, script := range map[string]string{
		"it is absent at first":      "[ $n != 2 ] || APPEAR",
		"it restarts before a write": "case $n in 1|4) APPEAR ;; 2) rm SOCKET ;; esac",
		"DRBD fails to answer once":  "[ $n != 1 ] || { APPEAR; exit 20; }",
	} {
		s := newSide(t, "a", twoSides, diskWriting)
		daemon, appear := s.withoutDaemon()
		s.beforeEachLook(strings.NewReplacer("APPEAR", appear, "SOCKET", s.env["SYSTOLE_SOCKET"]).Replace(script))
		s.fence(4, "")
		if reply, _ := daemon.CIB(t.Context(), false); !strings.Contains(reply.XML, `operation="ne" value="a"`) {
			t.Errorf("%s: there is no hold", name)
		}
	}
}

func TestHandlerWithoutDaemonEndsWithItsReason(t *testing.T) {
	s := newSide(t, "a", twoSides, diskWriting)
	s.withoutDaemon()
	s.beforeEachLook("[ $n != 2 ] || sed -i s/Primary/Secondary/ disk")
	s.fence(1, "has been demoted")
}

// "drbdadm primary --force" must work while the cluster is switched off, and DRBD first waits for the handler.
func TestPromotionByHandDoesNotWaitForTheDaemon(t *testing.T) {
	afterALongWait := func(m mirror, p *program) error {
		p.now = p.now.Add(-time.Minute)
		return m.fence(p)
	}
	for disk, want := range map[string]int{diskAlone: 102, diskWriting: 4} {
		s := newSide(t, "a", twoSides, disk)
		_, appear := s.withoutDaemon()
		s.beforeEachLook(appear)
		s.play(drbdHandler("drbd-fence-peer", "", afterALongWait, s.kernel).Run, step{"", want, ""})
	}
}

// On the statuses 3 to 7, DRBD resumes the writes or outdates its own disk.
func TestNoFailureOfTheHandlerIsAnAnswer(t *testing.T) {
	refusing := func(code exit.Code) func(side) {
		return func(s side) {
			s.withoutDaemon()
			listener, err := net.Listen("unix", s.env["SYSTOLE_SOCKET"])
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: apiserver.Handler{Backend: refusal{code: code}, Access: apiserver.Access{UID: os.Getuid()}}.Routes()}
			server.ConnContext = apiserver.ConnContext
			go server.Serve(listener)
			t.Cleanup(func() { server.Close() })
		}
	}
	failures := map[string]func(side){
		"no daemon":   func(s side) { s.withoutDaemon() },
		"no resource": func(s side) { delete(s.env, "DRBD_RESOURCE") },
		"no DRBD":     func(s side) { os.Remove(s.kernel.Setup) },
		"DRBD fails":  func(s side) { s.beforeEachLook("exit 4") },
	}
	for code := exit.Unimplemented; code <= exit.NotRunning; code++ { // among them is that of a denied socket
		failures["refused with "+code.Name()] = refusing(code)
	}
	for name, fail := range failures {
		s := newSide(t, "a", twoSides, diskWriting)
		fail(s)
		handler := drbdHandler("drbd-fence-peer", "", mirror.fence, s.kernel).Run
		signalled := func(ctx context.Context, stdio *cli.IO, args []string) int {
			ctx, cancel := context.WithCancel(ctx)
			defer time.AfterFunc(150*time.Millisecond, cancel).Stop()
			return handler(ctx, stdio, args)
		}
		for args, run := range map[string]cli.Program{"--timeout 150ms": handler, "--timeout never": handler, "--timeout 720h": signalled} {
			if code, _, message := s.call(run, args); code == 0 || code >= 3 && code <= 7 || message == "" {
				t.Errorf("%s, %s: status %d, message %q", name, args, code, message)
			}
		}
	}
}

// refusal is a daemon that refuses to answer, with an exit status.
type refusal struct {
	apiserver.Backend
	code exit.Code
}

func (r refusal) Status(context.Context) (api.Status, error) {
	return api.Status{}, &api.Error{Code: int(r.code), Message: "refused"}
}
