package fencesetup

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
)

// This file gives a DRBD resource a shared secret, and the checksum with which its disks are compared. DRBD disconnects
// for good if the sides disagree on either when they meet, so all sides are changed together. The secret must never
// reach a message.

// protectedSide is one node's side of the mirror, with the edit of the file that defines the resource there.
type protectedSide struct {
	side
	node string
	edit Edit
}

// Protect adds the missing options to a mirror's resource file on each of the nodes that has one, makes the file
// private, and applies its network options to the running mirror, which stays connected. It returns those nodes, and
// can be repeated.
func Protect(
	ctx context.Context, machines Machines, nodes []string, params map[string]string,
) (protected []string, _ error) {
	name, conf := mirrorOf(params)
	sides, err := readSides(ctx, machines, nodes, conf, name)
	if err != nil {
		return nil, err
	}
	wanted := []option{
		{"net", "verify-alg", "crc32c"},
		{"net", "shared-secret", rand.Text()},
		{"net", "cram-hmac-alg", "sha256"},
	}
	for _, o := range wanted {
		if err := addToAll(sides, name, o); err != nil {
			return nil, err
		}
	}
	for _, s := range sides { // all files become private before the secret is written to any
		if _, err := machines.Run(ctx, s.node, Script{"mirror-hide", []string{conf, name}}); err != nil {
			return nil, err
		}
	}
	var steps []Step
	for _, s := range sides {
		apply := Script{"mirror-protect", []string{conf, name}}
		steps = append(steps, Step{
			Node: s.node, What: "protect " + s.edit.Path, Files: []Edit{s.edit},
			Do: apply, Undo: apply, // it applies whatever the file says, so it also undoes, once the old file is back
		})
		protected = append(protected, s.node)
	}
	if err := runOrUndo(ctx, runnable(steps, machines, func(string) {})); err != nil {
		return nil, err
	}
	return protected, nil
}

// readSides returns the sides of those nodes that have the DRBD resource name. conf is the path of drbd.conf.
func readSides(
	ctx context.Context, machines Machines, nodes []string, conf, name string,
) (sides []protectedSide, _ error) {
	for _, node := range nodes {
		output, err := machines.Run(ctx, node, Script{"mirror-show", []string{conf, name}})
		if err != nil {
			return nil, err
		}
		s, isSide := parseSide(output)
		if !isSide {
			continue
		}
		edit, err := s.file(ctx, machines, node)
		if err != nil {
			return nil, err
		}
		sides = append(sides, protectedSide{s, node, edit})
	}
	if sides == nil {
		return nil, fmt.Errorf(`no node has a valid resource file; run "drbdadm dump %s" on each`, name)
	}
	return sides, nil
}

// addToAll adds an option to the sides that lack it. A value that some side has already is preferred to that of o.
func addToAll(sides []protectedSide, name string, o option) (err error) {
	for _, s := range sides {
		o.value = cmp.Or(s.setting(name, o.name), o.value)
	}
	o.value = `"` + o.value + `"`
	for i, s := range sides {
		if s.setting(name, o.name) != "" {
			continue
		}
		if sides[i].edit.After, err = o.setIn(s.edit.After, name); err != nil {
			// err is left out, because it quotes the value, which may be the secret.
			return fmt.Errorf("%s on %s does not define the resource %s", s.edit.Path, s.node, name)
		}
	}
	return nil
}
