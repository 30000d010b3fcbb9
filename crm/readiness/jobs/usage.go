package jobs

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/view/lists"
)

// This file follows the commands of one job, and the files that they name, to see what they use of a service.

var (
	// copiers take their destination last. archivers read all directories that they are given.
	copiers   = []string{"rsync", "cp", "scp", "rclone", "duplicity", "rdiff-backup"}
	archivers = []string{
		"tar", "restic", "borg", "borgmatic", "rsnapshot", "zip", "7z", "dar", "bup", "kopia", "cpio", "tarsnap",
		"proxmox-backup-client", "backup-manager",
	}
	// defaultSettings are the files that backup programs read without being told to.
	defaultSettings = map[string]string{
		"rsnapshot": "/etc/rsnapshot.conf", "borgmatic": "/etc/borgmatic/config.yaml",
		"backup-manager": "/etc/backup-manager.conf",
	}
	mysqlClients = []string{
		"mysql", "mysqldump", "mysqlpump", "mysqlcheck", "mariadb", "mariadb-dump", "mariadb-check", "mariadb-backup",
		"mariabackup", "xtrabackup", "mydumper", "automysqlbackup",
	}
	// databaseClients has the programs that use a database, by the beginning of its unit's name.
	databaseClients = map[string][]string{
		"mariadb": mysqlClients, "mysql": mysqlClients, "redis": {"redis-cli"}, "mongod": {"mongodump"},
		"postgresql": {
			"psql", "pg_dump", "pg_dumpall", "pg_basebackup", "pg_backupcluster", "vacuumdb", "pgbackrest",
			"autopostgresqlbackup",
		},
	}
	certificateUsers = []string{"apache2", "httpd", "nginx", "haproxy", "lighttpd", "postfix", "dovecot", "exim"}

	// unreadPaths are programs of the distribution, logs, and files that describe the machine.
	unreadPaths = []string{
		"/usr", "/bin", "/sbin", "/lib", "/snap", "/dev", "/proc", "/sys", "/run", "/tmp", "/var/log", "/var/lib/dpkg",
		"/var/backups/*.bak", "/etc/passwd*", "/etc/*shadow*", "/etc/*tab", "/etc/exports", "/etc/os-release",
		"/etc/profile", "/etc/environment", "/etc/logrotate.conf", "/etc/default/locale", "/root/.*rc", "/root/.*profile",
	}
)

// CertbotDir has certbot's certificates and settings.
const CertbotDir = "/etc/letsencrypt"

// maxFiles bounds how many files are read for one command of a job, and maxDepth how deeply scripts call scripts.
const maxFiles, maxDepth = 32, 8

// usage is the state of a job's shell, and what has been found so far.
type usage struct {
	Machine
	service Service
	// isCustomer is true for a job whose text somebody else than root controls.
	isCustomer bool
	variables  map[string]string
	dir        string // the working directory, or "" before the first cd
	depth      int
	read       []string

	uses, needs []string
	// named are the service's directories that are named themselves. sources are those whose parent is the source of
	// a backup, and listed those whose parent is in a list.
	named, sources, listed []string
	backsUp, staysOnOneFS  bool
}

func newUsage(m Machine, s Service, user string) *usage {
	return &usage{Machine: m, service: s, variables: map[string]string{"HOME": m.Home(user)}}
}

// addTo adds the findings to a job.
func (u *usage) addTo(job Job) Job {
	parents := u.sources
	if u.backsUp {
		parents = slices.Concat(parents, u.listed)
	}
	job.Uses = lists.SortedSet(slices.Concat(job.Uses, u.uses, parents))
	job.Needs = lists.SortedSet(slices.Concat(job.Needs, u.needs))
	skipped := lists.Filter(parents, func(dir string) bool { return !slices.Contains(u.named, dir) })
	if skipped != nil && u.staysOnOneFS {
		job.Obstacle = "its backup stays on one file system, and so would skip the storage; add " +
			strings.Join(lists.SortedSet(skipped), " and ") + " to its sources"
	}
	return job
}

// run follows a script.
func (u *usage) run(script string) {
	if u.depth == maxDepth {
		return
	}
	u.depth++
	for _, words := range commandsOf(script) {
		u.command(words)
	}
	u.depth--
}

// command follows a simple command.
func (u *usage) command(words []string) {
	var args []string
	for i := 0; i < len(words); i++ {
		word := expand(words[i], u.variables)
		if name, rest := cutName(word); name != "" && strings.HasPrefix(rest, "=") {
			u.variables[name] = rest[1:]
		}
		switch isLast := i == len(words)-1; {
		case word == ">" && !isLast && words[i+1] != ">": // what is written is neither a script nor a source
			i++
			u.examine(u.absolute(expand(words[i], u.variables)))
		case word == "--exclude":
			i++
		case word == "--exclude-from" && !isLast:
			i++
			u.needExclusions(expand(words[i], u.variables))
		case strings.HasPrefix(word, "--exclude-from="):
			u.needExclusions(strings.TrimPrefix(word, "--exclude-from="))
		case strings.HasPrefix(word, "--exclude="), word == ">":
		case i > 0 && takesScript(words[i-1]) && strings.Contains(word, " "):
			u.run(word)
		default:
			args = append(args, fieldsOf(word)...)
		}
	}
	for len(args) > 0 && slices.Contains([]string{"if", "then", "else", "do", "!"}, args[0]) {
		args = args[1:]
	}
	if len(args) > 2 && strings.HasSuffix(args[0], "sh") && takesScript(args[1]) { // systemd drops the quotes
		args = args[2:]
	}
	switch {
	case len(args) > 3 && args[0] == "for":
		u.variables[args[1]] = bounded(strings.Join(args[3:], " "))
	case len(args) > 1 && (args[0] == "cd" || args[0] == "pushd"):
		u.dir = cmp.Or(u.absolute(args[1]), unknown)
		u.examine(u.dir)
		return
	}
	u.arguments(args)
}

// needExclusions notes a list of what a backup leaves out. The job fails without the list, but does not use its paths.
func (u *usage) needExclusions(word string) {
	if file := u.absolute(word); u.mayNeed(file) && u.Read(file) != "" {
		u.need(file)
	}
}

// takesScript reports whether a word is an option such as that of sh -c or su -c.
func takesScript(word string) bool {
	return strings.HasPrefix(word, "-") && strings.HasSuffix(word, "c")
}

// arguments examines the programs and the paths of a command. A program may come after others, such as nice or flock.
func (u *usage) arguments(args []string) {
	defer func(dir string) { u.dir = dir }(u.dir)
	backup := "" // the backup program, once it has been named
	for i, arg := range args {
		program, name, previous := arg, u.absolute(arg), args[max(0, i-1)]
		if strings.HasSuffix(path.Dir(arg), "bin") {
			program = path.Base(arg)
		}
		switch {
		case previous == "-C" || previous == "--directory":
			u.dir = name
			u.examine(name)
			continue
		case backup == "" && (slices.Contains(copiers, program) || slices.Contains(archivers, program)):
			backup, u.backsUp = program, true
			u.open(defaultSettings[program], false)
		case backup != "" && isOneFileSystem(backup, arg):
			u.staysOnOneFS = true
		case program == "certbot":
			u.certbot()
		case u.isDatabaseClient(program) && !namesOtherHost(args[i:]):
			u.uses = append(u.uses, program)
		}
		parentOf := u.examine(name)
		if isDestination := slices.Contains(copiers, backup) && i == len(args)-1; backup != "" && !isDestination {
			u.sources = append(u.sources, parentOf...)
		}
		isIncluded := i == 1 && (previous == "." || previous == "source") || strings.HasSuffix(previous, "-file") ||
			previous == "--include-from"
		for _, file := range u.filesFor(arg, name) {
			u.open(file, isIncluded)
		}
	}
}

// filesFor returns the files that a word may mean. name is the word as an absolute path, or "".
func (u *usage) filesFor(word, name string) []string {
	switch {
	case strings.Contains(word, "/"):
		return []string{cmp.Or(name, path.Join(u.variables["HOME"], word))}
	case strings.HasPrefix(word, "-") || len(word) < 3:
		return nil
	}
	files := []string{name, "/usr/local/sbin/" + word, "/usr/local/bin/" + word}
	for dir := range strings.SplitSeq(u.variables["PATH"], ":") {
		files = append(files, path.Join(dir, word))
	}
	return files
}

// absolute returns a word as a path or a pattern; "" if its directory is not known.
func (u *usage) absolute(word string) string {
	if rest, isInHome := strings.CutPrefix(word+"/", "~/"); isInHome {
		word = u.variables["HOME"] + "/" + rest
	}
	if !path.IsAbs(word) {
		if !path.IsAbs(u.dir) || strings.HasPrefix(word, unknown) || strings.Contains(word, ":") { // or on another host
			return ""
		}
		word = u.dir + "/" + word
	}
	return path.Clean(strings.ReplaceAll(word, unknown, "*"))
}

// examine notes a path that is in the service's directories. It returns the directories of which it is a parent.
func (u *usage) examine(name string) (parentOf []string) {
	if !path.IsAbs(name) {
		return nil
	}
	parts := strings.Split(strings.TrimSuffix(u.Resolve(name), "/"), "/")
	for _, dir := range u.service.Dirs {
		dirParts := strings.Split(dir, "/")
		common := min(len(parts), len(dirParts))
		overlaps, _ := path.Match(strings.Join(parts[:common], "/"), strings.Join(dirParts[:common], "/"))
		switch {
		case !overlaps:
		case len(parts) < len(dirParts):
			parentOf = append(parentOf, dir)
		case len(parts) == len(dirParts):
			u.named = append(u.named, dir)
			fallthrough
		default:
			u.uses = append(u.uses, dir)
		}
	}
	return parentOf
}

// open follows a file that a command names. The job needs a script, a file that it includes, and a list that leads to
// the service. Any other file may be only its input, such as /etc/hosts, which must not be copied to another machine.
func (u *usage) open(file string, isIncluded bool) {
	if !u.mayNeed(file) || slices.Contains(u.read, file) || len(u.read) >= maxFiles {
		return
	}
	text := u.Read(file)
	if text == "" {
		return
	}
	u.read = append(u.read, file)
	isScript := strings.HasPrefix(text, "#!") || slices.Contains([]string{".sh", ".php", ".py", ".pl"}, path.Ext(file))
	before := len(u.uses) + len(u.sources) + len(u.listed)
	u.run(text)
	for line := range strings.Lines(text) {
		fields := fieldsOf(line)
		setsVariable := isIncluded && strings.Contains(line, "=")
		if isScript || setsVariable || len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		setting := strings.Join(fields, " ")
		u.staysOnOneFS = u.staysOnOneFS || setting == "one_fs 1" || setting == "one_file_system: true"
		for _, field := range fields {
			u.listed = append(u.listed, u.examine(u.absolute(field))...)
		}
	}
	if isScript || isIncluded || len(u.uses)+len(u.sources)+len(u.listed) > before {
		u.need(file)
		u.need(u.Resolve(file))
	}
}

// mayNeed reports whether a file could be the owner's part of a job.
func (u *usage) mayNeed(file string) bool {
	isDistributions := readiness.Covers(unreadPaths, file) && !readiness.Within(file, "/usr/local")
	isRoots := readiness.Within(file, "/etc", "/root", "/var") // a customer must not make root copy those
	return path.IsAbs(file) && !isDistributions && !(u.isCustomer && isRoots) && path.Ext(file) != ".log" &&
		!readiness.Within(file, u.service.Dirs...)
}

func (u *usage) need(file string) {
	if u.mayNeed(file) && leftbehind.IsPlain(file) {
		u.needs = append(u.needs, file)
	}
}

func (u *usage) certbot() {
	renewals, before := u.List(CertbotDir+"/renewal"), len(u.uses)
	u.examine(CertbotDir)
	for _, file := range renewals {
		for _, field := range fieldsOf(u.Read(file)) { // such as a web root
			u.examine(field)
		}
	}
	if len(u.uses) > before || renewals != nil && u.service.hasUnit(certificateUsers...) {
		u.uses = append(u.uses[:before], "the certificates")
		u.need(CertbotDir)
	}
}

func (u *usage) isDatabaseClient(program string) bool {
	for unit, clients := range databaseClients {
		if slices.Contains(clients, program) && u.service.hasUnit(unit) {
			return true
		}
	}
	return false
}

// namesOtherHost reports whether a database client is told to connect to a host that is certainly not this one.
func namesOtherHost(args []string) bool {
	for i, arg := range args {
		host, isOption := strings.CutPrefix(arg, "-h")
		if (arg == "-h" || arg == "--host") && i+1 < len(args) {
			host, isOption = args[i+1], true
		}
		if isOption {
			return !slices.Contains([]string{"", "localhost", "127.0.0.1", "::1", unknown}, host) && !path.IsAbs(host)
		}
	}
	return false
}

// isOneFileSystem reports whether an option keeps a backup program from entering mount points.
func isOneFileSystem(program, option string) bool {
	isShort := len(option) > 1 && option[0] == '-' && option[1] != '-'
	hasShortForm := slices.Contains([]string{"rsync", "cp", "restic", "borg", "rclone", "rsnapshot", "bup"}, program)
	return option == "--one-file-system" || option == "--exclude-other-filesystems" ||
		hasShortForm && isShort && strings.Contains(option, "x")
}
