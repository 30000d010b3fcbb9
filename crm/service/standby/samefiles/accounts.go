package samefiles

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/crm/api"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/readiness/accounts"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/localaccounts"
)

// This file compares and copies the accounts of a service. crm/readiness/accounts has the rules, and the DESIGN.md.

// Accounts is how the accounts of one service differ between the nodes of a [Comparison].
type Accounts struct {
	// Storage has the owners that were found among its Named.
	Storage accounts.Storage
	Changes []accounts.Change
	// Unchecked says why there may be further differences. If IsPending, a later comparison will know.
	Unchecked string `json:",omitempty"`
	IsPending bool   `json:",omitempty"`
}

type ownersRequest struct {
	accounts.Storage
	// IsFresh asks for a new search. Wait is how long the node may wait for a search to end.
	IsFresh bool
	Wait    time.Duration
	// MountPoints are left out when the configuration is read.
	MountPoints []string
}

type ownersReply struct {
	Names      []accounts.Name
	Unfinished string
}

// accountsView adds sshd's patterns for the files with a user's keys.
type accountsView struct {
	accounts.View
	KeyFiles []string
}

type keyedRecord struct {
	Key    string
	Record accounts.Record
}

var (
	ownersRoute   = rpc.Route[ownersRequest, ownersReply]{Path: rpc.Prefix + "accounts/owners"}
	viewRoute     = rpc.Route[string, accountsView]{Path: rpc.Prefix + "accounts/view"}
	rememberRoute = rpc.Route[keyedRecord, struct{}]{Path: rpc.Prefix + "accounts/remember"}
	hashesRoute   = rpc.Route[struct{}, accounts.Files]{Path: rpc.Prefix + "accounts/files"}
)

// A check waits only briefly for a search, because it is repeated. A command waits longer.
const checkWaitsForSearch, commandWaitsForSearch = 2 * time.Second, 5 * time.Minute

func (s *Server) mountAccounts(mux *rpc.Mux) {
	ownersRoute.Mount(mux, s.owners)
	viewRoute.Mount(mux, s.view)
	rememberRoute.Mount(mux, s.remember)
	hashesRoute.Mount(mux, s.accountFiles)
}

func (s *Server) owners(ctx context.Context, r ownersRequest) (reply ownersReply, err error) {
	var since time.Time
	if r.IsFresh {
		since = time.Now()
	}
	pools := PoolAccounts(ctx, r.Units, r.MountPoints)
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	reply.Names, err = s.Accounts.Owners(ctx, r.Storage, since)
	reply.Names = append(reply.Names, pools...)
	if errors.Is(err, localaccounts.ErrUnfinished) {
		reply.Unfinished, err = err.Error(), nil
	}
	return reply, err
}

func (s *Server) view(_ context.Context, key string) (accountsView, error) {
	view, err := s.Accounts.View(key)
	return accountsView{view, KeyFilePatterns(s.root)}, err
}

func (s *Server) remember(_ context.Context, r keyedRecord) (struct{}, error) {
	return struct{}{}, s.Accounts.Remember(r.Key, r.Record)
}

func (s *Server) accountFiles(context.Context, struct{}) (accounts.Files, error) {
	return s.Accounts.Files()
}

// addAccounts compares the accounts of the scope. It returns the files with their SSH keys, which are compared too.
func (s *Server) addAccounts(ctx context.Context, c *Comparison, scope Scope) (keyFiles []string, _ error) {
	for _, storage := range scope.Accounts {
		found := Accounts{Storage: storage}
		var files []string
		err := s.findOwners(ctx, &found, scope)
		if err == nil {
			files, err = s.compareAccounts(ctx, c.From, c.To, &found)
		}
		if refusal, _ := errors.AsType[*api.Error](err); refusal != nil && refusal.Code == api.CodeProtocol {
			found.Unchecked = "the accounts are compared only once all nodes have the same release of Systole"
		} else if err != nil {
			return nil, err
		}
		c.Accounts, keyFiles = append(c.Accounts, found), append(keyFiles, files...)
	}
	return keyFiles, nil
}

func (s *Server) findOwners(ctx context.Context, found *Accounts, scope Scope) error {
	if found.Storage.Holder == "" {
		found.Unchecked = "the owners of the files are not known while the storage is not mounted"
		return nil
	}
	request := ownersRequest{found.Storage, scope.isForCommand, checkWaitsForSearch, scope.MountPoints}
	if scope.isForCommand {
		request.Wait = commandWaitsForSearch
	}
	ctx, cancel := context.WithTimeout(ctx, request.Wait+compareWithin)
	defer cancel()
	reply, err := ask(ctx, s, found.Storage.Holder, ownersRoute, s.owners, request)
	found.Storage.Named = slices.Concat(found.Storage.Named, reply.Names)
	found.Unchecked, found.IsPending = reply.Unfinished, reply.Unfinished != ""
	return err
}

// compareAccounts fills in the changes, and updates the records of both nodes.
func (s *Server) compareAccounts(ctx context.Context, from, to string, found *Accounts) (keyFiles []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, compareWithin)
	defer cancel()
	key := found.Storage.Key
	source, sourceErr := ask(ctx, s, from, viewRoute, s.view, key)
	target, targetErr := ask(ctx, s, to, viewRoute, s.view, key)
	if err := errors.Join(sourceErr, targetErr); err != nil {
		return nil, err
	}
	result := accounts.Compare(found.Storage, source.View, target.View, time.Now())
	found.Changes = result.Changes
	if !maps.Equal(result.From, source.Record) {
		_, sourceErr = ask(ctx, s, from, rememberRoute, s.remember, keyedRecord{key, result.From})
	}
	if !maps.Equal(result.To, target.Record) {
		_, targetErr = ask(ctx, s, to, rememberRoute, s.remember, keyedRecord{key, result.To})
	}
	for _, change := range result.Changes { // the keys follow only where the account does
		if kind, name := change.Name.Split(); kind == accounts.User && (change.Reverts || !change.Writes()) {
			delete(result.Users, name)
		}
	}
	for name, user := range result.Users {
		for _, path := range KeyFiles(source.KeyFiles, name, user.Home) {
			if !readiness.Within(path, found.Storage.Dirs...) {
				keyFiles = append(keyFiles, path)
			}
		}
	}
	return keyFiles, errors.Join(sourceErr, targetErr)
}

// installAccounts makes the changes on this node, and keeps the old files below the directory kept.
func (s *Server) installAccounts(ctx context.Context, c Comparison, kept string) error {
	lock, err := lockAccounts(ctx, s.root)
	if err != nil {
		return err
	}
	defer lock.Close()
	source, sourceErr := ask(ctx, s, c.From, hashesRoute, s.accountFiles, struct{}{})
	old, err := s.Accounts.Files()
	if err = errors.Join(sourceErr, err); err != nil {
		return err
	}
	wanted := old
	for _, found := range c.Accounts {
		if err := s.verifyChanges(ctx, c, found, source, old); err != nil {
			return err
		}
		wanted = wanted.Apply(found.Changes, source.Parse())
	}
	if err := s.writeAccounts(old, wanted, kept); err != nil {
		return err
	}
	for _, found := range c.Accounts { // a new account must be on record before it can be removed again
		_, _ = s.compareAccounts(ctx, c.From, c.To, &found) // if this fails, the next check does it
	}
	return nil
}

// verifyChanges plans again with the files that will be used, and fails unless the user has seen the same changes.
func (s *Server) verifyChanges(ctx context.Context, c Comparison, found Accounts, source, target accounts.Files) error {
	from, fromErr := ask(ctx, s, c.From, viewRoute, s.view, found.Storage.Key)
	to, toErr := s.Accounts.View(found.Storage.Key)
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}
	from.Files, to.Files = source.Redacted(), target.Redacted()
	current, db := accounts.Compare(found.Storage, from.View, to, time.Now()).Changes, source.Parse()
	for _, change := range found.Changes {
		if !change.Writes() || !slices.Contains(current, change) {
			return changedMeanwhile("the " + string(change.Name))
		}
		if change.Action == accounts.Create && s.root == "" && isInDirectoryService(ctx, change.Name, db, target.Parse()) {
			return fmt.Errorf("the name or number of the %s is taken on %s, by LDAP or the like", change.Name, c.To)
		}
	}
	return nil
}

// isInDirectoryService reports whether this machine knows a name or number that is not in its files.
func isInDirectoryService(ctx context.Context, name accounts.Name, source, local accounts.Database) bool {
	kind, bare := name.Split()
	args := []string{"--", "passwd", bare}
	if kind == accounts.Group {
		args[1] = "group"
	}
	if id := source[name].ID; local.WithID(kind, id) == nil {
		args = append(args, fmt.Sprint(id))
	}
	found, _ := exec.CommandContext(ctx, "getent", args...).Output() // it fails unless it finds all
	return len(found) > 0
}

// writeAccounts keeps and replaces the files that differ.
func (s *Server) writeAccounts(old, wanted accounts.Files, kept string) error {
	paths, oldTexts := localaccounts.Paths(&old)
	_, newTexts := localaccounts.Paths(&wanted)
	in := installation{tree: s.tree(Scope{}), old: map[string]file{}}
	for i, path := range paths {
		f, err := in.read(path)
		switch {
		case bytes.Equal(*oldTexts[i], *newTexts[i]), err == nil && f.Kind == Absent:
		case err == nil && f.Kind == File:
			in.old[path] = f
		default:
			return errors.Join(err, fmt.Errorf("%s is not a regular file", path))
		}
	}
	if err := in.saveOld(s.root + kept); err != nil {
		return err
	}
	for i, path := range paths {
		if bytes.Equal(*oldTexts[i], *newTexts[i]) {
			continue
		}
		f, exists := in.old[path]
		if !exists { // this is the machine's first entry in /etc/shadow
			f.State = State{Kind: File, Mode: 0o600, User: fmt.Sprint(os.Geteuid()), Group: fmt.Sprint(os.Getegid())}
		}
		f.Contents, f.Modified = *newTexts[i], time.Now()
		if err := writeKeepingLabel(s.root+path, f); err != nil {
			return err
		}
	}
	return nil
}

// writeKeepingLabel is write for a file whose SELinux label differs from that of its directory.
func writeKeepingLabel(name string, f file) error {
	const attribute = "security.selinux"
	label := make([]byte, 256)
	size, _ := unix.Getxattr(name, attribute, label)
	if err := write(name, f); err != nil || size <= 0 {
		return err
	}
	return unix.Setxattr(name, attribute, label[:size], 0)
}

// lockAccounts takes the lock of lckpwdf(3), as useradd and passwd do. Closing the file releases it.
func lockAccounts(ctx context.Context, root string) (*os.File, error) {
	const timeout = 15 * time.Second // as in the C library
	lock, err := os.OpenFile(filepath.Join(root, "/etc/.pwd.lock"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	take := func() bool {
		return unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}) == nil
	}
	if !wake.Within(ctx, timeout, timeout/100, take) {
		return nil, errors.Join(errors.New("another program is changing the accounts; try again"), lock.Close())
	}
	return lock, nil
}

// AccountChanges returns the changes to the accounts of all services.
func (c Comparison) AccountChanges() (all []accounts.Change) {
	for _, found := range c.Accounts {
		all = append(all, found.Changes...)
	}
	return all
}

// UncheckedAccounts returns the reasons why further accounts may differ.
func (c Comparison) UncheckedAccounts() (reasons []string) {
	for _, found := range c.Accounts {
		if found.Unchecked != "" && !slices.Contains(reasons, found.Unchecked) {
			reasons = append(reasons, found.Unchecked)
		}
	}
	return reasons
}

// IsEmpty reports whether a copy has nothing to do.
func (c Comparison) IsEmpty() bool { return len(c.Differences)+len(c.AccountChanges()) == 0 }

// Withhold takes out the changes to accounts that a copy must not make, and returns the reasons. With force, it leaves
// those that revert a later change.
func (c *Comparison) Withhold(force bool) (reasons []string) {
	for i := range c.Accounts {
		c.Accounts[i].Changes = slices.DeleteFunc(c.Accounts[i].Changes, func(change accounts.Change) bool {
			isPermitted := change.Writes() && (force || !change.Reverts)
			if !isPermitted {
				reasons = append(reasons, change.Objection(c.From, c.To))
			}
			return !isPermitted
		})
	}
	return reasons
}
