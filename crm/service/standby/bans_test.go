package standby

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
	"systole/resources"
)

// bannedPair is the checker of node b, in a pair whose database "web" depends on a file system. It only records its writes.
type bannedPair struct {
	*Checker
	t       *testing.T
	doc     *cib.CIB
	written []string
	refuses bool
}

func newBannedPair(t *testing.T) *bannedPair {
	p := &bannedPair{t: t}
	p.configure("a", "")
	propose := func(_ context.Context, e command.Entry) (command.Reply, error) {
		if p.refuses {
			return command.Reply{}, errors.New("no quorum")
		}
		p.written = append(p.written, e.Change.Ops[0].Data+e.Change.Ops[0].XPath)
		return command.Reply{}, nil
	}
	p.Checker = New(Config{
		Node: "b", CIB: func() *cib.CIB { return p.doc }, Gate: &Gate{}, Propose: propose, Log: slog.New(slog.DiscardHandler),
	})
	return p
}

// configure lets the database run on a node, with some constraints.
func (p *bannedPair) configure(active, constraints string) {
	text := strings.NewReplacer(
		`<resources>`, `<resources><group id="site"><primitive id="files" class="ocf" provider="systole" type="Filesystem"/>`,
		`</resources>`, `</group></resources>`, `provider="other" type="web"`, `provider="systole" type="mysql"`,
		`<constraints/>`, `<constraints>`+constraints+`</constraints>`,
	).Replace(webRunsOnA)
	if active == "b" {
		text = strings.NewReplacer(`uname="a"`, `uname="b"`, `uname="b"`, `uname="a"`).Replace(text)
	}
	var err error
	if p.doc, err = cib.ParseCIB([]byte(text)); err != nil {
		p.t.Fatal(err)
	}
}

// expect checks that the step has written just one change, which contains a text; or none, if the text is "".
func (p *bannedPair) expect(step, text string) {
	p.t.Helper()
	if got := strings.Join(p.written, " "); len(p.written) != min(1, len(text)) || !strings.Contains(got, text) {
		p.t.Errorf("%s: wrote %q, want %q", step, got, text)
	}
	p.written = nil
}

type idleAgent struct{ resources.Agent }

func (idleAgent) Execute(context.Context, resources.Op) resources.Result { return resources.Result{} }

func (p *bannedPair) start() {
	gated{idleAgent{}, p.cfg.Gate}.Execute(p.t.Context(), resources.Op{Action: resources.ActionStart, Resource: "web"})
}

func (p *bannedPair) compared(r readiness.Relation) {
	p.releases.record("web", comparison{Skew: usage.Skew{Relation: r}, peer: "a"}, time.Now())
}

func TestStartOfANewerReleaseBansTheOlderNode(t *testing.T) {
	const banOfA = `id="cli-ban-older-release-web-on-a" rsc="site"`
	p := newBannedPair(t)
	for relation, want := range map[readiness.Relation]string{
		readiness.NewerRelease: banOfA, readiness.ChangedRelease: banOfA,
		readiness.SameRelease: "", readiness.OlderRelease: "", readiness.UnknownRelease: "",
	} {
		p.compared(relation)
		p.start()
		p.expect(string(relation), want)
		p.start()
		p.expect("a restart after the owner has cleared the ban", "")
	}
	for active, want := range map[string]string{"b": banOfA, "a": ""} {
		p.refuses = true
		p.configure("b", "")
		p.compared(readiness.NewerRelease)
		p.start()
		p.retryBans(t.Context())
		p.configure(active, "")
		p.refuses = false
		p.retryBans(t.Context())
		p.retryBans(t.Context())
		p.expect("a late ban, with the database on "+active, want)
	}
}

func TestStartOfANewerReleaseBansANodeThatIsAway(t *testing.T) {
	p := newBannedPair(t)
	var err error
	if p.doc, err = cib.ParseCIB([]byte(strings.Replace(p.doc.Root().String(), "</nodes>", `<node id="3" uname="c"/></nodes>`, 1))); err != nil {
		t.Fatal(err)
	}
	p.compared(readiness.ChangedRelease)
	p.start()
	p.expect("the start", `id="cli-ban-older-release-web-on-c"`)
}

func TestOlderStandbyBansItselfOnceAndLiftsItsBan(t *testing.T) {
	const ownBan = `<rsc_location id="cli-ban-older-release-web-on-b" rsc="site" node="b" score="-INFINITY"/>`
	p := newBannedPair(t)
	finds := func(skew usage.Skew) {
		task := readiness.Task{Key: readiness.Key{Check: readiness.Versions, Resource: "web"}, Peer: "a"}
		p.updateOwnBan(t.Context(), readiness.Read(p.doc.Root(), time.Now()), task, comparison{Skew: skew})
	}
	finds(usage.Skew{Lag: "10 and 11"})
	p.expect("the newer release is only installed", "")
	finds(usage.Skew{Lag: "10 and 11", NewerRuns: true})
	p.expect("it runs", `description="10 and 11"`)
	finds(usage.Skew{Lag: "10 and 11", NewerRuns: true})
	p.expect("the owner has cleared the ban", "")
	finds(usage.Skew{Lag: "10 and 12", NewerRuns: true})
	p.expect("another release runs", `description="10 and 12"`)
	p.configure("a", ownBan)
	finds(usage.Skew{Relation: readiness.ChangedRelease})
	p.expect("its program has changed, but still differs", "")
	finds(usage.Skew{HasCaughtUp: true})
	p.expect("it has been upgraded", "[@id='cli-ban-older-release-web-on-b']")
}
