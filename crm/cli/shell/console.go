package shell

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"systole/crm/admin/account"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/service/acl"
	"systole/crm/service/secret"
)

// consoleCommands returns the subcommands of "crm console", which manage the accounts of the web console.
func consoleCommands() []*Command {
	return []*Command{
		{Name: "accounts", Short: "List the web console accounts", Shows: Shows(consoleAccounts, printAccounts),
			Long: "For each account, the list shows when the password was set and which roles are assigned in the account's acl_target."},
		{Name: "passwd", Args: "NAME [--delete]", Short: "Create a web console account, or change its password", Min: 1, Max: 1, Run: consolePasswd,
			Flags: func(fs *pflag.FlagSet) { fs.Bool("delete", false, "delete the account") },
			Long: "The command prompts for the password or reads it from standard input. The password is valid on all nodes. To control what the user may do, assign roles with crm configure acl_target NAME. Unless the cluster property enable-acl is true, all accounts are read-only. " +
				"The console itself is enabled in systole.conf: console = [::]:7738",
			Example: "crm console passwd alice\ncrm console passwd alice --delete"},
	}
}

// consoleAccount is a user account for the web console.
type consoleAccount struct {
	Name string `json:"name"`
	// PasswordSet is the time when the password was last set.
	PasswordSet time.Time `json:"password_set"`
	// Roles are the roles assigned by the acl_target with the same name. Roles granted through Unix groups are not
	// included.
	Roles []string `json:"roles"`
}

func consoleAccounts(ctx context.Context, c *Call) (all []consoleAccount, _ error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	listed, err := secret.Admin{API: client}.List(ctx, secret.Accounts)
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range listed {
		all = append(all, consoleAccount{l.Parameter, l.Changed.Truncate(time.Second), acl.Roles(base, acl.User{Name: l.Parameter})})
	}
	return all, nil
}

func printAccounts(c *Call, all []consoleAccount) error {
	if len(all) == 0 {
		c.Info("the console has no accounts; crm console passwd NAME creates one")
	}
	for _, a := range all {
		c.IO.Printf("%-16s %s  %s\n", a.Name, a.PasswordSet.UTC().Format("2006-01-02 15:04:05Z"), cmp.Or(strings.Join(a.Roles, " "), "(no role)"))
	}
	return nil
}

// consolePasswd stores the hash of an account's password among the cluster's secrets, or deletes the account.
func consolePasswd(ctx context.Context, c *Call) error {
	name := c.Args[0]
	if err := account.Check(name); err != nil {
		return err
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	change := secret.Change{Key: account.Key(name)}
	change.Delete, _ = c.Flags.GetBool("delete")
	if !change.Delete {
		password, err := c.newPassword(ctx, name)
		if err != nil {
			return err
		}
		if change.Value, err = account.Hash(password); err != nil {
			return err
		}
	}
	result, err := secret.Admin{API: client}.Set(ctx, change)
	if exit.Of(source.WithExitCode(err)) == exit.NoSuch {
		return exit.Errorf(exit.NoSuch, "the console has no account %q", name)
	}
	if err != nil {
		return source.WithExitCode(err)
	}
	if len(result.Late) > 0 { // these nodes do not have the change yet
		c.Warn("%s", result)
	}
	if !change.Delete {
		c.noteMissingRole(ctx, name)
	}
	return nil
}

// noteMissingRole prints how to assign a role, if the account has none.
func (c *Call) noteMissingRole(ctx context.Context, name string) {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil || len(acl.Roles(base, acl.User{Name: name})) > 0 {
		return
	}
	c.Info("the account %q has no role; assign one with crm configure acl_target %s ROLE. Unless the cluster property enable-acl is true, all accounts are read-only", name, name)
}

// newPassword prompts twice without echo on a terminal. Otherwise it reads the first line of standard input.
func (c *Call) newPassword(ctx context.Context, name string) ([]byte, error) {
	f, ok := c.IO.In.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		const maxBytes = 64 << 10
		b, err := io.ReadAll(io.LimitReader(c.IO.In, maxBytes))
		line, _, _ := bytes.Cut(b, []byte("\n"))
		return bytes.TrimSuffix(line, []byte("\r")), err
	}
	var typed [2][]byte
	for i, question := range []string{"New password for " + name + ": ", "Retype the password: "} {
		fmt.Fprint(c.IO.Err, question)
		var err error
		typed[i], err = cli.ReadPassword(ctx, f)
		fmt.Fprintln(c.IO.Err)
		if err != nil {
			return nil, fmt.Errorf("cannot read the password: %w", err)
		}
	}
	if !bytes.Equal(typed[0], typed[1]) {
		return nil, exit.With(exit.Usage, errors.New("the passwords do not match; nothing was changed"))
	}
	return typed[0], nil
}
