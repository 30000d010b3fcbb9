package lamp

// This file has the patterns of the URLs that a site's web server denies. The examples in conf/examples repeat them.

// installerPattern matches WordPress's setup scripts, with which any visitor could take over an unconfigured site.
const installerPattern = `(?i)/wp-admin/(install|setup-config)\.php(/|$)`

func (v *Values) InstallerPattern() string { return installerPattern }

// PrivatePatterns returns PCREs for files never to serve: PHP source, backups, dumps, logs and keys. scripts matches
// the extensions that the web server hands to PHP.
func (v *Values) PrivatePatterns(scripts string) []string {
	const assets = `\.css|\.js|\.png|\.jpg|\.jpeg|\.gif|\.svg|\.webp|\.avif|\.pdf`
	return []string{
		`(?i)\.(php|(pht|phtml?|phar|inc)\b)[^/]*$(?<!` + assets + `)(?-i)(?<!` + scripts + `)`,
		`(?i)/wp-config([^/]*[._][^/]*)?$(?<!` + assets + `)`,
		`(?i)/wp-content/uploads/.*\.(php|phtml|phar)$`,
		`(?i)(~|\.(bak|backup|old|orig|save|sw[op]|module|install|theme|twig|ini|env|wpress))$`,
		`(?i)\.(sql|mysql|dump|sqlite3?|db|log)([._-](\d+|txt|tar|t?gz|bz2|xz|zst|zip|7z|rar|wal))*$`,
		`(?i)/((backup|dump)[\d._-]*\.(zip|tar|tgz|tar\.\w+|gz)|error_log|auth\.json|composer\.(json|lock)|config/.*\.ya?ml)$`,
		`(?i)/(docker-)?compose[\w.-]*\.ya?ml$`,
		// SSH keys.
		`(?i)/(id_(rsa|dsa|ecdsa|ed25519)|ssh_host_\w+_key)[^/]*$(?<!\.pub|\.png|\.jpg)`,
		// Formats that hold keys. A .pem file may have anything, so only the usual names of public ones are served.
		`(?i)\.(pem|p8|pk8|p12|pkcs12|pfx|ppk|jks|jceks|keystore|priv|ovpn)([._-](\d+|txt|new|gz|zip))*$(?<!/chain\.pem|/fullchain\.pem|/cacert\.pem|public\.pem|public.key\.pem|pubkey\.pem)`,
		// A .key file, unless it is in the media library, where it is a Keynote presentation.
		`(?i)^(?!.*/wp-content/uploads/((sites/\d+/)?\d{4}/\d\d/)?[^/]+\.key$).*\.key([._-](\d+|txt|new|gz|zip))*$(?<!public\.key|\.pub\.key)`,
		// Names that say "private key", wherever they are.
		`(?i)[/._-]((server|private|priv|secret|ssl|tls|client|ca|com|org|net)\.key|(priv|private|secret)[._-]?key\d*\.(txt|json|der|asc|gpg)|key\.der|secring\.gpg)$`,
		// Deploy keys, and the keys of cloud accounts.
		`(?i)(_key|/(service.?account|[^/]*firebase-adminsdk)[^/]*\.json)$`,
		`(?i)/wp-content/(updraft|ai1wm-backups|backups?(-[\w-]+)?)/.`,
	}
}

// KeyTextPattern matches a private key in PEM, OpenPGP or PuTTY format, also within a JSON string. Apache looks for it in small files,
// whatever their names. nginx cannot read a file before it serves it.
func (v *Values) KeyTextPattern() string {
	return `-----BEGIN [A-Z0-9 ]*PRIVATE KEY( BLOCK)?-----(\s|\x5c[rn])+([A-Za-z0-9+/]{40}|Proc-Type:|Version:|Comment:)|^PuTTY-User-Key-File-`
}
