package fencesetup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/clitext"
	"systole/crm/control/fencing"
	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/resources"
)

// This file plans the fence devices of a setup, writes them into the configuration, and tests them without fencing anything.

// Device is a fence device as it will be configured.
type Device struct {
	ID string

	params           map[string]string
	targets          []string       // the nodes that it fences
	runners          []string       // the nodes that may use it
	password, stored cluster.Secret // the password to use, and the one that is stored now
}

func (d Device) hasNewPassword() bool { return !bytes.Equal(d.password, d.stored) }

func (d Device) passwordKey() secret.Key { return secret.Key{Resource: d.ID, Parameter: "password"} }

// planDevices defines the devices. It asks the user for missing settings, passwords and plugs (a node's name on a hypervisor).
func (p *Plan) planDevices(ctx context.Context) error {
	if p.Kind.agent == "" {
		return p.checkNames(nil)
	}
	if err := p.checkAgent(ctx); err != nil {
		return err
	}
	if err := p.promptForRequired(); err != nil {
		return err
	}
	if p.Kind.sharedID != "" {
		p.addDevice(p.Kind.sharedID, p.Nodes...)
	} else {
		for _, node := range p.Nodes {
			p.addDevice("fence-"+node, node)
		}
	}
	if err := p.checkConfigured(); err != nil {
		return err
	}
	if err := p.askForPasswords(ctx); err != nil {
		return err
	}
	if err := p.findMachines(ctx); err != nil {
		return err
	}
	return p.checkDistinct()
}

// checkAgent makes sure that each node has the agent, and that it knows the settings.
func (p *Plan) checkAgent(ctx context.Context) error {
	for _, node := range p.Nodes {
		answer, err := p.Machines.Ask(ctx, node, Question{Agent: p.Kind.agent, Action: "metadata"})
		if err != nil {
			return err
		}
		if answer.Failure != "" {
			return exit.Errorf(exit.Unsatisfied, "%s: %s; there, %s",
				node, answer.Failure, inspect.LocalInstaller().Advice(p.Kind.packages))
		}
		agent, err := resources.ParseMetadata([]byte(answer.Output))
		if err != nil {
			return err
		}
		var names []string
		for _, parameter := range agent.Parameters {
			names = append(names, parameter.Name)
		}
		if err := p.checkNames(names); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) addDevice(id string, targets ...string) {
	d := Device{ID: id, targets: targets, params: maps.Clone(p.settings[targets[0]])}
	d.params["pcmk_host_list"] = strings.Join(targets, " ")
	for _, name := range p.Kind.setupOnly {
		delete(d.params, name)
	}
	for _, node := range p.Nodes {
		if !p.Kind.avoidsTarget || node != targets[0] {
			d.runners = append(d.runners, node)
		}
	}
	p.Devices = append(p.Devices, d)
}

// checkConfigured fails if the existing configuration would keep the cluster from using the new devices.
func (p *Plan) checkConfigured() error {
	for _, d := range p.Devices {
		if r, exists := p.view.Resource(d.ID); exists && r.Agent().Class != resources.ClassStonith {
			return exit.Errorf(exit.Exists, "the resource %s is not a fence device; rename it with crm configure rename", d.ID)
		}
		for _, target := range d.targets {
			setup := fencing.Read(p.view, target, p.Nodes)
			used := setup.DevicesFor(target)
			isOurs := func(other fencing.Device) bool { return other.ID == d.ID }
			if setup.Topology && !slices.ContainsFunc(used, isOurs) {
				return exit.Errorf(exit.Unsatisfied, "%s would never be used, because fencing_topology names other devices for %s; "+
					"delete that entry, and add it again afterwards", d.ID, target)
			}
			for _, other := range slices.DeleteFunc(used, isOurs) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("the device %s may also fence %s; it stays, and is not tested", other.ID, target))
			}
		}
	}
	return nil
}

// askForPasswords asks for each login's password once, even if several devices share the login. An empty answer keeps the stored one.
func (p *Plan) askForPasswords(ctx context.Context) error {
	typed := map[string]cluster.Secret{}
	for i := range p.Devices {
		d := &p.Devices[i]
		isSet := func(name string) bool { return d.params[name] != "" }
		if !p.Kind.logsIn || slices.ContainsFunc(otherLogins, isSet) {
			continue
		}
		stored, err := p.Secrets.Get(ctx, d.passwordKey())
		if err != nil && api.ExitCode(err) != api.CodeNoSuch {
			return err
		}
		d.stored = stored.Value
		login := d.params["username"] + " at " + d.params["ip"]
		if _, asked := typed[login]; !asked {
			if typed[login], err = p.Person.Password(login, len(d.stored) > 0); err != nil {
				return err
			}
		}
		d.password = typed[login]
		if len(d.password) == 0 {
			d.password = d.stored
		}
		if len(d.password) == 0 {
			return exit.Errorf(exit.NoInput, "the password of %s is missing; type it on a terminal, or use --password-file", login)
		}
		d.params["password"] = secret.Reference
	}
	return nil
}

// checkDistinct refuses two nodes that map to the same machine: fencing one of them would succeed, and leave it running.
func (p *Plan) checkDistinct() error {
	identifyingParam := "ip"
	if p.Kind.listsMachines {
		identifyingParam = "plug"
	}
	owners := map[[5]string]string{}
	for _, d := range p.Devices {
		machine := [5]string{d.params[identifyingParam], d.params["ip"], d.params["ipport"], d.params["target"], d.params["systems_uri"]}
		if other, taken := owners[machine]; taken {
			return exit.Errorf(exit.Usage, "%s and %s would be the same machine on the device; give each its own, as in %[2]s.%s=VALUE",
				other, d.targets[0], identifyingParam)
		}
		owners[machine] = d.targets[0]
	}
	return nil
}

// Define puts the devices into a configuration, in place of earlier ones with their ids.
func (p *Plan) Define(draft *clitext.Draft) error {
	for _, d := range p.Devices {
		words := []string{"primitive", d.ID, "stonith:" + p.Kind.agent, "params"}
		for _, name := range slices.Sorted(maps.Keys(d.params)) {
			words = append(words, name+"="+d.params[name])
		}
		if p.Kind.meta != "" {
			words = append(words, "meta", p.Kind.meta)
		}
		words = append(words, strings.Fields("op start interval=0 timeout=60s op monitor interval=60s timeout=60s")...)
		err := draft.Define(clitext.FromArgs(words), clitext.Update)
		if err == nil && p.Kind.avoidsTarget {
			err = draft.Define(clitext.FromArgs([]string{"location", d.ID + "-elsewhere", d.ID, "-inf:", d.targets[0]}), clitext.Update)
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	return nil
}

// test queries each device for the power status of its targets, from every node that may use the device. It stops at the first
// failure, because many devices lock an account after a few failed logins.
func (p *Plan) test(ctx context.Context) error {
	if p.ownTest != nil {
		return p.ownTest(ctx)
	}
	for _, d := range p.Devices {
		for _, target := range d.targets {
			var slowest time.Duration
			for _, from := range d.runners {
				began := time.Now()
				answer, err := p.ask(ctx, from, d, "status", target)
				if err != nil {
					return err
				}
				if answer.Off {
					return exit.Errorf(exit.Unsatisfied, "%s reports that %s is off, although that node is running; check which machine it controls", d.ID, target)
				}
				p.Person.Print(fmt.Sprintf("Tested from %s: %s reports that %s is on (%.1f s).", from, d.ID, target, time.Since(began).Seconds()))
				if from != target {
					slowest = max(slowest, time.Since(began))
				}
			}
			p.warnIfSlow(target, slowest)
		}
	}
	return nil
}

// warnIfSlow warns if the duration of a status query suggests that the device is too slow for a two-node cluster.
func (p *Plan) warnIfSlow(target string, status time.Duration) {
	warning := fencing.TooSlow(p.view, target, fencing.Device{Agent: p.Kind.agent}.EstimateOff(status))
	if warning != "" && p.Voters <= 2 {
		p.Person.Print("Warning: " + warning + `. This is an estimate; "crm cluster drill --fence" measures it.`)
	}
}

func (p *Plan) ask(ctx context.Context, from string, d Device, action, target string) (Answer, error) {
	q := Question{Device: d.ID, Agent: p.Kind.agent, Params: d.params, Password: d.password, Action: action, Target: target}
	answer, err := p.Machines.Ask(ctx, from, q)
	if err == nil && answer.Failure != "" {
		err = exit.Errorf(exit.Unsatisfied, "%s cannot use %s: %s\n%s", from, d.ID, answer.Failure, p.Kind.advice)
	}
	return answer, err
}
