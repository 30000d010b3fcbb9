package nfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Exporter is the agent exportfs. It has no state and is safe for concurrent use.
type Exporter struct{ paths paths }

// NewExporter returns the agent exportfs.
func NewExporter() *Exporter { return &Exporter{system} }

// MetaData returns the agent's OCF metadata in XML.
func (*Exporter) MetaData(context.Context) ([]byte, error) { return ExportMetadata.XML(), nil }

type exports struct {
	want    []export // every directory for every client
	options string   // without fsid
	unlock  bool     // unlock_on_stop
	wait    bool     // wait_for_leasetime_on_stop
	backup  string   // rmtab_backup; "" for none
}

// Execute runs one operation.
func (a *Exporter) Execute(ctx context.Context, op resources.Op) resources.Result {
	x, err := readExports(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	for i := range x.want {
		x.want[i].dir = realPath(x.want[i].dir) // exportfs records the resolved path in etab
	}
	switch op.Action {
	case resources.ActionStart:
		err = a.start(ctx, x)
	case resources.ActionStop:
		err = a.stop(ctx, x)
	case resources.ActionMonitor, "status":
		res := ocferr.Result(ctx, a.monitor(ctx, x, op))
		return ocferr.Warn(op, res, ocferr.NextStart(installed("exportfs")))
	case resources.ActionValidateAll:
		err = installed("exportfs")
	default:
		err = ocferr.Unsupported("exportfs", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func readExports(params map[string]string) (exports, error) {
	v, err := ExportMetadata.Resolve(params)
	if err != nil {
		return exports{}, err
	}
	x := exports{unlock: v.Bool("unlock_on_stop"), wait: v.Bool("wait_for_leasetime_on_stop"), backup: v.String("rmtab_backup")}
	if x.backup == "none" {
		x.backup = ""
	}
	var errs []error
	problem := func(name, format string, args ...any) {
		errs = append(errs, ExportMetadata.Wrong(name, format, args...))
	}
	options := strings.Split(v.String("options"), ",")
	x.options = strings.Join(slices.DeleteFunc(options, func(o string) bool { return o == "" || strings.HasPrefix(o, "fsid=") }), ",")
	if strings.ContainsAny(x.options, " ()") {
		problem("options", "%q contains a space or a parenthesis; neither is allowed", v.String("options"))
	}
	if x.backup != "" && !filepath.IsLocal(x.backup) {
		problem("rmtab_backup", "%q is not a path below the exported directory", x.backup)
	}
	fsid := v.String("fsid")
	if fsid == "root" {
		fsid = "0"
	}
	first, parseErr := strconv.ParseUint(fsid, 10, 32)
	dirs, clients := strings.Fields(v.String("directory")), strings.Fields(v.String("clientspec"))
	if strings.ContainsAny(fsid, ", ") || parseErr != nil && len(dirs) > 1 {
		problem("fsid", "%q is not a file system id; expected a number, a UUID or the word root (to export several directories, use a number)", v.String("fsid"))
	}
	for i, dir := range dirs {
		if !filepath.IsAbs(dir) {
			problem("directory", "%q is not an absolute path", dir)
		}
		id := fsid
		if parseErr == nil {
			id = strconv.FormatUint(first+uint64(i), 10)
		}
		for _, client := range clients {
			if strings.ContainsAny(client, "()") || strings.HasPrefix(client, "-") {
				problem("clientspec", "%q is not a valid NFS client; specify a host, a network or *, and put export options in the options parameter", client)
			}
			x.want = append(x.want, export{filepath.Clean(dir), unbracket(client), []string{"fsid=" + id}})
		}
	}
	if len(x.want) == 0 {
		problem("directory", "the directory and clientspec parameters must each have at least one entry")
	}
	return x, errors.Join(errs...)
}

// unbracket removes the brackets from an IPv6 address or network, as etab does.
func unbracket(client string) string {
	if strings.HasPrefix(client, "[") {
		return strings.NewReplacer("[", "", "]", "").Replace(client)
	}
	return client
}

// spec returns an export as the program exportfs takes it: CLIENT:DIRECTORY.
func (e export) spec() string {
	client := e.client
	if strings.Contains(client, ":") {
		address, bits, network := strings.Cut(client, "/")
		client = "[" + address + "]"
		if network {
			client += "/" + bits
		}
	}
	return client + ":" + e.dir
}

// find returns the line of etab for a wanted export. exportfs records a host under its resolved name, so that is tried too.
func find(ctx context.Context, have []export, want export) (export, bool) {
	at := func(client string) int {
		return slices.IndexFunc(have, func(e export) bool { return e.dir == want.dir && canonical(e.client) == canonical(client) })
	}
	if i := at(want.client); i >= 0 {
		return have[i], true
	}
	if strings.ContainsAny(want.client, "/*?@") {
		return export{}, false
	}
	for _, name := range hostAliases(ctx, want.client) {
		if i := at(name); i >= 0 {
			return have[i], true
		}
	}
	return export{}, false
}

func canonical(client string) string {
	host, mask, _ := strings.Cut(strings.ToLower(client), "/")
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.String()
	}
	return host + "/" + mask
}

// resolveTimeout bounds the DNS lookups for a host's names.
const resolveTimeout = 2 * time.Second

// hostAliases returns the addresses of a host, and the names to which they resolve.
func hostAliases(ctx context.Context, host string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	var r net.Resolver
	addrs := []string{host}
	if _, err := netip.ParseAddr(host); err != nil {
		addrs, _ = r.LookupHost(ctx, host)
	}
	names = slices.Clone(addrs)
	for _, a := range addrs {
		found, _ := r.LookupAddr(ctx, a)
		for _, name := range found {
			names = append(names, strings.TrimSuffix(name, "."))
		}
	}
	return names
}

func (a *Exporter) start(ctx context.Context, x exports) error {
	if err := installed("exportfs"); err != nil {
		return err
	}
	if err := a.paths.openEtab(); err != nil {
		return err
	}
	for _, want := range x.want {
		if info, err := os.Stat(want.dir); err != nil || !info.IsDir() {
			return ocferr.Errorf(resources.ErrInstalled, "%s is not a directory on this node: mount or create it first", want.dir)
		}
		if x.backup != "" {
			if err := a.paths.restoreMounts(filepath.Join(want.dir, x.backup)); err != nil {
				return fmt.Errorf("cannot restore the list of NFS 3 mounts: %w", err)
			}
		}
		options := strings.TrimPrefix(x.options+","+want.options[0], ",")
		if err := run(ctx, "exportfs", "-o", options, want.spec()); err != nil {
			return err
		}
	}
	// exportfs succeeds even with a name that it cannot resolve, so check the table.
	return a.monitor(ctx, x, resources.Op{Action: resources.ActionMonitor})
}

func (a *Exporter) monitor(ctx context.Context, x exports, op resources.Op) error {
	have, err := a.paths.readEtab()
	if err != nil {
		return err
	}
	var missing []string
	for _, want := range x.want {
		e, there := find(ctx, have, want)
		switch {
		case !there:
			missing = append(missing, want.spec())
		case "fsid="+e.fsid() != want.options[0]:
			return fmt.Errorf("%s is exported with fsid %q instead of the configured %s, so clients would get stale file handles", want.spec(), e.fsid(), want.options[0])
		}
	}
	switch {
	case len(missing) == len(x.want):
		return ocferr.Errorf(resources.NotRunning, "not exported: %s", strings.Join(missing, ", "))
	case len(missing) > 0:
		return fmt.Errorf("some exports are missing: %s", strings.Join(missing, ", "))
	}
	if x.backup != "" && !op.IsProbe() {
		return a.backup(x)
	}
	return nil
}

// backup saves the list of NFS 3 mounts of each exported directory in that directory.
func (a *Exporter) backup(x exports) error {
	for _, want := range x.want {
		if err := a.paths.backUpMounts(want.dir, filepath.Join(want.dir, x.backup)); err != nil {
			return fmt.Errorf("cannot back up the list of NFS 3 mounts: %w", err)
		}
	}
	return nil
}

func (a *Exporter) stop(ctx context.Context, x exports) error {
	have, err := a.paths.readEtab()
	if err != nil {
		return err
	}
	unexported := false
	for _, want := range x.want {
		e, there := find(ctx, have, want)
		if !there {
			continue
		}
		if x.backup != "" {
			if err := a.paths.backUpMounts(want.dir, filepath.Join(want.dir, x.backup)); err != nil {
				return fmt.Errorf("cannot back up the list of NFS 3 mounts: %w", err)
			}
		}
		if err := run(ctx, "exportfs", "-u", e.spec()); err != nil {
			return err
		}
		unexported = true
	}
	if !unexported {
		return nil
	}
	if have, err = a.paths.readEtab(); err != nil {
		return err
	}
	for _, want := range x.want {
		if _, there := find(ctx, have, want); there {
			return fmt.Errorf("%s is still exported", want.spec())
		}
		if x.unlock {
			if err := a.paths.unlockIfUnused(want.dir, have); err != nil {
				return err
			}
		}
	}
	if x.wait {
		return a.paths.awaitLease(ctx)
	}
	return nil
}
