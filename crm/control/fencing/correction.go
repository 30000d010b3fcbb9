package fencing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/redact"
	"systole/resources"
)

// This file lets an administrator override parameters of a device for one fencing, such as a BMC's changed password.

// Correction has parameters that override the configured ones. The zero value changes nothing.
type Correction struct {
	// Device may be empty if only one device can fence the target.
	Device string
	// Secrets are like Params, but their values are removed from the agent's output.
	Params, Secrets map[string]string
}

// Names lists the corrected parameters.
func (c Correction) Names() []string {
	return slices.Sorted(maps.Keys(c.values()))
}

func (c Correction) values() map[string]string {
	all := map[string]string{}
	maps.Copy(all, c.Params)
	maps.Copy(all, c.Secrets)
	return all
}

// synonyms are the current and former names of common parameters. An agent that gets both may use either.
var synonyms = [][]string{{"password", "passwd"}, {"username", "login"}, {"ip", "ipaddr"}, {"plug", "port"}}

// DeviceIn returns the ID of the device to correct. It refuses to guess, so that no password goes to a wrong device.
func (c Correction) DeviceIn(s Setup, target string) (string, error) {
	if c.Device != "" {
		if len(s.variants(c.Device)) == 0 {
			return "", fmt.Errorf(`there is no usable fence device %s: "stonith_admin --list-registered" lists the devices`, c.Device)
		}
		return c.Device, nil
	}
	var able []string
	for _, d := range s.Devices {
		if d.Knows(target) != No && !slices.Contains(able, d.ID) {
			able = append(able, d.ID)
		}
	}
	switch len(able) {
	case 0:
		return "", fmt.Errorf("no fence device is configured for %s: name the device to correct with --device", target)
	case 1:
		return able[0], nil
	}
	return "", fmt.Errorf("several devices can fence %s (%s): name the one to correct with --device", target, strings.Join(able, ", "))
}

// apply returns the setup with the corrected device.
func (c Correction) apply(s Setup) Setup {
	s.Devices = slices.Clone(s.Devices)
	for i, d := range s.Devices {
		if d.ID != c.Device {
			continue
		}
		params := c.values()
		for name, value := range d.Params {
			if !c.replaces(name) {
				params[name] = value
			}
		}
		s.Devices[i].Params = params
		s.Devices[i].corrected = true
	}
	return s
}

// replaces reports whether the correction overrides a configured parameter, under any of its synonyms.
func (c Correction) replaces(configured string) bool {
	names := []string{configured}
	for _, same := range synonyms {
		if slices.Contains(same, configured) {
			names = same
		}
	}
	return slices.ContainsFunc(c.Names(), func(name string) bool { return slices.Contains(names, name) })
}

// redacting returns a runner whose results lack the secrets.
func (c Correction) redacting(run Runner) Runner {
	return func(ctx context.Context, call Call) (resources.Result, string) {
		res, node := run(ctx, call)
		return redact.Result(res, slices.Sorted(maps.Values(c.Secrets))), node
	}
}
