package lamp

// This file has the URL patterns for a WordPress multisite network in subdirectories. Its sites share one set of files, so the
// web server must map /two/wp-login.php to /wp-login.php. The rewrite rules are always configured, because a site can be turned
// into a network at any time. They apply only in a directory that has WordPress's wp-load.php, and only if there is no real
// subdirectory with the site's name ("two").

// sharedFilePattern is a PCRE for a path. Its groups are WordPress's directory, the site and the file.
const sharedFilePattern = `^((?:/[\w-]+)*?)(/[\w-]+)` +
	`(/(?:wp-(?:admin|content|includes)/|(?:wp-[\w-]+|xmlrpc|index)\.php).*)$`

func (v *Values) SharedFilePattern() string { return sharedFilePattern }

// OldUploadPattern is a PCRE for the uploads of a network that began before WordPress 3.5. Its group is the file.
func (v *Values) OldUploadPattern() string { return `^(?:/[\w-]+)?/files/(.+)` }
