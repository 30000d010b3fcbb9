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
		`(?i)/(id_(rsa|dsa|ecdsa|ed25519)|(server|private|ssl|tls)\.key|privkey\d*\.pem|(docker-)?compose[\w.-]*\.ya?ml)$`,
		`(?i)/wp-content/(updraft|ai1wm-backups|backups?(-[\w-]+)?)/.`,
	}
}
