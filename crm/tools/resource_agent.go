package tools

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/source"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/status"
	"systole/crm/tools/call"
	"systole/resources"
)

// forceAction runs an agent's action on this node, without asking the cluster.
func (a *resourceCall) forceAction(p *program, action string) error {
	client, err := p.client()
	if err != nil {
		return err
	}
	_, _, r, err := a.chosen(p)
	if err != nil {
		return err
	}
	real := map[string]string{"check": "monitor"}[action]
	if real == "" {
		real = action
	}
	req := api.ForceRequest{Resource: a.resource, Action: real}
	fmt.Sscanf(a.checkLevel, "%d", &req.Level)
	if ms, ok := effective.Millis(a.timeout); ok {
		req.Timeout = api.Millis(ms)
	}
	reply, err := client.Force(p.Ctx, req)
	if err != nil {
		return source.Coded(err)
	}
	return a.answered(p, "force-"+action, agentName(r), reply)
}

// answered prints what an agent said and ends with its code.
func (a *resourceCall) answered(p *program, what, agent string, reply api.ForceReply) error {
	name := a.resource
	if name == "" {
		name = agent
	}
	p.Printf(textForced, what, name, agent, reply.Code, codeText(reply.Code))
	if reply.Reason != "" {
		p.Printf(" - %s\n", reply.Reason)
	}
	if out := strings.TrimSpace(reply.Output); out != "" && !a.quiet {
		p.Println(out)
	}
	return call.Ended(exit.Code(reply.Code))
}

// codeText is the field's word for an agent's return code.
func codeText(code int) string {
	words := []string{"ok", "error", "invalid parameter", "unimplemented feature", "insufficient privileges", "not installed", "not configured", "not running", "promoted", "promoted (failed)"}
	if code >= 0 && code < len(words) {
		return words[code]
	}
	return "unknown exit status"
}

func agentName(r *status.Resource) string {
	if r.Config == nil {
		return ""
	}
	return resources.AgentID{Class: resources.Class(r.Config.Class), Provider: r.Config.Provider, Type: r.Config.Type}.String()
}

// validate asks an agent whether parameters are good: of a resource, or given.
func (a *resourceCall) validate(p *program) error {
	client, err := p.client()
	if err != nil {
		return err
	}
	req := api.ForceRequest{Resource: a.resource, Action: "validate-all", Params: map[string]string{}}
	agent := ""
	if a.resource == "" {
		id := resources.AgentID{Class: resources.Class(a.class), Provider: a.provider, Type: a.agent}
		if a.class == "" || a.agent == "" {
			return exit.Errorf(exit.Usage, "name the resource with -r, or the agent with --class, --provider and --agent")
		}
		if _, err := p.Agents(p.src.Live()).Metadata(p.Ctx, id); err != nil {
			return err
		}
		agent = id.String()
		req.Agent = agent
		for _, o := range a.options {
			k, v, ok := strings.Cut(o, "=")
			if !ok {
				return exit.Errorf(exit.Usage, "--option wants NAME=VALUE, not %q", o)
			}
			req.Params[k] = v
		}
	}
	fmt.Sscanf(a.validateLevel, "%d", &req.Level)
	reply, err := client.Force(p.Ctx, req)
	if err != nil {
		return source.Coded(err)
	}
	return a.answered(p, "validate", agent, reply)
}

// digests prints the fingerprints by which changes of parameters are noticed.
func (a *resourceCall) digests(p *program, args []string) error {
	_, s, r, err := a.chosen(p)
	if err != nil {
		return err
	}
	node, ok := s.Node(a.node)
	if !ok {
		return exit.Errorf(exit.NoSuch, textNoNode, a.node)
	}
	params := map[string]string{}
	for k, v := range s.Evaluator().Params(r.Index, node.Index) {
		params[k] = v
	}
	for _, arg := range args {
		if k, v, ok := strings.Cut(arg, "="); ok {
			params[k] = v
		}
	}
	all := digestOf(params)
	if p.XML != nil {
		p.XML.Add(cib.New("digests", "resource", a.resource, "node", a.node, "task", "start", "interval", "0ms").Append(
			cib.New("digest", "type", "all", "hash", all), cib.New("digest", "type", "nonprivate", "hash", all)))
		return nil
	}
	p.Printf("%s (all parameters)\n%s (non-private parameters)\n", all, all)
	return nil
}

// digestOf is the MD5 of the parameters as an element with sorted attributes, as
// op-digest has it.
func digestOf(params map[string]string) string {
	if len(params) > 0 {
		return status.DigestOf(params)
	}
	sum := md5.Sum([]byte(" <parameters/>\n"))
	return hex.EncodeToString(sum[:])
}

// agents answers questions about what is installed.
func (a *resourceCall) agents(p *program, command, param string) error {
	agents := p.Agents(p.src.Live())
	switch command {
	case "list-standards":
		classes, err := agents.Classes(p.Ctx)
		if err != nil {
			return err
		}
		p.lines("standards", "standard", inOrder(classes, "ocf", "lsb", "service", "systemd", "stonith"))
		return nil
	case "list-ocf-providers":
		p.lines("providers", "provider", agents.Providers(p.Ctx, ""))
		return nil
	case "list-ocf-alternatives":
		list := agents.Providers(p.Ctx, param)
		if len(list) == 0 {
			return exit.Errorf(exit.NoSuch, "no provider has an OCF agent %s", param)
		}
		p.lines("providers", "provider", list)
		return nil
	case "list-agents":
		class, provider, _ := strings.Cut(param, ":")
		list, err := agents.List(p.Ctx, class, provider)
		if err != nil || len(list) == 0 {
			return exit.Errorf(exit.NoSuch, "there are no agents of class %s, provider %s", class, orStar(provider))
		}
		p.lines("agents", "agent", list)
		return nil
	}
	id, err := agents.ParseID(p.Ctx, param)
	if err != nil {
		return err
	}
	doc, err := agents.Document(p.Ctx, id)
	if err != nil {
		return exit.Errorf(exit.Error, "metadata of %s: %w", param, err)
	}
	// The schema by which pcs judges an agent knows no private parameters.
	p.Printf("%s\n", strings.TrimRight(strings.ReplaceAll(string(doc), ` private="1"`, ""), "\n"))
	return nil
}

func orStar(s string) string {
	if s == "" {
		return "*"
	}
	return s
}

// inOrder sorts words as given; words not named come last.
func inOrder(list []string, order ...string) []string {
	rank := func(s string) int {
		if i := slices.Index(order, s); i >= 0 {
			return i
		}
		return len(order)
	}
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b string) int { return rank(a) - rank(b) })
	return list
}
