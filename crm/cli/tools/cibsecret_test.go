package tools

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// secretDaemon is as much of a node as secrets need: a CIB and a vault.
type secretDaemon struct {
	apiserver.Backend
	now *cib.CIB
}

func (*secretDaemon) Status(context.Context) (api.Status, error) { return api.Status{}, nil }

func (d *secretDaemon) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{XML: d.now.String(), Version: d.now.Version().String(), Linearizable: true}, nil
}

func (d *secretDaemon) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	var ops []cib.Op
	for _, o := range p.Operations {
		data, err := cib.Parse([]byte(o.XML))
		if err != nil {
			return api.ProposeReply{}, err
		}
		ops = append(ops, cib.Op{Kind: cib.OpKind(o.Op), Data: data})
	}
	next, err := d.now.Apply(ops, nil, cib.Stamp{})
	if err != nil {
		return api.ProposeReply{Code: 1, Message: err.Error()}, nil
	}
	d.now = next
	return api.ProposeReply{Version: next.Version().String()}, nil
}

// newSecretDaemon serves one on a socket, with the CIB of stories.
func newSecretDaemon(t *testing.T) (*secretDaemon, *story) {
	t.Helper()
	first, err := cib.ParseCIB([]byte(twoNodes))
	if err != nil {
		t.Fatal(err)
	}
	vault, _, err := secret.Open(t.TempDir(), [][]byte{make([]byte, 32)})
	if err != nil {
		t.Fatal(err)
	}
	secrets := secret.NewServer(secret.ServerOptions{Vault: vault, Node: "a", Log: slog.New(slog.DiscardHandler),
		Members: func() []cluster.Member { return []cluster.Member{{Name: "a"}} }})
	d := &secretDaemon{now: first}
	dir, err := os.MkdirTemp("", "api") // a short name: socket paths are bounded
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{ConnContext: apiserver.ConnContext, Handler: apiserver.Handler{Backend: d, Cluster: secrets.AdminHandler(),
		Access: apiserver.Access{UID: os.Getuid()}, Log: slog.New(slog.DiscardHandler)}.Routes()}
	served := make(chan struct{})
	go func() { defer close(served); _ = srv.Serve(l) }()
	t.Cleanup(func() { srv.Close(); <-served })
	return d, &story{t: t, env: map[string]string{"SYSTOLE_SOCKET": l.Addr().String(), "CRM_meta_on_node": "a"}}
}

func (d *secretDaemon) parameter(t *testing.T, rsc, name string) string {
	t.Helper()
	for nv := range cib.Pairs(d.now.FindID(rsc), "instance_attributes") {
		if nv.Get("name") == name {
			return nv.Get("value")
		}
	}
	return ""
}

func TestSecretStory(t *testing.T) {
	d, s := newSecretDaemon(t)
	s.play(Cibsecret,
		step{"", 64, "specify a command"},
		step{"tell web p", 64, "not a command"},
		step{"set web", 64, "usage: set RESOURCE PARAMETER"},
		step{"get web passwd", 105, `no secret "passwd"`},
		step{"set nobody passwd x", 105, "'nobody' not found; to store the secret before you configure the resource, add -C"},
		step{"set web passwd", 64, "no value"}, // standard input is empty
		step{"set web passwd swordfish", 0, ""},
		step{"check web passwd", 0, ""},
		step{"get web passwd", 0, "swordfish\n"},
		step{"set web passwd herring", 0, ""},
		step{"get web passwd", 0, "herring\n"},
		step{"sync", 0, ""},
	)
	if got := d.parameter(t, "web", "passwd"); got != secret.Reference {
		t.Errorf("the CIB has %q", got)
	}
	s.play(Cibsecret, step{"delete web passwd", 0, ""}, step{"check web passwd", 105, "no secret"}, step{"delete web passwd", 105, "no secret"})
	if got := d.parameter(t, "web", "passwd"); got != "" {
		t.Errorf("after delete the CIB has %q", got)
	}
	if strings.Contains(d.now.String(), "swordfish") || strings.Contains(d.now.String(), "herring") {
		t.Error("a secret is in the CIB")
	}
}

func TestWhiteSpaceAroundASecretIsReported(t *testing.T) {
	set := func(input string) string {
		_, s := newSecretDaemon(t)
		var errs strings.Builder
		streams := &cli.IO{In: strings.NewReader(input), Out: io.Discard, Err: &errs, Env: func(name string) string { return s.env[name] }}
		if code := Cibsecret(t.Context(), streams, []string{"set", "web", "passwd"}); code != 0 {
			t.Errorf("exit %d: %s", code, &errs)
		}
		return errs.String()
	}
	if plain, padded := set("pike\r\n"), set("pike\n\n"); plain != "" || !strings.Contains(padded, "blank line") {
		t.Errorf("one line: %q; with a blank one: %q", plain, padded)
	}
}

func TestStash(t *testing.T) {
	d, s := newSecretDaemon(t)
	s.play(Cibsecret,
		step{"set web state x", 108, "cibsecret stash"},
		step{"-C stash web state", 64, "cannot be used with -C"},
		step{"stash web nothing", 105, "no parameter \"nothing\""},
		step{"stash web state", 0, ""},
		step{"stash web state", 108, "already a secret"},
		step{"get web state", 0, "/run/web\n"},
	)
	if got := d.parameter(t, "web", "state"); got != secret.Reference {
		t.Errorf("stashed, the CIB has %q", got)
	}
	s.play(Cibsecret, step{"unstash web state", 0, ""}, step{"get web state", 105, "no secret"})
	if got := d.parameter(t, "web", "state"); got != "/run/web" {
		t.Errorf("unstashed, the CIB has %q", got)
	}
	// Apart from the CIB.
	s.play(Cibsecret, step{"-C set idle key x", 0, ""}, step{"-C check idle key", 0, ""}, step{"check idle key", 78, "does not refer"}, step{"-C delete idle key", 0, ""})
}

func TestSecretsInAllSpellings(t *testing.T) {
	d, s := newSecretDaemon(t)
	draft := clitext.NewDraft(d.now.Configuration())
	err := draft.Load(`rsc_template t ocf:heartbeat:Dummy params state="lrm://" fake=plain
primitive made @t
primitive owner ocf:heartbeat:Dummy params $id=shared state="lrm://"
primitive user ocf:heartbeat:Dummy params $id-ref=shared
primitive scored ocf:heartbeat:Dummy params 1: state=old params 2: state=new
primitive ruled ocf:heartbeat:Dummy params 2: rule #uname eq a state=one params 1: state=two`, clitext.LoadUpdate)
	if err != nil {
		t.Fatal(err)
	}
	if d.now, err = cib.ParseCIB(d.now.Root().WithChildren(draft.Configuration(), d.now.Status()).AppendCompact(nil)); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"made", "user"} {
		s.play(Cibsecret,
			step{"-C set " + id + " state x", 0, ""},
			step{"check " + id + " state", 0, ""},
			step{"stash " + id + " state", 108, "already a secret"},
			step{"delete " + id + " state", 107, "remove the inherited value first"},
			step{"unstash " + id + " state", 0, ""},
		)
		s.play(CrmResource, step{"-r " + id + " -g state", 0, "x\n"})
	}
	s.play(Cibsecret,
		step{"stash made fake", 0, ""}, step{"get made fake", 0, "plain\n"},
		step{"stash scored state", 0, ""}, step{"get scored state", 0, "new\n"},
		step{"stash ruled state", 78, "rules define 2 different values"},
	)
	s.play(CrmResource, step{"-r made -g fake", 0, "lrm://\n"}, step{"-r scored -g state", 0, "lrm://\n"}, step{"-r owner -g state", 0, "lrm://\n"})
}

func TestSecretArgs(t *testing.T) {
	for in, want := range map[string]string{
		"set db passwd x": "set db passwd x", "db set passwd x": "set db passwd x", "db check passwd": "check db passwd", "sync": "sync", "get set passwd": "get set passwd",
	} {
		if got := strings.Join(SecretArgs(strings.Fields(in)), " "); got != want {
			t.Errorf("%q is %q, want %q", in, got, want)
		}
	}
}
