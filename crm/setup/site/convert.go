package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/service/inspect"
)

// This file converts a site that runs the distribution's WordPress package, or a backup of one, into an "own site": one
// that has its own copy of WordPress on the shared storage. It also replaces that copy from another archive. The new
// files are first staged in the incoming directory, and then renamed into place.

// agentSecrets is the file in which the wordpress agent keeps the salts that sign login cookies.
const agentSecrets = "/run/systole-wordpress/wordpress.php"

// Conversion holds the parameters of [Site.Convert].
type Conversion struct {
	Core      Core   // the release that the site is to run
	Package   Core   // the distribution's release that it runs now; zero for an own site
	Settings  string // the path of the packaged site's settings file
	URL       string
	BackupDir string // a new directory that receives a backup of the database and of the replaced files
}

// fromPackage reports whether the site still runs the distribution's package. If not, its own copy is being replaced.
func (c Conversion) fromPackage() bool { return c.Package != Core{} }

// relativeWordPressDir returns the path of an own site's WordPress, relative to the site's directory.
func (s Site) relativeWordPressDir() string { return s.wordpressIn("") }

// ownDirIsForeign reports whether the directory for the site's WordPress exists, but was not made by the template.
func (s Site) ownDirIsForeign() bool { return exists(s.path(ownDir)) && s.templateConfig(s.Dir) == "" }

// Convert installs WordPress beside the content of the running site, without downtime.
// It can be repeated after a failure.
func (s Site) Convert(ctx context.Context, c Conversion) error {
	defer unix.Sync()
	defer os.RemoveAll(s.path(incomingDir))
	stage := func(ctx context.Context) error { return s.stageConversion(ctx, c) }
	if err := s.whileSpaceLasts(ctx, stage); err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	if err := s.finishConversion(ctx, c); err != nil {
		return fmt.Errorf("%w\nthe conversion is not finished; fix this error, and run the command again", err)
	}
	s.Notify(fmt.Sprintf("Done: put WordPress %s into %s; the database as it was is in %s.",
		c.Core.version, s.wordpressIn(s.Dir), c.BackupDir))
	return nil
}

func (s Site) checkConversion(c Conversion) error {
	running := c.Package
	if !c.fromPackage() {
		running, _ = ReadCore(s.wordpressIn(s.Dir)) // an interrupted run may have left half of it
	}
	isWordPress := exists(s.path(accountFile)) && exists(filepath.Join(s.wordpressIn(s.Dir), configFile))
	switch {
	case c.Core.version.olderThan(running.version):
		return exit.Errorf(exit.DataErr, "the archive has WordPress %s, but the site already runs %s; "+
			"specify a newer archive", c.Core.version, running.version)
	case !c.fromPackage() && !isWordPress:
		return exit.Errorf(exit.Unsatisfied, "%s has no WordPress site to convert; "+
			"first bring one in with crm site restore or crm site import", s.wordpressIn(s.Dir))
	case c.fromPackage() && s.ownDirIsForeign():
		return exit.Errorf(exit.Exists, "%s already exists, and the converted site needs that name; rename it",
			s.path(ownDir))
	}
	return nil
}

// stageConversion fills the incoming directory, and saves the database.
func (s Site) stageConversion(ctx context.Context, c Conversion) error {
	if err := s.checkConversion(c); err != nil {
		return err
	}
	config, err := s.convertedConfig(c)
	if err != nil {
		return err
	}
	incoming := s.path(incomingDir)
	err = errors.Join(os.RemoveAll(incoming), os.Mkdir(incoming, 0o700), os.MkdirAll(c.BackupDir, 0o700))
	if err != nil {
		return err
	}
	s.Notify(fmt.Sprintf("Copying WordPress %s, while the site keeps running.", c.Core.version))
	if err := c.Core.copyTo(ctx, s.wordpressIn(incoming)); err != nil {
		return err
	}
	if err := s.configure(ctx, incoming, config); err != nil {
		return err
	}
	return s.dump(ctx, config.account.Database, filepath.Join(c.BackupDir, dumpFile))
}

// convertedConfig returns the values for a new wp-config.php. If the site already has one, only the account is used.
func (s Site) convertedConfig(c Conversion) (config wpConfig, err error) {
	config = wpConfig{account: s.WordPress, prefix: s.TablePrefix, url: c.URL, settings: c.Settings}
	if !c.fromPackage() {
		config.account, err = s.accountIn(s.Dir)
		return config, err
	}
	secrets, err := os.ReadFile(agentSecrets)
	if err != nil && !exists(s.path(ownDir)) {
		return config, exit.Errorf(exit.Unavailable,
			"the site must be running to be converted; run crm resource start wordpress")
	}
	config.salts = readSettings(string(secrets))
	return config, nil
}

// finishConversion puts the staged files into place, tests that WordPress starts, and upgrades its tables.
func (s Site) finishConversion(ctx context.Context, c Conversion) error {
	if err := s.placeCore(ctx, c); err != nil {
		return err
	}
	if c.fromPackage() {
		if err := errors.Join(s.moveContent(s.Dir), s.SetAddress(c.URL)); err != nil {
			return err
		}
		if err := os.Rename(s.path(incomingDir, accountFile), s.path(accountFile)); err != nil {
			return err
		}
	}
	if err := s.runPHP(ctx, loadPlugins); err != nil {
		return exit.Errorf(exit.DataErr, "WordPress %s does not start with the site's plugins, theme and settings: %w",
			c.Core.version, err)
	}
	return s.runPHP(ctx, upgradeTables)
}

// placeCore moves the incoming WordPress into place. A site that has one already keeps its other files.
func (s Site) placeCore(ctx context.Context, c Conversion) error {
	if !exists(s.path(ownDir)) {
		return os.Rename(s.path(incomingDir, ownDir), s.path(ownDir))
	}
	names, err := c.Core.names()
	if err != nil {
		return err
	}
	root, err := nofollow.OpenRoot(s.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	tree := s.relativeWordPressDir()
	for _, name := range names { // back up everything before anything is replaced
		if old := s.path(tree, name); exists(old) {
			if err := run(exec.CommandContext(ctx, "cp", "-a", "--", old, c.BackupDir)); err != nil {
				return err
			}
		}
	}
	unix.Sync() // the copies are on another disk, and must survive a power cut
	for _, name := range names {
		current := filepath.Join(tree, name)
		discarded := filepath.Join(incomingDir, "replaced-"+name) // deleted with the incoming directory
		if err := root.Rename(current, discarded); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err := root.Rename(filepath.Join(incomingDir, tree, name), current); err != nil {
			return err
		}
	}
	return nil
}

// moveContent moves wp-content and .htaccess into WordPress's directory. It leaves links behind, for the web server's
// old configuration and for the paths that plugins have stored.
func (s Site) moveContent(dir string) error {
	root, err := nofollow.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	has := func(name string) bool { return exists(filepath.Join(dir, name)) }
	for _, name := range []string{htaccessFile, contentDir} {
		moved := filepath.Join(s.relativeWordPressDir(), name)
		if has(name) && !has(moved) {
			err = errors.Join(err, root.Rename(name, moved))
		}
		if has(moved) && !has(name) {
			err = errors.Join(err, root.Symlink(moved, name))
		}
	}
	return err
}

// convertBackup completes an incoming backup of the distribution's WordPress, which has only the site's content.
func (s Site) convertBackup(ctx context.Context) error {
	incoming := s.path(incomingDir)
	core, err := s.currentCore()
	if err != nil {
		return err
	}
	if exists(s.path(incomingDir, ownDir)) { // the owner's own directory, from before the name was reserved
		if err := os.Rename(s.path(incomingDir, ownDir), s.path(incomingDir, ownDir+".old")); err != nil {
			return err
		}
	}
	if err := core.copyTo(ctx, s.wordpressIn(incoming)); err != nil {
		return err
	}
	currentSettings := readSettings(s.templateConfig(s.Dir))
	config := wpConfig{
		account: newAccount(), prefix: cmp.Or(currentSettings["table_prefix"], s.TablePrefix),
		salts: currentSettings, settings: s.path(settingsFile),
	}
	if account, _ := s.accountIn(s.Dir); account.check() == nil { // an empty site has none
		config.account = account
	}
	if err := s.configure(ctx, incoming, config); err != nil {
		return err
	}
	return s.moveContent(incoming)
}

// currentCore returns the site's WordPress, or the distribution's if the site has none.
func (s Site) currentCore() (Core, error) {
	if core, err := ReadCore(s.wordpressIn(s.Dir)); err == nil {
		s.Notify(fmt.Sprintf("This backup does not include WordPress itself, "+
			"so the site keeps its files of WordPress %s.", core.version))
		return core, nil
	}
	core, err := ReadCore(PackageDir)
	if err != nil {
		return Core{}, exit.Errorf(exit.Unsatisfied, "neither this backup nor the site has WordPress itself; "+
			"%s on this machine, and restore again", inspect.LocalInstaller().Advice("wordpress"))
	}
	s.Notify(fmt.Sprintf("Neither this backup nor the site has WordPress itself, "+
		"so the site gets the distribution's WordPress %s, which may be older than the one it had. "+
		"Afterwards, download the latest release under a new file name, "+
		"and run crm template lamp-pair --update app=upstream archive=FILE.", core.version))
	return core, nil
}

// upgradeRestored upgrades restored tables that are older than the site's WordPress.
func (s Site) upgradeRestored(ctx context.Context) {
	if s.templateConfig(s.Dir) == "" {
		return
	}
	if err := s.runPHP(ctx, upgradeTables); err != nil {
		s.Notify("WordPress could not check its tables, and will do so at the next login: " + err.Error())
	}
}

// These are the scripts for [Site.runPHP].
const (
	loadPlugins   = `require './wp-load.php';`
	upgradeTables = `define('WP_INSTALLING', true); require './wp-load.php'; ` +
		`require ABSPATH . 'wp-admin/includes/upgrade.php'; wp_upgrade();`
)

// phpPreamble turns WordPress's error pages into an exit status.
const phpPreamble = `<?php
define('WP_SANDBOX_SCRAPING', true);
$wp_filter['pre_http_request'][10][] = ['accepted_args' => 0, 'function' => function () { return new WP_Error('offline'); }];
$wp_filter['wp_die_handler'][10][] = ['accepted_args' => 0, 'function' => function () {
	return function ($message) { echo strip_tags(is_string($message) ? $message : $message->get_error_message()); exit(1); };
}];
`

// runPHP runs a script in WordPress's directory, as the site's user.
func (s Site) runPHP(ctx context.Context, script string) error {
	php := exec.CommandContext(ctx, "setpriv", "--reuid="+s.WebUser, "--regid="+s.WebUser, "--init-groups", "php")
	php.Dir = s.wordpressIn(s.Dir)
	php.Stdin = strings.NewReader(phpPreamble + script)
	php.Env = []string{
		"PATH=/usr/bin:/bin", "HTTP_HOST=" + s.Names[0], "SERVER_NAME=" + s.Names[0],
		"REQUEST_URI=/wp-cron.php", "REMOTE_ADDR=127.0.0.1",
	}
	return run(php)
}
