package templatecmd

import (
	"context"
	"slices"
	"strings"
	"sync"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/clustercmd"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
	"systole/crm/setup/template"
)

// This file sets the passwords that a site's resources refer to.

// secretKey parses "RESOURCE PARAMETER".
func secretKey(name string) secret.Key {
	resource, parameter, _ := strings.Cut(name, " ")
	return secret.Key{Resource: resource, Parameter: parameter}
}

// setSecrets stores those of the secrets, each given as "RESOURCE PARAMETER", that the cluster lacks. It generates the
// ones in site.Secrets. The others are BMC passwords, which come from --password-file or from a prompt.
func (s *session) setSecrets(ctx context.Context, site template.Site, secrets []string) error {
	vault := secret.Admin{API: s.client}
	fromFile := sync.OnceValues(func() (cluster.Secret, error) { // standard input can be read only once
		return clustercmd.PasswordFromFile(s.Call)
	})
	for _, name := range secrets {
		change := secret.Change{Key: secretKey(name)}
		generated := slices.Contains(site.Secrets, name)
		_, err := vault.Get(ctx, change.Key)
		switch {
		case api.ExitCode(err) != api.CodeNoSuch: // the secret exists, or the query has failed
		case !generated && s.Flags.Changed("password-file"):
			change.Value, err = fromFile()
		case !generated:
			change.Value, err = s.askPassword(ctx, change.Resource)
		default:
			change.Value, err = cluster.Secret(secret.NewPassword()), nil
		}
		if err == nil && change.Value != nil {
			_, err = vault.Set(ctx, change)
		}
		if err != nil {
			return source.WithExitCode(err)
		}
	}
	return nil
}

func (s *session) askPassword(ctx context.Context, device string) (typed []byte, err error) {
	if !s.OnTerminal() {
		return nil, exit.Errorf(exit.NoInput, "cannot prompt for a password without a terminal; set the password first: crm resource secret set %s password -C", device)
	}
	for len(typed) == 0 && err == nil {
		s.asked = append(s.asked, device)
		typed, err = s.PromptPassword(ctx, "BMC password for "+strings.TrimPrefix(device, "fence-")+": ")
	}
	return typed, err
}
