package filesystem

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"systole/agents/internal/mounts"
)

// This file remembers the name under which the kernel lists a network file system, if that is not the configured one
// (its "alias"). A mount helper chooses the source itself: it may follow a referral, or go through a local tunnel.

// aliasDir has a file for each such mount. A boot empties it.
const aliasDir = "/run/resource-agents/mount-aliases"

func (c config) aliasFile() string {
	return filepath.Join(aliasDir, fmt.Sprintf("%x", sha256.Sum256([]byte(c.device+"\n"+c.dir))))
}

// aliasOf returns what identifies a mount, as the content of its alias file.
func aliasOf(m mounts.Mount) string {
	return fmt.Sprintf("%s %q %q %q\n", m.Dev, m.Type, m.Source, m.Root)
}

// rememberAlias records that m is what the mount helper has made of the configured device.
func (c config) rememberAlias(m mounts.Mount) error {
	if err := os.MkdirAll(aliasDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(c.aliasFile(), []byte(aliasOf(m)), 0o644)
}

// isAlias reports whether m is the mount that [config.rememberAlias] has recorded.
func (c config) isAlias(m mounts.Mount) bool {
	recorded, err := os.ReadFile(c.aliasFile())
	return err == nil && string(recorded) == aliasOf(m)
}
