// Package website is the agent ocf:systole:website: it monitors a web application, but does not configure it.
//
// An instance is active while its marker file below /run exists. Faults of the site are only warnings: no restart would fix them.
package website

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"systole/agents/internal/durable"
	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/pagecheck"
	"systole/agents/internal/phpmodules"
	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "website", Version: "1.0", API: "1.0",
	Short: "Watches a web application",
	Long: "Watches a web application that has its own configuration, such as an imported WordPress site. The resource is degraded if the front page " +
		"does not render, if the site's installer is open, or if the certificate is not trusted or is for another name. " +
		"If two monitors in a row find the site down, crm health is critical. The agent never causes a restart. " +
		"While the resource runs, the file /run/systole-website/RESOURCE exists, which a cron job can test for.",
	Parameters: []resources.Parameter{
		{Name: "url", Type: resources.ParamString, Required: true, Short: "Address of the site",
			Long: "The URL as browsers see it, for example http://blog.example.org."},
		{Name: "address", Type: resources.ParamString, Default: "127.0.0.1:80", Short: "Web server to check",
			Long: "The HOST:PORT of the web server from which the agent requests the front page. It follows a redirect to HTTPS on the same host."},
		{Name: "directory", Type: resources.ParamString, Short: "Directory that the application writes to",
			Long: "Unless its file system is mounted with sync, the agent keeps this directory synchronous (chattr +S), so that uploads survive a power cut."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "40s", Interval: "20s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}

// Agent monitors web applications. It has no state, and is safe for concurrent use.
type Agent struct {
	// RunDir has the markers; the default is /run/systole-website.
	RunDir string
	// Dir is where monitors record how long the site has not answered; "" turns that off.
	Dir string
}

// MetaData returns the agent's OCF metadata as XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one resource operation, such as start, stop or monitor.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	marker := filepath.Join(cmp.Or(a.RunDir, "/run/systole-website"), filepath.Base(cmp.Or(op.Instance, op.Resource, Metadata.Name)))
	if op.Action == resources.ActionStop {
		return ocferr.Result(ctx, remove(marker))
	}
	s, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		pagecheck.Forget(s.pages.Server(a.Dir, op))
		err = errors.Join(os.MkdirAll(filepath.Dir(marker), 0o755), os.WriteFile(marker, nil, 0o644))
	case resources.ActionMonitor:
		_, err = os.Stat(marker)
		if errors.Is(err, fs.ErrNotExist) {
			return resources.Result{Code: resources.NotRunning, Reason: "the site is not started on this node: there is no file " + marker}
		}
		if err == nil && !op.IsProbe() {
			err = ocferr.Warnings(s.checkDirectory(ctx), s.checkServing(ctx, s.pages.Server(a.Dir, op)))
		}
	case resources.ActionValidateAll:
		err = phpmodules.Check(phpmodules.Dir)
	default:
		err = ocferr.Unsupported(Metadata.Name, op.Action)
	}
	return ocferr.Result(ctx, err)
}

type site struct {
	pages     pagecheck.Site
	directory string
}

func read(params map[string]string) (site, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return site{}, err
	}
	u, err := pagecheck.ParseURL(v.String("url"))
	if err != nil {
		return site{}, Metadata.Wrong("url", "%w", err)
	}
	if _, _, err := net.SplitHostPort(v.String("address")); err != nil {
		return site{}, Metadata.Wrong("address", "%q is not HOST:PORT", v.String("address"))
	}
	return site{pagecheck.Site{URL: u, Address: v.String("address")}, v.String("directory")}, nil
}

func (s site) checkDirectory(ctx context.Context) error {
	if s.directory == "" {
		return nil
	}
	return durable.Ensure(ctx, s.directory)
}

func (s site) checkServing(ctx context.Context, server hangcheck.Server) error {
	s.pages.Docroot = filepath.Join(s.directory, PublicDir(s.directory))
	s.pages = s.pages.WithHistory(server)
	return s.pages.ConfirmOutage(server, pagecheck.Check(ctx, server, s.checkFront))
}

func (s site) checkFront(ctx context.Context) error {
	front, err := s.pages.Front(ctx)
	if err != nil {
		return err
	}
	return ocferr.Warnings(s.checkInstaller(ctx), s.checkRoot(ctx, front), s.pages.Warning(front, time.Now()))
}

func remove(marker string) error {
	if err := os.Remove(marker); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
