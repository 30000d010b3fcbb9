package source

import (
	"context"
	"encoding/json"
	"net/http"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/inquiry"
)

// Ask answers a question about a CIB that was read from s. If the user has seen only a part of the cluster, the daemon answers.
func Ask[In, Out any](ctx context.Context, s *Source, q inquiry.Question[In, Out], c inquiry.Case, in In) (out Out, err error) {
	if c.IsOwn || !s.restricted.Load() {
		return q.Answer(ctx, c, in)
	}
	request := inquiry.Request{Name: q.Name, Input: c.Input}
	if request.Arguments, err = json.Marshal(in); err != nil {
		return out, err
	}
	if patch := cib.Diff(c.Before, c.After); !patch.Empty() {
		patch.Source, patch.Target = nil, nil
		request.Patch = patch.XML().String()
	}
	err = s.client.Do(ctx, http.MethodPost, api.PathInquiry, request, &out)
	return out, WithExitCode(err)
}
