// Package phpmodules finds PHP modules that a machine lacks, for validate-all of the agents wordpress and website. It runs no program.
package phpmodules

import (
	"os"
	"path/filepath"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Dir is where Debian enables a module, by a link to a file of the module's package.
const Dir = "/etc/php"

// Check returns an error for a module whose link is dangling, as after crm cluster copy to a machine without the package.
func Check(dir string) error {
	links, _ := filepath.Glob(dir + "/*/*/conf.d/*.ini") // the pattern is valid
	for _, link := range links {
		if _, err := os.Stat(link); err != nil {
			module := strings.TrimLeft(strings.TrimSuffix(filepath.Base(link), ".ini"), "0123456789-")
			return ocferr.Errorf(resources.ErrInstalled, "the PHP module %s is enabled but not installed; install its package, or remove %s", module, link)
		}
	}
	return nil
}
