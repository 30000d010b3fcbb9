package vip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/support/process"
	"systole/resources"
)

// This file runs the claim command, which has a hosting provider route the address to this node. crm/service/vipclaim
// decides when. The secret goes only into the command's environment, and no error quotes the command's arguments.

// The parameters of the command.
const (
	ClaimParam       = "claim"
	ClaimSecretParam = "claim_secret"
	claimTimeout     = "claim_timeout"
)

var claimParameters = []resources.Parameter{
	{Name: ClaimParam, Type: resources.ParamString, Short: "Command that tells a provider where the address is",
		Long: "The node that has the address runs this command after the start, after a network split, and when the " +
			"address stops answering other nodes. It is repeated until it exits with status 0, and must do no harm " +
			"if it runs twice. It starts with the absolute path of a program, and is not run by a shell. " +
			"SYSTOLE_ADDRESS and SYSTOLE_NODE are in its environment."},
	{Name: ClaimSecretParam, Type: resources.ParamString, Short: "Token for the claim command",
		Long: "The command gets it as SYSTOLE_SECRET in its environment. Set it with \"crm resource secret set\"."},
	{Name: claimTimeout, Type: resources.ParamTime, Default: "20s", Short: "Time limit of the claim command",
		Long: "After this time, the command is killed and counts as failed."},
}

// provider is the claim command. words has the program and its arguments, and is empty if no command is configured.
type provider struct {
	words   []string
	secret  string
	timeout time.Duration
}

func readProvider(v resources.Values) (provider, error) {
	p := provider{secret: v.String(ClaimSecretParam), timeout: v.Duration(claimTimeout)}
	if p.timeout <= 0 {
		return p, Metadata.Wrong(claimTimeout, "the time must be longer than 0")
	}
	var err error
	if p.words, err = ClaimWords(v.String(ClaimParam)); err != nil {
		return p, Metadata.Wrong(ClaimParam, "%v", err)
	}
	return p, nil
}

// ClaimWords splits a claim command into its program and arguments.
func ClaimWords(command string) ([]string, error) {
	words, err := process.Words(command)
	if len(words) > 0 && !filepath.IsAbs(words[0]) {
		return nil, errors.New("the command must start with the absolute path of a program")
	}
	return words, err
}

// installed returns nil if this machine could run the command.
func (p provider) installed() error {
	if len(p.words) == 0 {
		return nil
	}
	if _, err := exec.LookPath(p.words[0]); err != nil {
		return fmt.Errorf("the claim command cannot run: %w", err)
	}
	return nil
}

// TellProvider runs the claim command of an address once. The command is killed when ctx is done. After a failure,
// Output has the command's output, which may include the secret.
func TellProvider(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	p := c.provider
	if len(p.words) == 0 {
		return resources.Result{}
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	exit, err := process.Run(ctx, process.Command{Path: p.words[0], Args: p.words[1:], Abrupt: true, Env: []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
		"OCF_RESOURCE_INSTANCE=" + cmp.Or(op.Instance, op.Resource), "SYSTOLE_NODE=" + op.Node,
		"SYSTOLE_ADDRESS=" + c.ip.String(), "SYSTOLE_SECRET=" + p.secret,
	}})
	failure := resources.Result{Code: resources.ErrGeneric, Output: cmp.Or(string(exit.Stderr), string(exit.Stdout))}
	switch {
	case err != nil:
		failure.Reason = err.Error()
	case exit.Code == 0:
		return resources.Result{}
	case exit.Killed:
		failure.Reason = fmt.Sprintf("%s did not finish within %v (set by %s)", p.words[0], p.timeout, claimTimeout)
	case exit.Signal != 0:
		failure.Reason = fmt.Sprintf("%s was ended by signal %d", p.words[0], exit.Signal)
	default:
		failure.Reason = fmt.Sprintf("%s exited with status %d", p.words[0], exit.Code)
	}
	return failure
}
