// Package wordpress is the agent ocf:systole:wordpress: it makes a node able to
// serve a site, and reports whether it is.
//
// An instance is active while its secret file below /run is there: without it
// the configuration cannot reach the database, and no page is served. There is
// no other state.
//
// A start fails only if it cannot write the configuration or install a new site. Any other fault is a warning of the monitor.
package wordpress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/durable"
	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/pagecheck"
	"systole/agents/internal/phpmodules"
	"systole/agents/internal/retry"
	"systole/resources"
)

// Cluster gives access to node attributes, through which instances compare their WordPress versions.
type Cluster interface {
	// Set sets a transient attribute of this node.
	Set(ctx context.Context, op resources.Op, name, value string) error
	// Transient are the transient attributes of all nodes, by node and name.
	Transient(ctx context.Context, op resources.Op) (map[string]map[string]string, error)
}

// Roster is an optional part of a [Cluster]. Without it, the version of a node still counts after its instance has stopped.
type Roster interface {
	// Active are the nodes on which the instance is not on record as stopped.
	Active(ctx context.Context, op resources.Op) ([]string, error)
}

// Config is what the agent needs of the node.
type Config struct {
	// RunDir is for secret files; default /run/systole-wordpress.
	RunDir string
	// Dir is where monitors record how long the site has not answered; "" turns that off.
	Dir string
	// Cluster may be nil: then versions are not compared.
	Cluster Cluster
}

// Agent configures and monitors WordPress sites. It has no state, and is safe for concurrent use.
type Agent struct{ cfg Config }

// New returns an agent with this configuration.
func New(cfg Config) Agent {
	cfg.RunDir = cmp.Or(cfg.RunDir, "/run/systole-wordpress")
	return Agent{cfg}
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

type site struct {
	docroot, contentDir, uploads, config string
	settings                             string
	visitorCron                          bool
	pages                                pagecheck.Site
	db                                   database
	authSecret                           string
	user, group                          string
	post                                 string
	postRegex                            *regexp.Regexp
	install                              bool
	title, adminUser, adminPassword      string
	adminEmail, php                      string

	secretFile string // there while the instance is active
	name       string
}

func (a Agent) read(op resources.Op) (site, error) {
	name := cmp.Or(op.Instance, op.Resource)
	secretFile := filepath.Join(a.cfg.RunDir, strings.NewReplacer("/", "_", ":", "_").Replace(name)+".php")
	v, err := Metadata.Resolve(op.Params)
	if err != nil {
		return site{name: name, secretFile: secretFile}, ocferr.With(resources.ErrConfigured, err)
	}
	s := site{
		docroot: v.String("docroot"), user: v.String("user"), group: v.String("group"),
		settings: v.String("settings"), visitorCron: v.Bool("visitor_cron"),
		pages:      pagecheck.Site{FPM: v.String("fpm"), Address: v.String("address"), Docroot: v.String("docroot")},
		db:         database{v.String("db_host"), v.String("db_name"), v.String("db_user"), v.String("db_password"), v.String("table_prefix")},
		authSecret: cmp.Or(v.String("auth_secret"), v.String("db_password")), post: v.String("post"),
		install: v.Bool("install"), title: v.String("title"), adminUser: v.String("admin_user"),
		adminPassword: v.String("admin_password"), adminEmail: v.String("admin_email"), php: v.String("php"),
		name: name, secretFile: secretFile,
	}
	s.contentDir = cmp.Or(v.String("content_dir"), filepath.Join(s.docroot, "wp-content"))
	s.uploads = cmp.Or(v.String("uploads"), filepath.Join(s.contentDir, "uploads"))
	s.config = cmp.Or(v.String("config"), filepath.Join(s.docroot, "wp-config.php"))
	var errs []error
	if s.postRegex, err = regexp.Compile(v.String("post_regex")); err != nil {
		errs = append(errs, Metadata.Wrong("post_regex", "%w", err))
	}
	s.pages.URL, err = pagecheck.ParseURL(v.String("url"))
	if err != nil {
		errs = append(errs, Metadata.Wrong("url", "%w", err))
	}
	if s.settings != "" && !filepath.IsAbs(s.settings) {
		errs = append(errs, Metadata.Wrong("settings", "%q is not an absolute path", s.settings))
	}
	if !tablePrefix.MatchString(s.db.prefix) {
		errs = append(errs, Metadata.Wrong("table_prefix", "%q is not a valid prefix; use only letters, digits and underscores", s.db.prefix))
	}
	if s.pages.FPM != "" && s.pages.Address != "" {
		errs = append(errs, Metadata.Wrong("address", "the fpm parameter is also set; set fpm or address, not both"))
	}
	if len(errs) > 0 {
		return s, ocferr.With(resources.ErrConfigured, errors.Join(errs...))
	}
	return s, nil
}

var tablePrefix = regexp.MustCompile(`^[A-Za-z0-9_]+$`)

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := a.read(op)
	switch {
	case err == nil:
	case op.Action == resources.ActionStop: // a stop needs only the instance's name, so it works with invalid parameters
		return ocferr.Result(ctx, s.stop())
	case op.IsProbe() && s.active():
		return resources.Result{Code: resources.ErrGeneric, Reason: "the site's parameters have changed since it was started, and the new values cannot be used: " + err.Error()}
	default:
		return ocferr.ResultIfInstalled(op, err)
	}
	switch op.Action {
	case resources.ActionStart:
		pagecheck.Forget(s.pages.Server(a.cfg.Dir, op))
		err = s.start(ctx)
	case resources.ActionStop:
		err = s.stop()
	case resources.ActionMonitor, "status":
		return a.monitor(ctx, op, s)
	case resources.ActionValidateAll:
		err = cmp.Or(s.validate(), phpmodules.Check(phpmodules.Dir))
	default:
		err = ocferr.Unsupported("wordpress", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (s site) active() bool {
	_, err := os.Stat(s.secretFile)
	return err == nil
}

// validate checks what a start needs of this machine.
func (s site) validate() error {
	if _, err := s.version(); err != nil {
		return err
	}
	_, _, err := s.ids()
	return err
}

func (s site) start(ctx context.Context) error {
	if err := s.validate(); err != nil {
		return err
	}
	if err := s.configure(); err != nil {
		return err
	}
	if !s.install || s.foreignConfig() || !s.needsInstalling(ctx) {
		return nil
	}
	if err := s.installOnce(ctx); err != nil {
		return errors.Join(err, s.stop())
	}
	return nil
}

const pollInterval = 250 * time.Millisecond

// needsInstalling reports whether the database answers and contains no site. It uses at most half of the operation's time,
// leaving the rest for the installation. A busy database is assumed to have a site, so that the start does not wait for it.
func (s site) needsInstalling(ctx context.Context) bool {
	limit := resources.DefaultTimeout
	if end, bounded := ctx.Deadline(); bounded {
		limit = time.Until(end)
	}
	ctx, cancel := context.WithTimeout(ctx, limit/2)
	defer cancel()
	var hasSite bool
	err := retry.Until(ctx, pollInterval, func(ctx context.Context) (err error) {
		hasSite, err = s.db.ask(ctx)
		if busyReason(err) != nil {
			return retry.Final(err)
		}
		return err
	})
	return err == nil && !hasSite
}

func (s site) stop() error {
	if err := os.Remove(s.secretFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot remove the wordpress secret file: %w", err)
	}
	return nil
}

// strictLevel is the check level from which a node that does not serve the pages has failed.
const strictLevel = 10

// monitor fails if the node lacks the site's files. Otherwise the site is degraded at worst, except at the strict level.
func (a Agent) monitor(ctx context.Context, op resources.Op, s site) resources.Result {
	if !s.active() {
		return resources.Result{Code: resources.NotRunning, Reason: "the site is not started on this node: there is no secret file " + s.secretFile}
	}
	if err := s.validate(); err != nil {
		return ocferr.Result(ctx, ocferr.With(resources.ErrGeneric, err))
	}
	configErr := s.checkConfig()
	if isFailure(configErr) {
		return ocferr.Result(ctx, configErr)
	}
	if op.IsProbe() {
		return resources.Result{}
	}
	uploadsErr := s.checkUploads(ctx)
	server := s.pages.Server(a.cfg.Dir, op)
	s.pages = s.pages.WithHistory(server)
	servingErr := s.pages.ConfirmOutage(server, s.checkServing(ctx, server))
	if isFailure(servingErr) && op.CheckLevel >= strictLevel {
		return ocferr.Result(ctx, servingErr)
	}
	return ocferr.Result(ctx, ocferr.Warnings(servingErr, uploadsErr, configErr, a.announce(ctx, op, s)))
}

func isFailure(err error) bool { return err != nil && !ocferr.Is(err, resources.Degraded) }

func (s site) checkUploads(ctx context.Context) error {
	if err := s.writable(); err != nil {
		return err
	}
	return cmp.Or(durable.Ensure(ctx, s.uploads), durable.Ensure(ctx, s.contentDir))
}

// checkServing checks the database, and then the pages. If both fail, it reports the database's error.
func (s site) checkServing(ctx context.Context, server hangcheck.Server) error {
	database := func() error { return server.Ping(ctx, 2*queryTimeout, s.checkDatabase) }
	if err := database(); err != nil {
		return err
	}
	pages := server
	if server.Op.CheckLevel >= strictLevel {
		pages.Kind = hangcheck.Pool // at this level, a hung web server fails this monitor too
	}
	err := pagecheck.Check(ctx, pages, s.checkPages)
	if err != nil && ocferr.Busy(err) == "" {
		return cmp.Or(database(), err) // the database may have failed in the meantime
	}
	return err
}

func (s site) checkDatabase(ctx context.Context) error {
	hasSite, err := s.db.ask(ctx)
	switch {
	case busyReason(err) != nil:
		return hangcheck.TurnedAway(busyReason(err))
	case hangcheck.Unanswered(err):
		return hangcheck.TurnedAway(errors.New("it cannot query the database, which does not answer"))
	case err != nil:
		return ocferr.Outage(ocferr.Errorf(resources.Degraded, "cannot query the database: %w", err))
	case !hasSite:
		return ocferr.Outage(ocferr.NeedsAdminf("database %q has no site; restore it, or restart this resource with install=true", s.db.name))
	}
	return nil
}

func (s site) versionAttr() string { return s.name + "-version" }

// announce publishes this node's WordPress version, and warns if a node with a running instance has another release.
func (a Agent) announce(ctx context.Context, op resources.Op, s site) error {
	if a.cfg.Cluster == nil || op.Node == "" {
		return nil
	}
	here, err := s.version()
	if err != nil {
		return err
	}
	all, err := a.cfg.Cluster.Transient(ctx, op)
	if err != nil {
		return err
	}
	if all[op.Node][s.versionAttr()] != here {
		if err := a.cfg.Cluster.Set(ctx, op, s.versionAttr(), here); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(node string) bool {
		there := all[node][s.versionAttr()]
		return node == op.Node || there == "" || release(there) == release(here)
	})
	if roster, ok := a.cfg.Cluster.(Roster); ok && len(others) > 0 {
		running, err := roster.Active(ctx, op)
		if err != nil {
			return err
		}
		others = slices.DeleteFunc(others, func(node string) bool { return !slices.Contains(running, node) })
	}
	for i, node := range others {
		others[i] += " has " + all[node][s.versionAttr()]
	}
	if len(others) > 0 {
		slices.Sort(others)
		return ocferr.Errorf(resources.Degraded, "this node has WordPress %s, but %s; install the same version on all nodes", here, strings.Join(others, ", "))
	}
	return nil
}

// release returns 6.1 for 6.1.17, because a security update reaches the nodes hours apart, and must not raise an alarm.
func release(version string) string {
	numbers := strings.Split(version, ".")
	return strings.Join(numbers[:min(2, len(numbers))], ".")
}

// versionLine is in wp-includes/version.php.
var versionLine = regexp.MustCompile(`(?m)^\$wp_version\s*=\s*['"]([^'"]+)['"]`)

// version returns the WordPress version of the site's files on this node.
func (s site) version() (string, error) {
	text, err := s.read(filepath.Join(s.docroot, "wp-includes/version.php"))
	if err != nil {
		return "", ocferr.Errorf(resources.ErrInstalled, "cannot read the site files: %w; is WordPress installed, and is its file system mounted?", err)
	}
	m := versionLine.FindSubmatch(text)
	if m == nil {
		return "", ocferr.Errorf(resources.ErrInstalled, "%s/wp-includes/version.php contains no version", s.docroot)
	}
	return string(m[1]), nil
}

func (s site) ids() (uid, gid int, err error) {
	u, err := user.Lookup(s.user)
	if err != nil {
		return 0, 0, ocferr.Errorf(resources.ErrInstalled, "parameter \"user\" of wordpress: %w", err)
	}
	g, err := user.LookupGroup(s.group)
	if err != nil {
		return 0, 0, ocferr.Errorf(resources.ErrInstalled, "parameter \"group\" of wordpress: %w", err)
	}
	uid, err1 := strconv.Atoi(u.Uid)
	gid, err2 := strconv.Atoi(g.Gid)
	return uid, gid, errors.Join(err1, err2)
}
