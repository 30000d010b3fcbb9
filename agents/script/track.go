package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/support/netquery/silence"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// This file is the agent ocf:systole:track, which keeps the state of a link, or the number in a file, in a node attribute.

// TrackMetadata describes the agent.
var TrackMetadata = resources.Metadata{
	Name: "track", Version: "1.0", API: "1.1",
	Short: "Sets a node attribute to track a network link or a file",
	Long: "Stores a number in a node attribute that location rules can use, for example \"location web-by-uplink web rule -inf: not_defined uplink or uplink eq 0\". " +
		"The number comes from a network interface, a file or the value parameter. Configure the resource as a clone with a monitor operation. Changes are detected immediately, regardless of the monitor interval. A lost link or a missing file changes the number, but does not make the resource fail.",
	Parameters: []resources.Parameter{
		{Name: "attribute", Type: resources.ParamString, Required: true, Short: "Node attribute that holds the number", Long: "The attribute is defined while the resource is running on the node."},
		{Name: "nic", Type: resources.ParamString, Short: "Network interface to track", Long: "The number is 1 while the interface exists, is up and has a carrier, and 0 otherwise. In a pair, it is also 0 while the interface of a virtual IP is cut off from its network."},
		{Name: "file", Type: resources.ParamString, Short: "File to read the number from", Long: "Absolute path of a file that starts with an integer. If the file is missing or starts with anything else, the number is 0."},
		{Name: "content", Type: resources.ParamInteger, Short: "Initial content of the file", Long: "If the file does not exist when the resource starts, the agent creates it and writes this number to it."},
		{Name: "overwrite", Type: resources.ParamBoolean, Default: "false", Short: "Write the initial content at every start", Long: "If true, every start writes the value of the content parameter to the file, even if the file already exists."},
		{Name: "value", Type: resources.ParamInteger, Default: "1", Reloadable: true, Short: "Number to store", Long: "This number is stored in the attribute if neither the nic parameter nor the file parameter is set. You can use rules to make the number depend on other node attributes."},
		{Name: "factor", Type: resources.ParamInteger, Default: "1", Short: "Multiplier for the number", Long: "The tracked number is multiplied by this factor, which is useful if a rule takes its score from the attribute. The result is limited to the range -500000 to 500000."},
		{Name: "rise", Type: resources.ParamTime, Default: "0s", Short: "Delay before an increase takes effect", Long: "How long the tracked number must stay above the attribute's current value before the attribute is raised."},
		{Name: "fall", Type: resources.ParamTime, Default: "0s", Short: "Delay before a decrease takes effect", Long: "How long the tracked number must stay below the attribute's current value before the attribute is lowered."},
		{Name: "initial", Type: resources.ParamInteger, Short: "Value of the attribute when the resource starts", Long: "The attribute starts at this value, and even the first change waits for the rise or fall delay. If this parameter is not set, the attribute is immediately set to the tracked number."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// maxTracked bounds the number, so that a score made from it is not INFINITY.
const maxTracked = 500_000

type reading struct {
	Published int           `json:"counts"` // the value of the node attribute
	Seen      int           `json:"seen"`   // the latest number
	Since     time.Duration `json:"since"`  // when Seen last rose above or fell below Published, as time since boot
	// Value is the parameter value. It is stored here because a monitor may still have the old one after a reload.
	Value int `json:"value"`
}

// after returns the reading after a sample of the number. Published follows once the number has stayed above it for rise,
// or below it for fall.
func (r reading) after(seen int, now, rise, fall time.Duration) reading {
	if cmp.Compare(seen, r.Published) != cmp.Compare(r.Seen, r.Published) {
		r.Since = now
	}
	r.Seen = seen
	if seen > r.Published && now-r.Since >= rise || seen < r.Published && now-r.Since >= fall {
		r.Published = seen
	}
	return r
}

// Tracker is the agent ocf:systole:track. It has no state in memory, and is safe for concurrent use.
type Tracker struct{ cfg Config }

// NewTracker returns the agent.
func NewTracker(cfg Config) Tracker {
	cfg.Silences = cmp.Or(cfg.Silences, &silence.List{})
	return Tracker{cfg}
}

// MetaData returns the agent's OCF metadata in XML.
func (Tracker) MetaData(context.Context) ([]byte, error) { return TrackMetadata.XML(), nil }

func readTrack(params map[string]string) (resources.Values, error) {
	v, err := TrackMetadata.Resolve(params)
	if err != nil {
		return v, err
	}
	switch device, file := v.String("nic"), v.String("file"); {
	case len(device) >= unix.IFNAMSIZ || strings.ContainsAny(device, "/ :"):
		err = TrackMetadata.Wrong("nic", "%q is not a valid interface name", device)
	case file != "" && !filepath.IsAbs(file):
		err = TrackMetadata.Wrong("file", "%q is not an absolute path", file)
	case file != "" && device != "":
		err = TrackMetadata.Wrong("file", "the nic parameter is also set; set nic or file, not both")
	case file == "" && v.String("content") != "":
		err = TrackMetadata.Wrong("content", "requires the file parameter")
	}
	return v, err
}

// Execute runs one operation.
func (t Tracker) Execute(ctx context.Context, op resources.Op) resources.Result {
	v, err := readTrack(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	var r reading
	file := t.cfg.state("track", op)
	runs, err := file.read(&r)
	var note error
	switch action := op.Action; {
	case err != nil:
		return ocferr.Result(ctx, err)
	case action == resources.ActionValidateAll, action == resources.ActionStop && !runs:
		return resources.Result{}
	case action == resources.ActionStop:
		if err := file.remove(); err != nil {
			return ocferr.Result(ctx, err)
		}
		return successWith(t.cfg.publish(ctx, op, v.String("attribute"), ""))
	case action == resources.ActionStart && !runs:
		note = initialise(v)
		r.Published, r.Seen = v.Int("initial"), v.Int("initial")
	case action != resources.ActionStart && action != resources.ActionMonitor && action != resources.ActionReloadAgent:
		return resources.Result{Code: resources.ErrUnimplemented, Reason: ocferr.Unsupported("track", action).Error()}
	case !runs:
		return resources.Result{Code: resources.NotRunning}
	}
	was := r // a probe also publishes the attribute, because the cluster may have forgotten it together with the resource
	if op.Action != resources.ActionMonitor {
		r.Value = v.Int("value")
	}
	r, why := r.sample(v, t.cfg.Silences)
	if !runs && v.String("initial") == "" {
		r.Published = r.Seen
	}
	if r != was || !runs {
		if err := file.write(r); err != nil {
			return ocferr.Result(ctx, err)
		}
	}
	if r.Published != was.Published && runs && t.cfg.Log != nil {
		t.cfg.Log.Info("tracked value changed", "rsc", instance(op), "attribute", v.String("attribute"), "value", r.Published, "reason", why)
	}
	return successWith(errors.Join(note, why, t.cfg.publish(ctx, op, v.String("attribute"), strconv.Itoa(r.Published))))
}

// initialise writes the parameter content to the tracked file, if the file is missing or overwrite is set.
func initialise(v resources.Values) error {
	if _, err := os.Lstat(v.String("file")); v.String("content") == "" || err == nil && !v.Bool("overwrite") {
		return nil
	}
	f, err := nofollow.OpenFile(v.String("file"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, v.Int("content"))
	return errors.Join(err, f.Close())
}

// sample returns the reading as of now. why is set if the number is 0 because the link is down or the file unreadable.
func (r reading) sample(v resources.Values, silences *silence.List) (_ reading, why error) {
	n := r.Value
	switch {
	case v.String("nic") != "":
		n, why = linked(v.String("nic"), silences)
	case v.String("file") != "":
		n, why = number(v.String("file"))
	}
	limit := func(n int64) int64 { return max(-maxTracked, min(n, maxTracked)) }
	tracked := int(limit(limit(int64(n)) * limit(int64(v.Int("factor")))))
	return r.after(tracked, proc.Uptime(), v.Duration("rise"), v.Duration("fall")), why
}

func linked(device string, silences *silence.List) (int, error) {
	link, err := links.Find(device)
	if err == nil {
		err = cmp.Or(links.Carrier(link), silences.MayReturn(device))
	}
	if err != nil {
		return 0, err
	}
	return 1, nil
}

var leadingNumber = regexp.MustCompile(`^\s*([-+]?(?:0[xX][0-9a-fA-F]+|[0-9]+))`)

// number reads the number with which a file begins.
func number(path string) (int, error) {
	f, err := nofollow.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	_ = f.SetReadDeadline(time.Now().Add(margin)) // has an effect only on a named pipe, whose read could block
	text, err := io.ReadAll(io.LimitReader(f, 128))
	m := leadingNumber.FindSubmatch(text)
	if m == nil {
		return 0, err
	}
	base := 10
	if strings.ContainsAny(string(m[1]), "xX") {
		base = 0
	}
	n, _ := strconv.ParseInt(string(m[1]), base, 32) // on overflow, ParseInt returns the nearest limit
	return int(n), nil
}

// pollInterval is the time between two samples of a file, or of a number with a rise or fall delay.
const pollInterval = 100 * time.Millisecond

// Watch notices that the number has changed, or that a delay is over.
func (t Tracker) Watch(ctx context.Context, op resources.Op) bool {
	v, err := readTrack(op.Params)
	delayed := err == nil && (v.Duration("rise") > 0 || v.Duration("fall") > 0)
	changed := func() bool {
		var r reading
		runs, err := t.cfg.state("track", op).read(&r)
		now, _ := r.sample(v, t.cfg.Silences)
		return err == nil && runs && now != r
	}
	switch {
	case err == nil && (delayed || v.String("file") != ""):
		for tick := time.Tick(pollInterval); ; {
			select {
			case <-ctx.Done():
				return false
			case <-tick:
				if changed() {
					return true
				}
			}
		}
	case err == nil && v.String("nic") != "":
		return t.cfg.Silences.Await(ctx, changed, nil, links.Devices)
	}
	<-ctx.Done()
	return false
}
