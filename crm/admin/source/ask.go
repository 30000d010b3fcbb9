package source

import (
	"context"
	"encoding/json"
	"net/http"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/inquiry"
)

// Ask answers a question, such as "what would this change move?", about a CIB that was read from s.
//
// Usually the answer is computed in this process. But if access lists restrict the user, the CIB that was read may lack
// parts of the cluster. The question is then sent to the daemon, which has all of it.
func Ask[In, Out any](ctx context.Context, s *Source, q inquiry.Question[In, Out], c inquiry.Case, in In) (out Out, err error) {
	hasWholeCIB := c.IsOwn || !s.restricted.Load()
	if hasWholeCIB {
		return q.Answer(ctx, c, in)
	}
	request := inquiry.Request{Name: q.Name, Input: c.Input}
	if request.Arguments, err = json.Marshal(in); err != nil {
		return out, err
	}
	if patch := cib.Diff(c.Before, c.After); !patch.Empty() {
		patch.Source, patch.Target = nil, nil // without versions, the patch applies to the daemon's CIB too
		request.Patch = patch.XML().String()
	}
	err = s.client.Do(ctx, http.MethodPost, api.PathInquiry, request, &out)
	return out, WithExitCode(err)
}
