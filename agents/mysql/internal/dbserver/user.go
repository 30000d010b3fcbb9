package dbserver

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
	"systole/agents/support/process"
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

// StartAs returns the system user as which the server is launched, and the options that this user finds in the option files.
//
// Normally that is the server's user, as in a distribution's unit, because AppArmor or SELinux may forbid the server to switch
// users. It is nil (the agent's user, root) for a configuration that only root can start. But options in a file that the server's
// user can change never lead to root, or that user could gain root by editing the file.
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
	// An option may demand root only if the server's user cannot have written it.
	files := optionFiles{user: disk.Owner{UID: int(own.Uid), GID: int(own.Gid)}}
	files.add(s.Config)
	if !files.changeable && s.needsRoot(ofRoot) {
		return nil, ofRoot, rootErr
	}
	// The server silently skips an included file that it cannot read, so check that its user sees all the options that root sees.
	// The user may see more, because a security profile can restrict root.
	ofOwn, err := read(own)
	missesOptions := err != nil || !isSubsequence(ofRoot, ofOwn)
	if missesOptions && (files.unreadable || !files.changeable) {
		return nil, ofRoot, cmp.Or(rootErr, ctx.Err())
	}
	return own, ofOwn, err
}

// optionFiles collects the access that the server's user has to the option files.
type optionFiles struct {
	user       disk.Owner
	seen       []string
	changeable bool // the user can change or replace one of the files
	unreadable bool // the user cannot read a file, and cannot have caused its inclusion either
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
	f.unreadable = f.unreadable || f.user.CannotRead(path)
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
	namesOtherUser := first >= 0 && defaults[first] != "--user="+s.User // the server obeys the first --user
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
