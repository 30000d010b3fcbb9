package sitecmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/service/inspect"
	"systole/crm/setup/site"
	"systole/crm/setup/template/lamp"
	"systole/crm/setup/template/local"
	"systole/crm/view/health"
)

// Commands returns the subcommands of "crm site" that manage the web site.
func Commands() []*shell.Command {
	yes := func(fs *pflag.FlagSet) { fs.BoolP("yes", "y", false, "do not ask for confirmation") }
	return []*shell.Command{
		{
			Name: "import", Args: "DIRECTORY DUMP", Short: "Bring in an existing WordPress or other PHP site", Min: 2, Max: 2, Run: onSite(siteImport),
			Long: "Run this on the active machine of a lamp-pair site with app=own. DIRECTORY has all of the site's files, and DUMP is an SQL dump, which may be " +
				"compressed with gzip, zip, bzip2, xz or zstd. The database and its user are created as wp-config.php names them. Tables are converted to InnoDB.",
			Flags: func(fs *pflag.FlagSet) {
				yes(fs)
				fs.String("db-name", "", "the `NAME` of the database, if there is no wp-config.php to read it from")
				fs.String("db-user", "", "its `USER`; the password is prompted for, or read from standard input")
			},
			Example: "crm site import /root/blog /root/blog.sql",
		},
		{
			Name: "backup", Args: "FILE", Short: "Back up the web site's files, all databases and the servers' configuration", Min: 1, Max: 1, Run: onSite(siteBackup),
			Long:    "Run this on the active machine of a lamp-pair site. The site keeps running. FILE is a compressed tar archive; crm -F overwrites it.",
			Example: "crm site backup /var/backups/site.tar.gz",
		},
		{
			Name: "restore", Args: "FILE", Short: "Replace the web site with a backup", Min: 1, Max: 1, Run: onSite(siteRestore),
			Flags: func(fs *pflag.FlagSet) {
				yes(fs)
				fs.StringArray("also", nil, "also take back the database, or the directory in /srv/site, with this `NAME`")
				fs.Bool("all", false, "take back all databases, accounts and directories")
				fs.Bool("only-site", false, "do not even restore the other databases and directories that are missing")
				fs.Bool("dry-run", false, "check the backup, and change nothing")
			},
			Long: "Run this on the active machine of a lamp-pair site. The backup is checked before the site is stopped, and what it replaces is kept. " +
				"Other databases, accounts and directories are restored only if they are missing. The command names the configuration files that differ from the backup's.",
			Example: "crm site restore /var/backups/site.tar.gz",
		},
		scheduleCommand(),
		{
			Name: "https", Args: "[-- CERTBOT-OPTION…]", Short: "Turn HTTPS on or off for the web site", Max: -1, Run: onSite(siteHTTPS),
			Long: "Run this on the active machine of a lamp-pair site. certbot gets a certificate for the site's host name and aliases. " +
				"The certificate is stored with the site, and whichever machine is active renews it.",
			Flags: func(fs *pflag.FlagSet) {
				fs.String("certificate", "", "use the certificate chain in this PEM `FILE` instead of certbot")
				fs.String("key", "", "the PEM `FILE` with its private key")
				fs.Bool("off", false, "serve the site without HTTPS again")
			},
			Example: "crm site https -- --email admin@example.org --agree-tos",
		},
	}
}

func siteImport(ctx context.Context, c *shell.Call, s site.Site) (err error) {
	var account site.Account
	account.Database, _ = c.Flags.GetString("db-name")
	account.User, _ = c.Flags.GetString("db-user")
	if (account.Database == "") != (account.User == "") {
		return exit.Errorf(exit.Usage, "specify both --db-name and --db-user")
	}
	if err := c.Confirm(ctx, "Replace the site's files and database with "+c.Args[0]+" and "+c.Args[1]+" (y/n)? "); err != nil {
		return err
	}
	if account.User != "" {
		account.Password, err = databasePassword(ctx, c, account.User)
		if err != nil {
			return err
		}
	}
	if err := s.Import(ctx, c.Args[0], c.Args[1], account); err != nil {
		return err
	}
	return reportSite(ctx, c, "imported")
}

func databasePassword(ctx context.Context, c *shell.Call, user string) (string, error) {
	if c.OnTerminal() {
		fmt.Fprintf(c.IO.Err, "Database password of %s, as in the site's configuration: ", user)
		defer fmt.Fprintln(c.IO.Err)
		typed, err := cli.ReadPassword(ctx, c.IO.In.(*os.File))
		return string(typed), err
	}
	typed := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(c.IO.In).ReadString('\n') // the last line may lack its end
		typed <- line
	}()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case line := <-typed:
		if line == "" {
			const missing = "the database password of %s is missing; pass it on standard input"
			return "", exit.Errorf(exit.NoInput, missing, user)
		}
		return strings.TrimRight(line, "\r\n"), nil
	}
}

func siteBackup(ctx context.Context, c *shell.Call, s site.Site) error {
	switch info, err := os.Lstat(c.Args[0]); {
	case c.Args[0] == "-", err == nil && !info.Mode().IsRegular():
		return exit.Errorf(exit.Usage, "%s is not a file; specify a name such as /var/backups/site.tar.gz", c.Args[0])
	case err == nil && !c.Force():
		return exit.Errorf(exit.Exists, "%s already exists; choose another name, or overwrite it with crm -F", c.Args[0])
	}
	err := s.Backup(ctx, c.Args[0])
	if incomplete, is := errors.AsType[site.Incomplete](err); is {
		c.Warn("%s", incomplete)
		return nil
	}
	if err != nil {
		return err
	}
	c.IO.Printf("The backup is in %s.\n", c.Args[0])
	return nil
}

func siteRestore(ctx context.Context, c *shell.Call, s site.Site) error {
	s.Scope.Also, _ = c.Flags.GetStringArray("also")
	s.Scope.All, _ = c.Flags.GetBool("all")
	s.Scope.OnlySite, _ = c.Flags.GetBool("only-site")
	if s.Scope.All && s.Scope.OnlySite {
		return exit.Errorf(exit.Usage, "specify only one of --all and --only-site")
	}
	s.DryRun, _ = c.Flags.GetBool("dry-run")
	if s.DryRun {
		if err := s.Restore(ctx, c.Args[0]); err != nil {
			return err
		}
		c.IO.Printf("The backup can be restored; nothing was changed.\n")
		return nil
	}
	what := strings.Join(append([]string{"the site's files and database"}, s.Scope.Also...), " and ")
	if s.Scope.All {
		what = "all files and databases"
	}
	if err := c.Confirm(ctx, "Replace "+what+" with "+c.Args[0]+" (y/n)? "); err != nil {
		return err
	}
	if err := s.Restore(ctx, c.Args[0]); err != nil {
		return err
	}
	return reportSite(ctx, c, "restored")
}

// reportSite reports success, or warns if the cluster's first monitor has found a problem with the new content.
func reportSite(ctx context.Context, c *shell.Call, done string) error {
	doc, err := c.Source.Read(context.WithoutCancel(ctx)) // the work is done, even after a signal
	if err != nil {
		return err
	}
	app, _ := App(effective.Read(doc.Root(), c.Now()))
	for _, p := range health.Find(health.Facts{Status: status.Unpack(doc.Root(), c.Now()), Now: c.Now()}) {
		if slices.Contains(p.Resources, app.ID) {
			c.Warn("the site is %s, but %s. %s", done, p.Summary, p.Cause)
			return nil
		}
	}
	c.IO.Printf("The site is %s and running.\n", done)
	return nil
}

func siteHTTPS(ctx context.Context, c *shell.Call, s site.Site) error {
	certificate, _ := c.Flags.GetString("certificate")
	key, _ := c.Flags.GetString("key")
	off, _ := c.Flags.GetBool("off")
	switch {
	case s.Outdated:
		return exit.Errorf(exit.Unsatisfied, "the site's files are too old for this command; first run crm template lamp-pair --update")
	case off && (certificate+key != "" || len(c.Args) > 0):
		return exit.Errorf(exit.Usage, "--off takes no certificate and no options for certbot")
	case off:
		return s.TurnOffHTTPS(ctx)
	case (certificate == "") != (key == ""):
		return exit.Errorf(exit.Usage, "specify both --certificate and --key")
	case len(c.Args) > 0 && (certificate != "" || !strings.HasPrefix(c.Args[0], "-")):
		return c.ExtraArgError(c.Args[0])
	}
	if !s.HasCertificate() && !c.Force() {
		if err := s.CheckTLSHost(local.Read); err != nil {
			return err
		}
	}
	if certificate != "" {
		return s.UseCertificate(ctx, certificate, key)
	}
	if err := requireCertbot(ctx, c); err != nil {
		return err
	}
	return s.Certbot(ctx, c.Args)
}

// requireCertbot checks that both machines have certbot, because either may have to renew the certificate.
func requireCertbot(ctx context.Context, c *shell.Call) error {
	return requireOnBoth(ctx, c, "certbot", inspect.LocalInstaller().Advice("certbot"), "/usr/bin/certbot", "/usr/local/bin/certbot")
}

// requireOnBoth returns an error, made of what and remedy, unless each of the site's machines has one of the files.
func requireOnBoth(ctx context.Context, c *shell.Call, what, remedy string, files ...string) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	machines, err := inspect.Cluster(ctx, client, inspect.Questions{Template: catalog.Lamp.Key(), Files: files})
	for _, m := range machines {
		if m.Answers != "" && len(m.Files) == 0 {
			return exit.Errorf(exit.Unsatisfied, "%s has no %s; on both machines, %s", m.Node, what, remedy)
		}
	}
	return source.WithExitCode(err)
}

// onSite wraps a command so that it runs only on the active machine, and with the site locked.
func onSite(run func(context.Context, *shell.Call, site.Site) error) func(context.Context, *shell.Call) error {
	return func(ctx context.Context, c *shell.Call) error {
		if _, err := os.Stat(lamp.SubstituteMarker); err == nil {
			return exit.Errorf(exit.Unavailable, "this machine only helps to serve the site; %w", site.ErrNotActive)
		}
		s, err := Open(ctx, c)
		if err != nil {
			return err
		}
		unlock, err := s.Lock(ctx)
		if err != nil {
			return err
		}
		defer unlock()
		signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // a lost ssh session must not leave the site stopped
		defer signal.Reset(syscall.SIGHUP, syscall.SIGPIPE)
		return run(ctx, c, s)
	}
}
