package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/control/pair"
	"systole/crm/exit"
)

// Source reads and writes one CIB. It is safe for concurrent use. Its errors
// carry an exit status ([exit.Of]): 102 for a daemon that does not answer, 105
// for a missing file, 4 for missing permission, 103 for a lost race, 106
// without quorum, 78 for a CIB that is not valid.
type Source struct {
	place      Place
	client     *api.Client // nil unless live
	user       string
	enforceACL bool // the user was named, and so is held to the access lists of a file
	configOnly bool // see Configuration
}

// Open finds the CIB the environment names. Nothing is read or dialled yet.
func Open(env func(string) string) *Source {
	s := &Source{place: Locate(env), user: env("CIB_user"), enforceACL: env("CIB_user") != ""}
	if s.place.Kind == Live {
		s.client = api.NewClient(s.place.Path)
	}
	if s.user == "" {
		if u, err := user.Current(); err == nil {
			s.user = u.Username
		}
	}
	return s
}

// At is the source of another place, for tools that name one on the command line.
func At(p Place, env func(string) string) *Source {
	s := Open(func(name string) string {
		switch name {
		case "CIB_file", "CIB_shadow", "SYSTOLE_SOCKET":
			return ""
		}
		return env(name)
	})
	s.place, s.client = p, nil
	if p.Kind == Live {
		s.client = api.NewClient(p.Path)
	}
	return s
}

// Place is where the CIB is.
func (s *Source) Place() Place { return s.place }

// Live tells whether this is the running cluster.
func (s *Source) Live() bool { return s.client != nil }

// Client is the daemon, for what only a running cluster can do. The error says
// what stands in the way.
func (s *Source) Client() (*api.Client, error) {
	if s.client == nil {
		return nil, exit.Errorf(exit.Disconnect, "this command needs the running cluster, but %s is set to %s; unset that variable", s.variable(), s.place.Path)
	}
	return s.client, nil
}

// PairWaits says whether the daemon is one of a pair, and waits for its peer or for proof. It is false if the daemon does not answer.
func (s *Source) PairWaits(ctx context.Context) bool {
	_, waits := s.WaitingPair(ctx)
	return waits
}

// WaitingPair is [Source.PairWaits] with the daemon's status.
func (s *Source) WaitingPair(ctx context.Context) (api.Status, bool) {
	if s.client == nil {
		return api.Status{}, false
	}
	st, err := s.client.Status(ctx)
	return st, err == nil && st.Pair != nil && pair.Waits(st.Pair.State)
}

func (s *Source) variable() string {
	if s.place.Kind == Shadow {
		return "CIB_shadow"
	}
	return "CIB_file"
}

// Configuration is the same CIB for tools that have no use for its status: of the live cluster, which
// may have a hundred times as much status as configuration, they read and change only the latter.
func (s *Source) Configuration() *Source {
	c := *s
	c.configOnly = true
	return &c
}

// Read is the newest CIB: of the live cluster everything committed so far.
func (s *Source) Read(ctx context.Context) (*cib.CIB, error) { return s.read(ctx, false) }

// ReadLocal is the CIB as this node has it, perhaps old; for display, and when
// there is no quorum.
func (s *Source) ReadLocal(ctx context.Context) (*cib.CIB, error) { return s.read(ctx, true) }

func (s *Source) read(ctx context.Context, local bool) (*cib.CIB, error) {
	if s.client == nil {
		c, err := s.readUpgraded()
		if err != nil {
			return nil, err
		}
		return s.readable(c)
	}
	reply, err := s.fetch(ctx, local)
	if err != nil {
		return nil, Coded(err)
	}
	c, err := cib.ParseCIB([]byte(reply.XML))
	if err != nil {
		return nil, fmt.Errorf("cannot parse the daemon's CIB: %w", err)
	}
	return c, nil
}

func (s *Source) fetch(ctx context.Context, local bool) (api.CIBReply, error) {
	if s.configOnly && !local {
		return s.client.Configuration(ctx)
	}
	return s.client.CIB(ctx, local)
}

// readUpgraded is the file in words that this program understands. A change of it writes all of it.
func (s *Source) readUpgraded() (*cib.CIB, error) {
	c, err := s.readFile()
	if err != nil {
		return nil, err
	}
	root, _, err := cib.Present(c.Root())
	if err != nil || root == c.Root() {
		return c, err
	}
	return cib.FromRoot(root)
}

// readFile is the file as it is.
func (s *Source) readFile() (*cib.CIB, error) {
	doc, err := ReadFile(s.place.Path)
	if errors.Is(err, fs.ErrNotExist) && s.place.Kind == File {
		return nil, exit.With(exit.Of(err), fmt.Errorf("%w (cibadmin --empty > %s creates a new one)", err, s.place.Path))
	}
	if err != nil {
		return nil, err
	}
	c, err := cib.ParseCIB(doc)
	if err != nil {
		return nil, exit.With(exit.Of(err), fmt.Errorf("%s: %w", s.place.Path, err))
	}
	return c, nil
}

// Upgrade brings the document to the present vocabulary and says what was done.
func (s *Source) Upgrade(ctx context.Context, c Change) (before, after *cib.CIB, notes cib.Notes, err error) {
	upgrade := func(root *cib.Element) (_ *cib.Element, err error) {
		root, notes, err = cib.Upgrade(root)
		return root, err
	}
	if s.client != nil {
		before, after, err = s.Update(ctx, c, upgrade)
		return before, after, notes, err
	}
	if before, err = s.readFile(); err != nil {
		return nil, nil, notes, err
	}
	root, err := upgrade(before.Root())
	if err != nil || root == before.Root() {
		return before, before, notes, err
	}
	if after, err = cib.FromRoot(root); err != nil || c.DryRun {
		return before, after, notes, err
	}
	c.Ops = []cib.Op{{Kind: cib.OpReplace, Data: root}}
	_, _, err = s.writeOver(before, c)
	return before, after, notes, err
}

// Change is one change of the CIB: all operations or none.
type Change struct {
	Ops []cib.Op
	// Expect, if not nil, is the version that was read; the change is refused
	// (status 103) when the configuration has another by now. num_updates does
	// not count: the status may move on.
	Expect *cib.Version
	// Client names the program, Comment says why; both go to the history.
	Client, Comment string
	// DryRun checks only.
	DryRun bool
	// Notice, if not nil, gets what the daemon has to say about a change that it has made.
	Notice func(string)
}

// Write makes the change and returns the version after it, and what the
// operations answered with.
func (s *Source) Write(ctx context.Context, c Change) (version, output string, err error) {
	if s.client == nil {
		return s.writeFile(c)
	}
	p := api.Proposal{Comment: c.Comment, Origin: c.Client, DryRun: c.DryRun}
	if c.Expect != nil {
		p.ExpectVersion = fmt.Sprintf("%d.%d", c.Expect.AdminEpoch, c.Expect.Epoch)
	}
	for _, op := range c.Ops {
		p.Operations = append(p.Operations, api.OperationOf(op))
	}
	reply, err := s.client.Propose(ctx, p)
	switch {
	case err != nil:
		return "", "", Coded(err)
	case reply.Code != 0:
		return reply.Version, reply.Output, exit.Errorf(exit.Code(reply.Code), "%s", reply.Message)
	case reply.Notice != "" && c.Notice != nil:
		c.Notice(reply.Notice)
	}
	return reply.Version, reply.Output, nil
}

func (s *Source) writeFile(c Change) (version, output string, err error) {
	before, err := s.readUpgraded()
	if err != nil {
		return "", "", err
	}
	if v := before.Version(); c.Expect != nil && (v.AdminEpoch != c.Expect.AdminEpoch || v.Epoch != c.Expect.Epoch) {
		return "", "", exit.Errorf(exit.Old, "%s was changed in the meantime (it is now at version %s, but version %s was read); read it again and repeat the change", s.place.Path, v, *c.Expect)
	}
	return s.writeOver(before, c)
}

// writeOver applies the change to the document that the file has, and writes what comes out.
func (s *Source) writeOver(before *cib.CIB, c Change) (version, output string, err error) {
	ops, err := s.permitted(before, c.Ops)
	if err != nil {
		return "", "", err
	}
	origin, _ := os.Hostname()
	after, err := before.Apply(ops, nil, cib.Stamp{Time: time.Now(), User: s.user, Client: c.Client, Origin: origin})
	if err != nil {
		return "", "", err
	}
	if after == before || c.DryRun {
		return after.Version().String(), "", nil
	}
	if err := WriteFile(s.place.Path, []byte(after.String())); err != nil {
		return "", "", err
	}
	return after.Version().String(), "", nil
}

// updateTries bounds how often Update starts again when others change the CIB
// at the same time: with this many writers at once, each still gets its turn.
const updateTries = 20

// Update reads the CIB, lets edit make another of it and commits the
// difference; when somebody else was faster it starts again with what is there
// then, so that no change of either is lost. edit must not keep state between
// calls. A dry run commits nothing, and fails where the change would be refused.
func (s *Source) Update(ctx context.Context, c Change, edit func(root *cib.Element) (*cib.Element, error)) (before, after *cib.CIB, err error) {
	for range updateTries {
		if before, err = s.Read(ctx); err != nil {
			return nil, nil, err
		}
		root, err := edit(before.Root())
		if err != nil {
			return before, before, err
		}
		if after, err = cib.FromRoot(root); err != nil {
			return before, before, err
		}
		patch := cib.Diff(before.Root(), root)
		if patch.Empty() {
			return before, after, nil
		}
		v := before.Version()
		patch.Source, patch.Target = nil, nil
		c.Ops, c.Expect = []cib.Op{{Kind: cib.OpPatch, Data: patch.XML()}}, &v
		_, _, err = s.Write(ctx, c)
		if exit.Of(err) != exit.Old {
			return before, after, err
		}
	}
	return before, before, exit.Errorf(exit.Old, "the update failed %d times in a row because of conflicting configuration changes; try again", updateTries)
}

// Coded gives an error of the API, or of the file system, its exit status.
func Coded(err error) error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return exit.With(exit.Code(e.Code), err)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return exit.With(exit.NoSuch, err)
	case errors.Is(err, fs.ErrPermission):
		return exit.With(exit.InsufficientPriv, err)
	case errors.Is(err, context.DeadlineExceeded):
		return exit.With(exit.Timeout, err)
	}
	return err
}

// Message is the error as a tool prints it: one sentence, first letter as it is.
func Message(err error) string { return strings.TrimSpace(err.Error()) }
