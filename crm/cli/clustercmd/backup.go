package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/control/catalog"
	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/crm/setup/template/form"
)

// clusterBackup writes the configuration, the events and, given a passphrase, the encrypted secrets to a new file.
func clusterBackup(ctx context.Context, c *shell.Call) error {
	a, err := openAdmin(c)
	if err != nil {
		return err
	}
	key, err := passphrase(ctx, c)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(c.Args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return exit.With(exit.CantCreate, err)
	}
	omittedSecrets, err := a.Backup(ctx, f, key)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(c.Args[0])
		return source.WithExitCode(err)
	}
	if omittedSecrets > 0 {
		c.Warn("%d resource secrets and console accounts were left out of %s; to include them in encrypted form, specify a file containing a passphrase (--key-file FILE, - for standard input)", omittedSecrets, c.Args[0])
	}
	if key != nil {
		c.Info("%s contains the configuration, the event history, and all secrets and console accounts; only the secrets and accounts are encrypted with the passphrase. Store the backup and the passphrase separately, where only root can read them", c.Args[0])
		return nil
	}
	c.Info("%s contains the configuration and the event history; keep the file where only root can read it", c.Args[0])
	return nil
}

func keyFileFlag(fs *pflag.FlagSet) {
	fs.String("key-file", "", "read the passphrase or key for the secrets from this `file`; - for standard input")
}

// maxKeyFile bounds a key file, in bytes.
const maxKeyFile = 64 << 10

// passphrase reads the passphrase from the file of --key-file; it returns nil without that option. The passphrase is never taken
// from the command line, where all local users could see it.
func passphrase(ctx context.Context, c *shell.Call) (cluster.Secret, error) {
	file, _ := c.Flags.GetString("key-file")
	in := c.IO.In
	switch {
	case file == "":
		return nil, nil
	case file == "-" && c.OnTerminal():
		c.IO.Printf("Passphrase: ")
		typed, err := cli.ReadPassword(ctx, os.Stdin)
		c.IO.Println()
		return typed, err
	case file != "-":
		f, err := os.Open(file)
		if err != nil {
			return nil, source.WithExitCode(err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxKeyFile+1))
	b = bytes.TrimRight(b, "\r\n")
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", file, err)
	case len(b) == 0 || len(b) > maxKeyFile:
		return nil, exit.Errorf(exit.Usage, "%s: a passphrase or key must be 1 to %d bytes long, not %d", file, maxKeyFile, len(b))
	}
	return b, nil
}

// preparedSites returns the values with which crm template has prepared this machine, by the key of each site.
func preparedSites() map[string]catalog.Stored {
	sites := map[string]catalog.Stored{}
	for key, saved := range inspect.SavedSites() {
		sites[key] = catalog.Stored{Values: form.Read(saved.Text)}
	}
	return sites
}

func clusterRestore(ctx context.Context, c *shell.Call) error {
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	addr, more, err := ownAddresses(ctx, c, cfg)
	if err != nil {
		return err
	}
	node, _ := c.Flags.GetString("node")
	if file, _ := c.Flags.GetString("key-file"); file == "-" && c.Args[0] == "-" {
		return exit.Errorf(exit.Usage, "the backup and the passphrase cannot both come from standard input")
	}
	key, err := passphrase(ctx, c)
	if err != nil {
		return err
	}
	noSecrets, _ := c.Flags.GetBool("no-secrets")
	var in io.Reader = c.IO.In
	if c.Args[0] != "-" {
		f, err := os.Open(c.Args[0])
		if err != nil {
			return source.WithExitCode(err)
		}
		defer f.Close()
		in = f
	}
	report, err := cluster.Restore(ctx, in, cluster.RestoreOptions{Dir: cfg.ClusterDir, Addr: addr, More: more, Node: cmp.Or(node, cfg.NodeName), User: currentUser(), Now: c.Now(),
		Passphrase: key, NoSecrets: noSecrets, Force: c.Force(), PreparedFor: preparedSites(),
		KeepSecrets: func(plain cluster.Secret, keys [][]byte) error { return secret.Import(cfg.ClusterDir, plain, keys) }})
	return printReport(c, report, err)
}
