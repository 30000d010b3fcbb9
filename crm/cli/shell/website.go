package shell

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"systole/agents/website"
	"systole/crm/cli"
	"systole/crm/cli/site"
	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/clitext"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/crm/status"
	"systole/crm/view/health"
)

// This file has the commands that look after the web site of lamp-pair. crm/cli/site does the work.

func websiteCommands() []*command {
	yes := func(fs *pflag.FlagSet) { fs.BoolP("yes", "y", false, "do not ask for confirmation") }
	return []*command{
		{
			name: "import", args: "DIRECTORY DUMP", short: "Bring in an existing WordPress or other PHP site", min: 2, max: 2, run: onSite(siteImport),
			long: "Run this on the active machine of a lamp-pair site with app=own. DIRECTORY has all of the site's files, and DUMP is an SQL dump, which may be " +
				"compressed with gzip, zip, bzip2, xz or zstd. The database and its user are created as wp-config.php names them. Tables are converted to InnoDB.",
			flags: func(fs *pflag.FlagSet) {
				yes(fs)
				fs.String("db-name", "", "the `NAME` of the database, if there is no wp-config.php to read it from")
				fs.String("db-user", "", "its `USER`; the password is prompted for, or read from standard input")
			},
			example: "crm site import /root/blog /root/blog.sql",
		},
		{
			name: "backup", args: "FILE", short: "Back up the web site's files and all databases", min: 1, max: 1, run: onSite(siteBackup),
			long:    "Run this on the active machine of a lamp-pair site. The site keeps running. FILE is a compressed tar archive; crm -F overwrites it.",
			example: "crm site backup /var/backups/site.tar.gz",
		},
		{
			name: "restore", args: "FILE", short: "Replace the web site with a backup", min: 1, max: 1, run: onSite(siteRestore),
			flags: func(fs *pflag.FlagSet) {
				yes(fs)
				fs.Bool("only-site", false, "leave the other databases, and your own directories in /srv/site, as they are")
				fs.Bool("dry-run", false, "try the backup, and change nothing")
			},
			long:    "Run this on the active machine of a lamp-pair site. The backup is tried before the site is stopped, and what it replaces is kept.",
			example: "crm site restore /var/backups/site.tar.gz",
		},
		scheduleCommand(),
		{
			name: "https", args: "[-- CERTBOT-OPTION…]", short: "Turn HTTPS on or off for the web site", max: -1, run: onSite(siteHTTPS),
			long: "Run this on the active machine of a lamp-pair site. certbot gets a certificate for the site's host name and aliases. " +
				"The certificate is stored with the site, and whichever machine is active renews it.",
			flags: func(fs *pflag.FlagSet) {
				fs.String("certificate", "", "use the certificate chain in this PEM `FILE` instead of certbot")
				fs.String("key", "", "the PEM `FILE` with its private key")
				fs.Bool("off", false, "serve the site without HTTPS again")
			},
			example: "crm site https -- --email admin@example.org --agree-tos",
		},
	}
}

func siteImport(ctx context.Context, c *call, s site.Site) (err error) {
	var account site.Account
	account.Database, _ = c.flags.GetString("db-name")
	account.User, _ = c.flags.GetString("db-user")
	if (account.Database == "") != (account.User == "") {
		return exit.Errorf(exit.Usage, "specify both --db-name and --db-user")
	}
	if err := c.agreed(ctx, "Replace the site's files and database with "+c.args[0]+" and "+c.args[1]+" (y/n)? "); err != nil {
		return err
	}
	if account.User != "" {
		account.Password, err = c.databasePassword(ctx, account.User)
		if err != nil {
			return err
		}
	}
	if err := s.Import(ctx, c.args[0], c.args[1], account); err != nil {
		return err
	}
	return c.reportSite(ctx, "imported")
}

func (c *call) databasePassword(ctx context.Context, user string) (string, error) {
	if isTerminal(c.io.In) {
		fmt.Fprintf(c.io.Err, "Database password of %s, as in the site's configuration: ", user)
		defer fmt.Fprintln(c.io.Err)
		typed, err := cli.Password(ctx, c.io.In.(*os.File))
		return string(typed), err
	}
	typed := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(c.io.In).ReadString('\n') // the last line may lack its end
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

func siteBackup(ctx context.Context, c *call, s site.Site) error {
	switch info, err := os.Lstat(c.args[0]); {
	case c.args[0] == "-", err == nil && !info.Mode().IsRegular():
		return exit.Errorf(exit.Usage, "%s is not a file; specify a name such as /var/backups/site.tar.gz", c.args[0])
	case err == nil && !c.set.force:
		return exit.Errorf(exit.Exists, "%s already exists; choose another name, or overwrite it with crm -F", c.args[0])
	}
	err := s.Backup(ctx, c.args[0])
	if incomplete, is := errors.AsType[site.Incomplete](err); is {
		c.warn("%s", incomplete)
		return nil
	}
	if err != nil {
		return err
	}
	c.io.Printf("The backup is in %s.\n", c.args[0])
	return nil
}

func siteRestore(ctx context.Context, c *call, s site.Site) error {
	s.OnlySite, _ = c.flags.GetBool("only-site")
	s.DryRun, _ = c.flags.GetBool("dry-run")
	if s.DryRun {
		if err := s.Restore(ctx, c.args[0]); err != nil {
			return err
		}
		c.io.Printf("The backup can be restored; nothing was changed.\n")
		return nil
	}
	what := "all files and databases"
	if s.OnlySite {
		what = "the site's files and database"
	}
	if err := c.agreed(ctx, "Replace "+what+" with "+c.args[0]+" (y/n)? "); err != nil {
		return err
	}
	if err := s.Restore(ctx, c.args[0]); err != nil {
		return err
	}
	return c.reportSite(ctx, "restored")
}

// reportSite says what the first monitor has made of the new content.
func (c *call) reportSite(ctx context.Context, done string) error {
	doc, err := c.src.Read(context.WithoutCancel(ctx)) // the work is done, even after a signal
	if err != nil {
		return err
	}
	app, _ := siteApp(effective.Read(doc.Root(), c.now()))
	for _, p := range health.Find(health.Facts{Status: status.Unpack(doc.Root(), c.now()), Now: c.now()}) {
		if slices.Contains(p.Resources, app.ID) {
			c.warn("the site is %s, but %s. %s", done, p.Summary, p.Cause)
			return nil
		}
	}
	c.io.Printf("The site is %s and running.\n", done)
	return nil
}

func siteHTTPS(ctx context.Context, c *call, s site.Site) error {
	certificate, _ := c.flags.GetString("certificate")
	key, _ := c.flags.GetString("key")
	off, _ := c.flags.GetBool("off")
	switch {
	case s.Outdated:
		return exit.Errorf(exit.Unsatisfied, "the site's files are too old for this command; first run crm template lamp-pair --update")
	case off && (certificate+key != "" || len(c.args) > 0):
		return exit.Errorf(exit.Usage, "--off takes no certificate and no options for certbot")
	case off:
		return s.TurnOffHTTPS(ctx)
	case (certificate == "") != (key == ""):
		return exit.Errorf(exit.Usage, "specify both --certificate and --key")
	case len(c.args) > 0 && (certificate != "" || !strings.HasPrefix(c.args[0], "-")):
		return c.stray(c.args[0])
	}
	if !s.HasCertificate() && !c.set.force {
		if err := s.CheckTLSHost(readIfExists); err != nil {
			return err
		}
	}
	if certificate != "" {
		return s.UseCertificate(ctx, certificate, key)
	}
	if err := c.needCertbot(ctx); err != nil {
		return err
	}
	return s.Certbot(ctx, c.args)
}

// needCertbot asks both machines, because either may be the one that has to renew.
func (c *call) needCertbot(ctx context.Context) error {
	return c.needOnBoth(ctx, "certbot", "apt install certbot", "/usr/bin/certbot", "/usr/local/bin/certbot")
}

// needOnBoth demands one of some files on each of the site's machines.
func (c *call) needOnBoth(ctx context.Context, what, remedy string, files ...string) error {
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	machines, err := inspect.Cluster(ctx, client, inspect.Questions{Template: "lamp-pair", Files: files})
	for _, m := range machines {
		if m.Answers != "" && len(m.Files) == 0 {
			return exit.Errorf(exit.Unsatisfied, "%s has no %s; on both machines, run: %s", m.Node, what, remedy)
		}
	}
	return source.Coded(err)
}

// onSite runs a command that needs the site to itself.
func onSite(run func(context.Context, *call, site.Site) error) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		if _, err := os.Stat(template.SubstituteSign); err == nil {
			return exit.Errorf(exit.Unavailable, "this machine only helps to serve the site; run the command on the active machine (crm resource locate site)")
		}
		s, err := c.openSite(ctx)
		if err != nil {
			return err
		}
		unlock, err := s.Lock()
		if err != nil {
			return err
		}
		defer unlock()
		signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // a lost ssh session must not leave the site stopped
		defer signal.Reset(syscall.SIGHUP, syscall.SIGPIPE)
		return run(ctx, c, s)
	}
}

// siteApp is the resource that has the site's URL.
func siteApp(view *effective.View) (effective.Resource, bool) {
	if r, found := view.Resource("wordpress"); found {
		return r, true
	}
	return view.Resource("app")
}

func (c *call) openSite(ctx context.Context) (site.Site, error) {
	client, err := c.src.Client()
	if err != nil {
		return site.Site{}, err
	}
	doc, err1 := c.src.Read(ctx)
	answers, err2 := readIfExists(template.LampAnswers)
	if err := errors.Join(err1, err2); err != nil {
		return site.Site{}, err
	}
	view := effective.Read(doc.Root(), c.now())
	app, hasApp := siteApp(view)
	db, hasDB := view.Resource("db")
	if answers == "" || !hasApp || !hasDB {
		return site.Site{}, exit.Errorf(exit.NoSuch, "this machine has no web site; set one up with crm template lamp-pair --apply")
	}
	lamp, err := template.ReadLamp(answers)
	if err != nil {
		return site.Site{}, err
	}
	served, err := lamp.ReadServed(readIfExists)
	param := func(r effective.Resource, name string) string {
		value := view.Params(r, nil)[name]
		if value != secret.Reference {
			return value
		}
		stored, failure := secret.Admin{API: client}.Get(ctx, secret.Key{Resource: r.ID, Parameter: name})
		err = errors.Join(err, source.Coded(failure))
		return string(stored.Value)
	}
	s := site.Site{
		Lamp: lamp, Served: served, Force: c.set.force, Dir: site.Dir, Socket: site.Socket,
		Root: site.Account{User: "root", Password: param(db, "test_passwd")},
		WordPress: site.Account{
			Database: cmp.Or(param(app, "db_name"), "wordpress"), User: cmp.Or(param(app, "db_user"), "wordpress"), Password: param(app, "db_password"),
		},
		TablePrefix: cmp.Or(param(app, "table_prefix"), "wp_"),
		Cluster:     siteResources{c, app.ID, lamp},
		Visit:       website.Visit,
		Say:         func(text string) { c.io.Println(text) },
	}
	return s, err
}

// siteResources controls the site's resources with the commands that a person would type.
type siteResources struct {
	call *call
	app  string
	lamp template.Lamp
}

func (r siteResources) StopWeb(ctx context.Context) error {
	return r.run(ctx, "resource stop "+r.servers())
}
func (r siteResources) StartWeb(ctx context.Context) error {
	var unshared error
	if r.lamp.IsFarm() {
		unshared = carryOut(ctx, r.lamp.Share())
	}
	return errors.Join(unshared, r.run(ctx, "resource start "+r.servers()))
}
func (r siteResources) ReloadWeb(ctx context.Context) error { return r.run(ctx, "resource reload web") }

func (r siteResources) SetURL(ctx context.Context, url string) error {
	return r.run(ctx, "resource param "+r.app+" set url "+url)
}

// servers are those that run the site's code, and cache it.
func (r siteResources) servers() string {
	list := "web"
	if r.lamp.Nginx {
		list = "php web"
	}
	if r.lamp.IsFarm() {
		list = "farm " + list
	}
	return list
}

func (r siteResources) run(ctx context.Context, command string) error {
	sh := r.call.subshell()
	sh.set.wait = true
	return sh.run(ctx, clitext.FromArgs(strings.Fields(command)))
}
