package seed

import (
	"os"
	"testing"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/support/process"
)

// The server has all the groups of its user, and may need one of them to read a key file.
func TestToolHasTheServersGroups(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can start a program as another user")
	}
	s := Seeder{Server: &dbserver.Server{Program: "/sbin/absent", User: "nobody", Group: "daemon"}}
	const check = `id >&2; for g in $(id -G nobody); do id -G | grep -qw $g || exit 1; done`
	if err := s.runTool(t.Context(), "sh", process.Command{Args: []string{"-c", check}}); err != nil {
		t.Error(err)
	}
}
