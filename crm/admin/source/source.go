package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strings"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/control/pair"
	"systole/crm/service/proposal"
)

// Source reads and writes one CIB. It is safe for concurrent use. Its errors
// carry an exit status ([exit.Of]): 102 for a daemon that does not answer, 105
// for a missing file, 4 for missing permission, 103 for a lost race, 106
// without quorum, 78 for a CIB that is not valid.
type Source struct {
	place      Place
	client     *api.Client // nil unless live
	user       string
	enforceACL bool         // the user was named explicitly, so the ACLs of a file apply
	restricted *atomic.Bool // the daemon's last answer has said that access lists apply to the user
	configOnly bool         // Read skips the status section of the live cluster
}

// Open finds the CIB the environment names. Nothing is read or dialled yet.
func Open(env func(string) string) *Source {
	s := &Source{place: Locate(env), user: env("CIB_user"), enforceACL: env("CIB_user") != "", restricted: new(atomic.Bool)}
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

// At returns the Source for an explicit place, ignoring the place that the environment names.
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

// Place returns where the CIB is.
func (s *Source) Place() Place { return s.place }

// Live reports whether this is the running cluster.
func (s *Source) Live() bool { return s.client != nil }

// Client returns the client for the daemon's API, or an error if the CIB is a file or a shadow.
func (s *Source) Client() (*api.Client, error) {
	if s.client == nil {
		return nil, exit.Errorf(exit.Disconnect, "this command needs the running cluster, but %s is set to %s; unset that variable", s.envVariable(), s.place.Path)
	}
	return s.client, nil
}

// PairWaits reports whether this node belongs to a two-node cluster, and is waiting for its peer or for proof that the
// peer is off. It is false if the daemon does not answer.
func (s *Source) PairWaits(ctx context.Context) bool {
	_, waits := s.WaitingPair(ctx)
	return waits
}

// WaitingPair returns the daemon's status, and the result of [Source.PairWaits].
func (s *Source) WaitingPair(ctx context.Context) (api.Status, bool) {
	if s.client == nil {
		return api.Status{}, false
	}
	st, err := s.client.Status(ctx)
	return st, err == nil && st.Pair != nil && pair.Waits(st.Pair.State)
}

func (s *Source) envVariable() string {
	if s.place.Kind == Shadow {
		return "CIB_shadow"
	}
	return "CIB_file"
}

// Configuration returns a Source that skips the live cluster's status section, which may be a hundred times larger than
// the configuration.
func (s *Source) Configuration() *Source {
	c := *s
	c.configOnly = true
	return &c
}

// Read returns the current CIB. For the live cluster, it includes every change committed so far.
func (s *Source) Read(ctx context.Context) (*cib.CIB, error) { return s.read(ctx, false) }

// ReadLocal returns this node's copy of the CIB, which may be stale. It works without quorum.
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
		return nil, WithExitCode(err)
	}
	s.restricted.Store(reply.Restricted)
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

// readUpgraded reads the file, and upgrades it in memory if it is in the syntax of Heartbeat or Pacemaker 3. The next
// write stores the upgrade.
func (s *Source) readUpgraded() (*cib.CIB, error) {
	c, err := s.readFile()
	if err != nil {
		return nil, err
	}
	root, _, err := cib.ConvertLegacy(c.Root())
	if err != nil || root == c.Root() {
		return c, err
	}
	return cib.FromRoot(root)
}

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

// Upgrade upgrades the CIB to the current schema, and returns notes on what has changed.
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
	// Expect, if not nil, is the version that the caller read. The change is refused (status 103) if the configuration has
	// changed since then. A change of only the status section (num_updates) is no conflict.
	Expect *cib.Version
	// Client names the program, Comment says why; both go to the history.
	Client, Comment string
	// Serialize makes [Source.Update] raise the version even if only the status changes, so that other updates start
	// again.
	Serialize bool
	// DryRun validates the change without committing it.
	DryRun bool
	// Notice, if not nil, receives the daemon's warning about a change that it has committed.
	Notice func(string)
}

// Write commits the change, and returns the new version and the output of the operations.
func (s *Source) Write(ctx context.Context, c Change) (version, output string, err error) {
	if s.client == nil {
		return s.writeFile(c)
	}
	p := api.Proposal{Comment: c.Comment, Origin: c.Client, DryRun: c.DryRun}
	if c.Expect != nil {
		p.ExpectVersion = fmt.Sprintf("%d.%d", c.Expect.AdminEpoch, c.Expect.Epoch)
	}
	for _, op := range c.Ops {
		p.Operations = append(p.Operations, proposal.OperationOf(op))
	}
	reply, err := s.client.Propose(ctx, p)
	switch {
	case err != nil:
		return "", "", WithExitCode(err)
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

// writeOver applies the change to before, which is the file's content, and writes the result to the file.
func (s *Source) writeOver(before *cib.CIB, c Change) (version, output string, err error) {
	ops, err := s.applyACLs(before, c.Ops)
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

// updateTries limits the attempts of [Source.Update]. With up to this many concurrent writers, each of them succeeds.
const updateTries = 20

// Update reads the CIB, calls edit, and commits the difference. After a conflict with another writer it starts again,
// so edit must not keep state between calls. A dry run commits nothing, but fails if the change would be refused.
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
		if c.Serialize {
			c.Ops = append(c.Ops, cib.Op{Kind: cib.OpBump})
		}
		_, _, err = s.Write(ctx, c)
		if exit.Of(err) != exit.Old {
			return before, after, err
		}
	}
	return before, before, exit.Errorf(exit.Old, "the update failed %d times in a row because of conflicting configuration changes; try again", updateTries)
}

// WithExitCode attaches the matching exit status to an error of the API or the file system. It returns nil for nil.
func WithExitCode(err error) error {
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

// Message returns the text of err without surrounding white space.
func Message(err error) string { return strings.TrimSpace(err.Error()) }
