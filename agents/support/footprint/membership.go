package footprint

import (
	"context"
	"os/user"
	"slices"
	"strings"
)

// IsAccountOf reports whether a user other than root has a home in one of some directories, or owns something in
// their top three levels.
func IsAccountOf(ctx context.Context, name string, dirs []string) bool {
	account, err := user.Lookup(name)
	return err == nil && account.Uid != "0" && slices.ContainsFunc(dirs, func(dir string) bool {
		return strings.HasPrefix(account.HomeDir+"/", dir+"/") ||
			find(ctx, dir, "-maxdepth", "3", "-uid", account.Uid, "-print", "-quit") != ""
	})
}
