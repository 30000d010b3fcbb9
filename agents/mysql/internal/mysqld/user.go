package mysqld

import (
	"cmp"
	"context"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/process"
	"systole/resources"
)

// This file decides as which user the server is started.

func (s Server) systemUser() (*user.User, error) {
	u, err := user.Lookup(s.User)
	if err != nil {
		return nil, ocferr.Errorf(resources.ErrInstalled, "parameter \"user\" of mysql: %w", err)
	}
	return u, nil
}

// Owner returns the system user and group of the server's files.
func (s Server) Owner() (disk.Owner, error) {
	u, err := s.systemUser()
	if err != nil {
		return disk.Owner{}, err
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	if g, err := user.LookupGroup(s.Group); err == nil {
		gid, _ = strconv.Atoi(g.Gid)
	}
	return disk.Owner{UID: uid, GID: gid}, nil
}

// Credential returns the server's user with all its groups. It is nil if the agent is that user, or cannot become another.
func (s Server) Credential() (*syscall.Credential, error) {
	u, err := s.systemUser()
	if err != nil || u.Uid == "0" || os.Geteuid() != 0 {
		return nil, err
	}
	number := func(id string) uint32 {
		n, _ := strconv.ParseUint(id, 10, 32)
		return uint32(n)
	}
	c := &syscall.Credential{Uid: number(u.Uid), Gid: number(u.Gid)}
	groups, _ := u.GroupIds() // if they are unknown, the server names the file that it cannot read
	for _, id := range groups {
		c.Groups = append(c.Groups, number(id))
	}
	return c, nil
}

// StartAs returns the user that starts the server, and the options that this user finds in the option files.
//
// That is the server's own user, as in a distribution's unit, since a security profile may forbid the server to change its user.
// It is nil, which means the agent's, for a configuration that works only if root starts the server.
// If the server's user can change an option file, no option may ask for root, or that user could make itself root.
func (s Server) StartAs(ctx context.Context) (_ *syscall.Credential, defaults []string, err error) {
	read := func(as *syscall.Credential) ([]string, error) {
		text, err := run(ctx, process.Command{Path: s.Program, Args: append(s.Configuration(), "--print-defaults"), User: as})
		return optionfile.SplitDefaults(text), err
	}
	ofRoot, rootErr := read(nil)
	own, _ := s.Credential() // a start reports a missing user
	if own == nil {
		return nil, ofRoot, rootErr
	}
	files := optionFiles{user: disk.Owner{UID: int(own.Uid), GID: int(own.Gid)}}
	files.add(s.Config)
	if !files.changeable && s.needsRoot(ofRoot) {
		return nil, ofRoot, rootErr
	}
	// The server silently skips an included file that it cannot read. Under a security profile it may read more as its
	// own user.
	ofOwn, err := read(own)
	missesOptions := err != nil || !isSubsequence(ofRoot, ofOwn)
	if missesOptions && (files.unreadable || !files.changeable) {
		return nil, ofRoot, cmp.Or(rootErr, ctx.Err())
	}
	return own, ofOwn, err
}

// optionFiles is what the server's user may do with its option files.
type optionFiles struct {
	user       disk.Owner
	seen       []string
	changeable bool // the user can change or replace one
	unreadable bool // the user cannot read a file that only root can have named
}

// add adds a file or a directory, with all that it includes. It does not read what the user can change.
func (f *optionFiles) add(path string) {
	if slices.Contains(f.seen, path) {
		return
	}
	f.seen = append(f.seen, path)
	if f.user.MayChange(path) {
		f.changeable = true
		return
	}
	f.unreadable = f.unreadable || f.user.IsClosed(path)
	text, _ := os.ReadFile(path) // the server reports what it cannot read
	included, _ := optionfile.ParseFile(string(text))
	below, _ := filepath.Glob(filepath.Join(path, "*.cnf"))
	for _, file := range slices.Concat(included, below) {
		f.add(file)
	}
}

// needsRoot reports whether an option asks for something that the server does before it gives up root.
func (s Server) needsRoot(defaults []string) bool {
	set := optionfile.Settings{}
	set.AddArgs(slices.Concat(defaults, s.Args))
	var files syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // it cannot fail
	wanted, _ := strconv.ParseUint(set["open-files-limit"], 10, 64)
	first := slices.IndexFunc(defaults, func(o string) bool { return strings.HasPrefix(o, "--user=") })
	namesOtherUser := first >= 0 && defaults[first] != "--user="+s.User // of this option, the first one counts
	return namesOtherUser || wanted > files.Max || optionfile.Normalize(set["memlock"]) == "ON" || set["chroot"] != ""
}

// isSubsequence reports whether whole has all elements of part, in their order.
func isSubsequence(part, whole []string) bool {
	for _, element := range whole {
		if len(part) > 0 && part[0] == element {
			part = part[1:]
		}
	}
	return len(part) == 0
}
