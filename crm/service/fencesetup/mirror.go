package fencesetup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"systole/crm/api/exit"
)

// This file plans the fencing policy of DRBD resources ("mirrors"). With fencing, the peer may take over at any moment, so a node
// must not acknowledge writes that its peer lacks. DRBD's configuration contains a secret: never quote it in a message.

const fencedPolicy = "resource-and-stonith"

// side is one node's configuration of a DRBD resource.
type side struct {
	version string // the version of the kernel module
	dump    string // all resource files, as drbdadm has understood them
	own     string // the part of the dump for this resource
	live    string // the kernel's settings; "" while the resource is down
}

// parseSide parses the output of the script mirror-show. isSide is false if the output lacks the four parts of a side.
func parseSide(output string) (_ side, isSide bool) {
	parts := strings.Split(output, "\x00")
	if len(parts) != 4 {
		return side{}, false
	}
	return side{parts[0], parts[1], parts[2], parts[3]}, true
}

func (p *Plan) planMirrors(ctx context.Context) error {
	for _, r := range p.view.Resources() {
		if r.Type != "drbd" {
			continue
		}
		if err := p.planMirror(ctx, p.view.Params(r, nil)); err != nil {
			return exit.Errorf(exit.Unsatisfied, "cannot set the fencing policy of the mirror %s: %w", r.ID, err)
		}
	}
	return nil
}

// mirrorOf returns the DRBD resource name and the main configuration file from the parameters of a drbd primitive.
func mirrorOf(params map[string]string) (name, conf string) {
	return params["drbd_resource"], cmp.Or(params["drbdconf"], "/etc/drbd.conf")
}

func (p *Plan) planMirror(ctx context.Context, params map[string]string) error {
	name, conf := mirrorOf(params)
	sides := 0
	for _, node := range p.Nodes {
		output, err := p.Machines.Run(ctx, node, Script{"mirror-show", []string{conf, name}})
		if err != nil {
			return err
		}
		s, isSide := parseSide(output)
		if !isSide {
			continue
		}
		sides++
		if err := p.planSide(ctx, node, conf, name, s); err != nil {
			return err
		}
	}
	if sides < 2 {
		return fmt.Errorf(`fewer than two nodes have a valid resource file; run "drbdadm dump %s" on each`, name)
	}
	return nil
}

var definedAt = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^# defined at (.+):\d+$`)
})

// planSide adds the step that sets the policy on one node, unless it is in effect there or DRBD's quorum replaces it.
func (p *Plan) planSide(ctx context.Context, node, conf, name string, s side) error {
	section, missing := s.missingOptions(name)
	kernelHasOtherPolicy := parseResourceFile(s.live).hasOther("fencing", fencedPolicy)
	hasQuorum := parseResourceFile(s.live).hasOther("quorum", "off") // in DRBD 9, quorum takes the place of fencing
	inEffect := missing == nil && !kernelHasOtherPolicy
	if hasQuorum || inEffect {
		return nil
	}
	edit, err := s.file(ctx, p.Machines, node)
	if err != nil {
		return err
	}
	for _, o := range missing {
		if edit.After, err = o.setIn(edit.After, name); err != nil {
			return fmt.Errorf("%s on %s: %w", edit.Path, node, err)
		}
	}
	p.policies = append(p.policies, Step{
		Node: node, What: fmt.Sprintf(`set "fencing %s" in %s and on the running mirror`, fencedPolicy, edit.Path), Files: []Edit{edit},
		Do:   Script{"mirror-adjust", []string{conf, name, section, fencedPolicy}},
		Undo: Script{"mirror-adjust", []string{conf, name, section}},
	})
	return nil
}

// file reads the file that defines the resource on a node, and returns an edit of it that changes nothing yet.
func (s side) file(ctx context.Context, machines Machines, node string) (Edit, error) {
	match := definedAt().FindStringSubmatch(s.own)
	if match == nil {
		return Edit{}, errors.New("drbdadm on " + node + " does not say which file defines it")
	}
	text, err := machines.Read(ctx, node, match[1])
	return Edit{Path: match[1], Before: text, After: text}, err
}

// setting returns the value of an option of a resource, or else that of the section common, or "".
func (s side) setting(name, option string) string {
	all := parseResourceFile(s.dump)
	found := append(all.section("resource", name).named(option), all.section("common").named(option)...)
	if found == nil {
		return ""
	}
	return found[0].value()
}

// missingOptions returns the options to add, and the section of the policy in this DRBD version. Existing handlers are kept.
func (s side) missingOptions(name string) (section string, missing []option) {
	section, unfence := "net", "unfence-peer"
	if strings.HasPrefix(s.version, "8.") {
		section, unfence = "disk", "after-resync-target"
	}
	if s.setting(name, "fencing") != fencedPolicy {
		missing = append(missing, option{section, "fencing", fencedPolicy})
	}
	if s.setting(name, "fence-peer") != "" {
		return section, missing
	}
	missing = append(missing, option{"handlers", "fence-peer", `"/usr/sbin/drbd-fence-peer --timeout 720h"`})
	if s.setting(name, unfence) == "" { // if the user has another handler there, it stays, and the resource agent unfences instead
		missing = append(missing, option{"handlers", unfence, `"/usr/sbin/drbd-unfence-peer"`})
	}
	return section, missing
}
