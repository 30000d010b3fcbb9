package wordpress

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// This file writes and checks wp-config.php, and the secret file in /run that holds the password and the keys.

// marker marks the configuration files of this agent.
const marker = "// Written by ocf:systole:wordpress; changes are lost."

// configure writes the configuration, then the secrets that make it work.
func (s site) configure() error {
	old, err := s.read(s.config)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the wordpress configuration: %w", err)
	}
	_, gid, err := s.ids()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.secretFile), 0o755); err != nil {
		return fmt.Errorf("cannot create the directory for the wordpress secret file: %w", err)
	}
	if text := s.configText(); text != string(old) && !s.foreignConfig() {
		if err := nofollow.Replace(s.config, []byte(text), 0o644); err != nil {
			return fmt.Errorf("cannot write the wordpress configuration: %w", err)
		}
	}
	f, err := renameio.NewPendingFile(s.secretFile, renameio.WithPermissions(0o640), renameio.IgnoreUmask())
	if err != nil {
		return fmt.Errorf("cannot write the wordpress secret file: %w", err)
	}
	defer f.Cleanup()
	_, err = f.WriteString(s.secretText())
	if err := errors.Join(err, f.Chown(0, gid), f.CloseAtomicallyReplace()); err != nil {
		return fmt.Errorf("cannot write the wordpress secret file: %w", err)
	}
	return nil
}

// foreignConfig reports whether somebody else has written the configuration file. Such a file is never overwritten.
func (s site) foreignConfig() bool {
	text, _ := s.read(s.config) // the callers report a file that cannot be read
	return len(text) > 0 && !bytes.Contains(text, []byte(marker))
}

// checkConfig returns an error unless both files are as they should be. An edit is only a warning, because a restart would erase it.
func (s site) checkConfig() error {
	config, err1 := s.read(s.config)
	secret, err2 := os.ReadFile(s.secretFile)
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case string(secret) != s.secretText():
		return fmt.Errorf("%s does not match the resource's parameters", s.secretFile)
	case s.isUnedited(string(config)):
		return nil
	}
	fault := "has been edited, and the next start will overwrite it"
	if s.foreignConfig() {
		fault = "was not written by this agent, so the resource's parameters have no effect until you remove it"
	}
	return ocferr.Errorf(resources.Degraded, "%s %s; put your own settings in %s", s.config, fault, cmp.Or(s.settings, "a file that the settings parameter names"))
}

// fixedSettings are the lines that releases up to 1.0.0 wrote. A running site keeps them in its file until its next start.
const fixedSettings = "define('WP_AUTO_UPDATE_CORE', false);\ndefine('AUTOMATIC_UPDATER_DISABLED', true); // all nodes have one version\n"

// closedInstaller keeps visitors from installing the site before the agent has.
const closedInstaller = "if (basename($_SERVER['SCRIPT_FILENAME']) === 'install.php' && defined('WP_INSTALLING')) " +
	"{ http_response_code(503); exit('The cluster installs this site.'); }\n"

// configText returns wp-config.php, which is world-readable and so has no secrets. The settings file overrides the defaults.
func (s site) configText() string {
	var b strings.Builder
	if s.install {
		b.WriteString(closedInstaller)
	}
	if s.settings != "" {
		fmt.Fprintf(&b, "if (is_file(%[1]s)) { require %[1]s; }\n", phpString(s.settings))
	}
	b.WriteString(byDefault("FS_METHOD", "'direct'"))
	b.WriteString(byDefault("WP_AUTO_UPDATE_CORE", "false")) // all nodes have one version
	if !s.visitorCron {
		b.WriteString(byDefault("DISABLE_WP_CRON", "true"))
	}
	return s.configWith(b.String())
}

func byDefault(name, value string) string {
	return fmt.Sprintf("if (!defined('%[1]s')) { define('%[1]s', %s); }\n", name, value)
}

// isUnedited reports whether a configuration is what this release writes, or what 1.0.0 or 1.1.0 wrote.
func (s site) isUnedited(config string) bool {
	withUpdates := strings.Replace(config, byDefault("AUTOMATIC_UPDATER_DISABLED", "true"), "", 1)
	return withUpdates == s.configText() || config == s.configWith(fixedSettings)
}

// configWith returns the configuration that follows from the parameters, around some lines of PHP.
func (s site) configWith(settings string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "<?php\n%s\n", marker)
	fmt.Fprintf(&b, "if (!is_readable(%[1]s)) { http_response_code(503); exit('This node does not serve the site.'); }\nrequire %[1]s;\n", phpString(s.secretFile))
	define := func(name, value string) { fmt.Fprintf(&b, "define('%s', %s);\n", name, phpString(value)) }
	define("DB_NAME", s.db.name)
	define("DB_USER", s.db.user)
	define("DB_HOST", s.db.host)
	define("DB_CHARSET", "utf8mb4")
	define("DB_COLLATE", "")
	define("WP_HOME", strings.TrimSuffix(s.pages.URL.String(), "/"))
	define("WP_SITEURL", strings.TrimSuffix(s.pages.URL.String(), "/"))
	define("WP_CONTENT_DIR", s.contentDir)
	b.WriteString(settings)
	fmt.Fprintf(&b, "$table_prefix = %s;\n", phpString(s.db.prefix))
	if s.config == filepath.Join(s.docroot, "wp-config.php") {
		b.WriteString("if (!defined('ABSPATH')) { define('ABSPATH', __DIR__ . '/'); }\nrequire_once ABSPATH . 'wp-settings.php';\n")
	}
	return b.String()
}

// authKeys are the names WordPress signs sessions with.
var authKeys = []string{"AUTH_KEY", "SECURE_AUTH_KEY", "LOGGED_IN_KEY", "NONCE_KEY", "AUTH_SALT", "SECURE_AUTH_SALT", "LOGGED_IN_SALT", "NONCE_SALT"}

// secretText returns the secret file. It is the same on all nodes, so that a login session survives a failover.
func (s site) secretText() string {
	var b strings.Builder
	fmt.Fprintf(&b, "<?php\n%s\ndefine('DB_PASSWORD', %s);\n", marker, phpString(s.db.password))
	for _, name := range authKeys {
		mac := hmac.New(sha256.New, []byte(s.authSecret))
		mac.Write([]byte("wordpress " + name))
		fmt.Fprintf(&b, "define('%s', '%s');\n", name, hex.EncodeToString(mac.Sum(nil)))
	}
	return b.String()
}

// phpString returns s as a single-quoted PHP literal.
func phpString(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s) + "'"
}

// writable creates a test file in the uploads directory as PHP's user. Root's own rights prove nothing, least of all on NFS.
func (s site) writable() error {
	uid, gid, err := s.ids()
	if err != nil {
		return err
	}
	if err := asUser(uid, gid, func() error {
		f, err := os.CreateTemp(s.uploads, ".systole-*") // all web nodes do this in one directory
		if err != nil {
			return err
		}
		_, err = f.WriteString("written to see whether it can be\n")
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}); err != nil {
		if file, ok := errors.AsType[*fs.PathError](err); ok {
			err = file.Err // without the random name, which would make each monitor's reason a new one
		}
		return fmt.Errorf("the uploads directory %s is not writable by user %s: %w", s.uploads, s.user, err)
	}
	return nil
}

// read reads one of the site's files. Behind a link that root must not follow, it reads with the rights of PHP's user.
func (s site) read(path string) ([]byte, error) {
	text, err := nofollow.ReadFile(path)
	if !errors.Is(err, nofollow.ErrLink) {
		return text, err
	}
	uid, gid, err := s.ids()
	if err != nil {
		return nil, err
	}
	err = asUser(uid, gid, func() error {
		f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		text, err = nofollow.ReadAll(f)
		return err
	})
	return text, err
}

// asUser runs f with another user's rights over files (setfsuid(2) holds for one thread).
func asUser(uid, gid int, f func() error) error {
	if os.Getuid() != 0 {
		return f()
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		// setfsuid returns only the old value, so a second call verifies the change.
		_, _ = unix.SetfsgidRetGid(gid)
		_, _ = unix.SetfsuidRetUid(uid)
		if now, _ := unix.SetfsuidRetUid(-1); now != uid {
			done <- fmt.Errorf("cannot switch to user %d", uid)
			return
		}
		done <- f()
	}()
	return <-done
}
