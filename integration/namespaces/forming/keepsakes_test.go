package forming

import (
	"os"
	"path/filepath"
	"strings"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// What no change of keys or members may lose: a secret, an account and an event.
const (
	password = "tell-no-one-at-all"
	keepsake = "keepsake" // the name of the account, and of the node attribute whose change is the event
)

// sh runs a shell command on a node.
func (l *life) sh(n *netlab.Node, script string) (string, error) {
	return n.Run(l.Context(), nscluster.Env(filepath.Join(n.Dir, "bin"), n.Dir), "sh", "-c", script)
}

func (l *life) leaveKeepsakes(n *netlab.Node) {
	_, err := l.sh(n, "echo "+password+" | crm resource secret set db password -C && echo "+password+" | crm console passwd "+keepsake)
	l.must(err)
	l.crm(n, "node", "attribute", n.Name, "set", keepsake, "1")
}

// hasKeepsakes waits until a node knows all three, and checks that it has not had to give up its own file for that.
func (l *life) hasKeepsakes(n *netlab.Node, after string) {
	l.Helper()
	for command, want := range map[string]string{
		"crm resource secret get db password -C":               password,
		"crm resource secret get @console " + keepsake + " -C": "$argon2id$",
		"crm history events":                                   keepsake,
	} {
		l.await(n, "after "+after+": "+command, func(status) bool {
			out, _ := l.sh(n, command)
			return strings.Contains(out, want)
		})
	}
	for _, name := range []string{"secrets/vault.unreadable", "former-keys.json"} {
		l.await(n, "after "+after+": no "+name, func(status) bool {
			_, err := os.Stat(filepath.Join(n.Dir, "cluster", name))
			return err != nil
		})
	}
}
