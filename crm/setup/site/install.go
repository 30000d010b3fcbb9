package site

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/service/secret"
)

// This file creates a new site from a release of WordPress, and writes its wp-config.php.

const (
	configFile   = "wp-config.php"
	settingsFile = "settings.php"
	htaccessFile = ".htaccess"
)

// wpConfig holds the values for a new wp-config.php.
type wpConfig struct {
	account     Account
	prefix, url string
	salts       map[string]string // those that are missing are generated
	settings    string            // the file that a converted site has had in place of wp-config.php
}

var saltNames = []string{"AUTH_KEY", "SECURE_AUTH_KEY", "LOGGED_IN_KEY", "NONCE_KEY", "AUTH_SALT", "SECURE_AUTH_SALT", "LOGGED_IN_SALT", "NONCE_SALT"}

const configEnd = `
// WordPress writes its updates itself, and systole-site-cron.timer runs its scheduled tasks.
defined('FS_METHOD') || define('FS_METHOD', 'direct');
defined('DISABLE_WP_CRON') || define('DISABLE_WP_CRON', true);

// For a proxy that provides HTTPS.
if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https') { $_SERVER['HTTPS'] = 'on'; }

/* That's all, stop editing! Happy publishing. */
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
`

func (c wpConfig) text() string {
	lines := []string{
		"<?php", "// This file is yours to edit.",
		define("DB_NAME", c.account.Database), define("DB_USER", c.account.User), define("DB_PASSWORD", c.account.Password),
		define("DB_HOST", "localhost"), define("DB_CHARSET", "utf8mb4"), define("DB_COLLATE", ""),
		"$table_prefix = " + phpString(c.prefix) + ";", "",
	}
	for _, name := range saltNames {
		lines = append(lines, define(name, cmp.Or(c.salts[name], rand.Text()+rand.Text())))
	}
	lines = append(lines, "", addressLine("WP_HOME", c.url), addressLine("WP_SITEURL", c.url), "", "// Your own settings go here.")
	if c.settings != "" {
		lines = append(lines, "define('WP_CONTENT_DIR', __DIR__ . '/wp-content');", fmt.Sprintf("if (is_file(%[1]s)) { require %[1]s; }", phpString(c.settings)))
	}
	return strings.Join(lines, "\n") + "\n" + configEnd
}

func define(name, value string) string { return "define('" + name + "', " + phpString(value) + ");" }

func phpString(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s) + "'"
}

// newAccount returns an account with a new password, and with the names that datastep.CreateSite uses.
func newAccount() Account {
	return Account{Database: "wordpress", User: "wordpress", Password: secret.NewPassword()}
}

// wordpressIn returns where the template puts WordPress, in a directory that is laid out like the site's.
func (s Site) wordpressIn(dir string) string { return filepath.Join(dir, ownDir, s.Webroot) }

// Create writes the files of a new site. The template moves them to the storage, and creates the database.
func (s Site) Create(ctx context.Context, core Core, url string) error {
	if themes, _ := filepath.Glob(filepath.Join(core.dir, contentDir, "themes/*/style.css")); themes == nil {
		return exit.Errorf(exit.DataErr, "the archive has no theme, so all pages would be blank; specify the archive of a whole release")
	}
	if err := core.copyTo(ctx, s.wordpressIn(s.Dir), contentDir); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(s.wordpressIn(s.Dir), contentDir, "uploads"), 0o755); err != nil {
		return err
	}
	return s.configure(ctx, s.Dir, wpConfig{account: newAccount(), prefix: "wp_", url: url})
}

// configure writes account.json and wp-config.php into a directory that only root can reach, and then hands it to PHP.
func (s Site) configure(ctx context.Context, dir string, c wpConfig) error {
	account, err := json.Marshal(c.account)
	return errors.Join(err,
		os.WriteFile(filepath.Join(dir, accountFile), account, 0o600),
		os.WriteFile(filepath.Join(s.wordpressIn(dir), configFile), []byte(c.text()), 0o640),
		s.giveToPHP(ctx, filepath.Join(dir, ownDir)))
}
