package shell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/options"
	"systole/resources"
)

// This file implements "crm ra", which lists and describes resource agents: the programs that start and stop resources.

// agentClass is a resource agent class, such as ocf or systemd.
type agentClass struct {
	Class string `json:"class"`
	// Providers are the providers in this class. Only the ocf class has providers.
	Providers []string `json:"providers"`
}

func raClasses(ctx context.Context, c *Call) (all []agentClass, err error) {
	classes, err := c.Agents.Classes(ctx)
	for _, name := range classes {
		class := agentClass{Class: name}
		if name == "ocf" {
			class.Providers = c.Agents.Providers(ctx, "")
		}
		all = append(all, class)
	}
	return all, err
}

func printClasses(c *Call, all []agentClass) error {
	for _, class := range all {
		text := class.Class
		if len(class.Providers) > 0 {
			text += " / " + strings.Join(class.Providers, " ")
		}
		c.IO.Println(text)
	}
	return nil
}

func raList(ctx context.Context, c *Call) ([]string, error) {
	provider := ""
	if len(c.Args) > 1 {
		provider = c.Args[1]
	}
	if provider != "" && c.Args[0] != "ocf" {
		c.warnIgnored(provider)
		provider = ""
	}
	names, err := c.Agents.List(ctx, c.Args[0], provider)
	if err != nil {
		return nil, exit.With(max(exit.Of(err), exit.NoSuch), err)
	}
	return names, nil
}

func raProviders(ctx context.Context, c *Call) ([]string, error) {
	if len(c.Args) > 1 && c.Args[1] != "ocf" {
		c.warnIgnored(c.Args[1])
	}
	list := c.Agents.Providers(ctx, c.Args[0])
	if len(list) == 0 {
		return nil, exit.Errorf(exit.NoSuch, "no provider has an OCF agent named %q; crm ra list ocf shows the available agents", c.Args[0])
	}
	return list, nil
}

func printProviders(c *Call, list []string) error {
	c.IO.Println(strings.Join(list, " "))
	return nil
}

// daemonsByName maps the old and new names of Pacemaker's daemons to their options, which "ra info" describes like an agent.
var daemonsByName = map[string]options.Daemon{
	"pengine": options.Scheduler, "crmd": options.Controller, "cib": options.Manager, "stonithd": options.Fencer,
	string(options.Scheduler): options.Scheduler, string(options.Controller): options.Controller,
	string(options.Manager): options.Manager, string(options.Fencer): options.Fencer,
}

// agentInfo is the metadata reported by a resource agent.
type agentInfo struct {
	// Agent is the full name of the agent, such as ocf:systole:IPaddr2.
	Agent      string           `json:"agent"`
	Short      string           `json:"short"`
	Long       string           `json:"long"`
	Parameters []agentParameter `json:"parameters"`
	Operations []agentOperation `json:"operations"`

	metadata *resources.Metadata
}

// agentParameter is a parameter that a resource agent accepts.
type agentParameter struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Required bool   `json:"required"`
	Default  string `json:"default"`
	// Values are the allowed values, if the parameter has a fixed set of them.
	Values []string `json:"values"`
	Short  string   `json:"short"`
	Long   string   `json:"long"`
}

// agentOperation is an operation that an agent supports, with its recommended timeout and interval.
type agentOperation struct {
	Name     string `json:"name"`
	Timeout  string `json:"timeout"`
	Interval string `json:"interval"`
	Role     string `json:"role"`
}

func describe(name string, m *resources.Metadata) agentInfo {
	a := agentInfo{Agent: name, Short: m.Short, Long: strings.TrimSpace(m.Long), metadata: m}
	for _, p := range m.Parameters {
		a.Parameters = append(a.Parameters, agentParameter{p.Name, string(p.Type), p.Required, p.Default, p.Values, strings.TrimSpace(p.Short), strings.TrimSpace(p.Long)})
	}
	for _, o := range m.Actions {
		a.Operations = append(a.Operations, agentOperation{o.Name, o.Timeout, o.Interval, o.Role})
	}
	return a
}

func raInfo(ctx context.Context, c *Call) (agentInfo, error) {
	if d, ok := daemonsByName[c.Args[0]]; ok && len(c.Args) == 1 {
		return describe(string(d), options.Metadata(d)), nil
	}
	name := c.Args[0]
	if len(c.Args) > 1 { // info TYPE CLASS [PROVIDER]
		name = strings.Join(append(slices.Clone(c.Args[1:]), c.Args[0]), ":")
	}
	id, err := c.Agents.ParseID(ctx, name)
	if err != nil {
		return agentInfo{}, err
	}
	m, err := c.Agents.Metadata(ctx, id)
	if err != nil {
		return agentInfo{}, err
	}
	if id.Class == resources.ClassStonith {
		m.Parameters = slices.Concat(m.Parameters, options.DeviceParameters())
	}
	return describe(id.String(), m), nil
}

func printAgent(c *Call, a agentInfo) error {
	m := a.metadata
	c.IO.Printf("%s (%s)\n\n%s\n", m.Short, a.Agent, a.Long)
	if len(m.Parameters) > 0 {
		c.IO.Printf("\nParameters (*: required, []: default):\n")
	}
	for _, p := range m.Parameters {
		mark := ""
		if p.Required {
			mark = "*"
		}
		def := ""
		if p.Default != "" {
			def = ", [" + p.Default + "]"
		}
		values := ""
		if len(p.Values) > 0 {
			values = ": " + strings.Join(p.Values, ", ")
		}
		c.IO.Printf("\n%s%s (%s%s%s): %s\n", p.Name, mark, p.Type, values, def, strings.TrimSpace(p.Short))
		if l := strings.TrimSpace(p.Long); l != "" && l != strings.TrimSpace(p.Short) {
			for line := range strings.Lines(l) {
				c.IO.Printf("    %s\n", strings.TrimSpace(line))
			}
		}
	}
	if len(m.Actions) > 0 {
		c.IO.Printf("\nOperations and recommended timeouts:\n\n")
	}
	for _, a := range m.Actions {
		words := []string{"    " + a.Name}
		for _, w := range []namedValue{{"timeout", a.Timeout}, {"interval", a.Interval}, {"role", a.Role}, {"depth", a.Depth}} {
			if w.Value != "" {
				words = append(words, w.Name+"="+w.Value)
			}
		}
		c.IO.Println(strings.Join(words, " "))
	}
	return nil
}

// raValidate checks parameters against an agent: on a live cluster the agent itself is asked, on a file only its metadata.
func raValidate(ctx context.Context, c *Call) error {
	id, err := c.Agents.ParseID(ctx, c.Args[0])
	if err != nil {
		return err
	}
	m, err := c.Agents.Metadata(ctx, id)
	if err != nil {
		return err
	}
	params := map[string]string{}
	for _, a := range c.Args[1:] {
		k, v, ok := strings.Cut(a, "=")
		if !ok {
			return exit.Errorf(exit.Usage, "%q is not a parameter; expected NAME=VALUE", a)
		}
		if m.Parameter(k) == nil {
			var known []string
			for _, p := range m.Parameters {
				known = append(known, p.Name)
			}
			return exit.Errorf(exit.InvalidParam, "%s has no parameter %q%s", id, k, didYouMean(k, known))
		}
		params[k] = v
	}
	if _, err := m.Resolve(params); err != nil {
		return exit.With(exit.NotConfigured, err)
	}
	if !c.Source.Live() || !m.Offers("validate-all") {
		c.Info("the parameters match the metadata of %s; the agent itself was not run", id)
		return nil
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	reply, err := client.Force(ctx, api.ForceRequest{Agent: id.String(), Action: "validate-all", Params: params})
	if err != nil {
		return source.WithExitCode(err)
	}
	c.IO.Printf("%s", reply.Output)
	if reply.Code != 0 {
		return exit.With(exit.Code(reply.Code), fmt.Errorf("%s rejects these parameters: %s", id, reply.Reason))
	}
	return nil
}
