package keepalived

import (
	"cmp"
	"slices"
	"strconv"

	"systole/crm/setup/importer"
)

// This file reads what an instance tracks, including its own interfaces, which are tracked implicitly. See watch.go.

type trackKind int

const (
	linkTrack   trackKind = iota // a network device
	scriptTrack                  // a vrrp_script or vrrp_track_process
	fileTrack                    // a track_file
)

// track is a line of track_interface, track_script, track_process or track_file, or a device that an instance needs.
type track struct {
	at       importer.Place // zero for an implicit track
	kind     trackKind
	name     string
	weight   int // 0 means that a failure bans the node, instead of changing its priority
	weightAt importer.Place
	reverse  bool
}

// maxFileWeight is the most that a track_file can add to a priority or subtract from it. Subtracting more is a fault.
const maxFileWeight = 253

// cost returns the most that the track can subtract from a priority.
func (t track) cost() int {
	if t.kind == fileTrack && t.weight != 0 {
		return maxFileWeight
	}
	return max(0, -t.signed(t.weight))
}

// signed negates a change of priority if the track has "reverse".
func (t track) signed(change int) int {
	if t.reverse {
		return -change
	}
	return change
}

// tracking returns the keywords by which an instance or a sync group tracks something.
func tracking(i *instance) keywords {
	of := func(kind trackKind) handler { return func(t *translator, s *statement) { t.tracks(s, i, kind) } }
	return keywords{
		"track_interface": of(linkTrack), "track_script": of(scriptTrack), "track_process": of(scriptTrack), "track_file": of(fileTrack),
		"track_bfd": noteUnsupported("BFD is not supported: use a vrrp_script to check the neighbour"),
	}
}

// tracks reads lines NAME [weight W] [reverse].
func (t *translator) tracks(s *statement, i *instance, kind trackKind) {
	t.report.Comment(s.at)
	for _, line := range s.block {
		t.markRead(line)
		tr := track{at: line.at, kind: kind, name: line.keyword()}
		script, file := t.site.scripts[tr.name], t.site.files[tr.name]
		switch {
		case kind == scriptTrack && script == nil:
			t.unsupported(line, "there is no vrrp_script or vrrp_track_process named %s", tr.name)
			continue
		case kind == scriptTrack:
			tr.weight, tr.weightAt, tr.reverse = script.weight, script.weightAt, script.reverse
		case kind == fileTrack && (file.path.text == "" || file.path.text[0] != '/'):
			t.unsupported(line, "track_file %s is not defined, or its file path is not absolute", tr.name)
			continue
		case kind == fileTrack:
			tr.weight, _ = strconv.Atoi(cmp.Or(file.weight.text, "1"))
			tr.weightAt, tr.reverse = file.weight.at, file.reverse
		}
		if args := line.args(); len(args) > 0 {
			if args[0] == "weight" {
				args = args[1:]
			}
			n, reverse := t.weight(line, args)
			if len(args) > 0 && isNumber(args[0]) {
				tr.weight, tr.weightAt = n, line.at
			}
			tr.reverse = reverse
		}
		i.tracks = append(i.tracks, tr)
	}
}

// trackOwnLinks adds the implicit tracks: the instance's interface, and the devices that its addresses and routes name.
func (i *instance) trackOwnLinks(report *importer.Report) {
	i.tracks = slices.DeleteFunc(i.tracks, func(t track) bool {
		own := t.kind == linkTrack && t.name == i.device.text
		if own {
			report.Needless(t.at, "keepalived ignores this line, and so does the import: only dont_track_primary controls whether an instance tracks its own interface")
		}
		return own
	})
	need := func(device string) {
		if device != "" && !slices.Contains(i.tracks, track{kind: linkTrack, name: device}) {
			i.tracks = append(i.tracks, track{kind: linkTrack, name: device})
		}
	}
	report.Taken(i.untracked.at)
	if i.untracked == (setting{}) {
		report.Taken(i.device.at)
		need(i.device.text)
	}
	for _, a := range i.addresses {
		if !a.untracked && a.device != i.device.text {
			need(a.device)
		}
	}
	for _, r := range i.routes {
		if !r.untracked && r.device != i.device.text {
			need(r.device)
		}
	}
}

// needs reports whether the instance gives up its addresses when device loses its link. device is "" if the file names none.
func (i *instance) needs(device string) bool {
	if device == "" {
		return i.untracked == setting{}
	}
	return slices.Contains(i.tracks, track{kind: linkTrack, name: device})
}

// trackFile is a block track_file or vrrp_track_file.
type trackFile struct {
	at                    importer.Place
	path, weight, content setting
	reverse, overwrite    bool
}

func (t *translator) trackFile(s *statement) {
	t.markRead(s)
	f := trackFile{at: s.at}
	t.each(s.block, keywords{
		"file": store(&f.path),
		"weight": understood(func(t *translator, s *statement) {
			_, f.reverse = t.weight(s, s.args())
			f.weight = s.setting()
		}),
		"init_file": understood(func(t *translator, s *statement) {
			f.content = setting{s.at, "0"}
			for _, w := range s.args() {
				switch {
				case isNumber(w):
					f.content.text = w
				case w == "overwrite":
					f.overwrite = true
				default:
					t.report.Unsupported(s.at, "%q is neither a number nor \"overwrite\"", w)
				}
			}
		}),
	})
	t.site.files[s.arg(0)] = f
}
