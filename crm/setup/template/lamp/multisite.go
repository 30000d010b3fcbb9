package lamp

// This file has the URL patterns for a WordPress multisite network in subdirectories. Its sites share one set of files,
// so /two/wp-login.php is /wp-login.php. The rules are always there, because an owner can turn a site into a network at
// any time. They apply only beside wp-load.php, and only if no real directory has the site's name.

// sharedFilePattern is a PCRE for a path. Its groups are WordPress's directory, the site and the file.
const sharedFilePattern = `^((?:/[\w-]+)*?)(/[\w-]+)` +
	`(/(?:wp-(?:admin|content|includes)/|(?:wp-[\w-]+|xmlrpc|index)\.php).*)$`

// SharedFilePattern returns [sharedFilePattern] to the text templates.
func (v *Values) SharedFilePattern() string { return sharedFilePattern }

// OldUploadPattern is a PCRE for the uploads of a network that began before WordPress 3.5. Its group is the file.
func (v *Values) OldUploadPattern() string { return `^(?:/[\w-]+)?/files/(.+)` }
