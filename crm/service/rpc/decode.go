package rpc

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// This file reads the JSON of a request.

// Decode reads one JSON value. Unknown fields, and anything after the value, are errors with code 64. Use it for what a user has
// written, and for what goes into the log.
func Decode[T any](from io.Reader) (T, error) {
	strict := json.NewDecoder(from)
	strict.DisallowUnknownFields()
	return decodeOne[T](strict)
}

// ReadRequest reads a body of at most limit bytes, like [Decode]. But it ignores unknown fields if another node has sent them,
// so that a later release may add some.
func ReadRequest[T any](w http.ResponseWriter, r *http.Request, limit int64) (T, error) {
	body := http.MaxBytesReader(w, r.Body, limit)
	if transport.IsNodeRequest(r) {
		return decodeOne[T](json.NewDecoder(body))
	}
	return Decode[T](body)
}

func decodeOne[T any](dec *json.Decoder) (in T, _ error) {
	if err := dec.Decode(&in); err != nil {
		if long, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return in, api.BodyTooLarge(long.Limit)
		}
		return in, &api.Error{Code: api.CodeUsage, Message: "cannot read the request body: " + err.Error()}
	}
	if dec.More() {
		return in, &api.Error{Code: api.CodeUsage, Message: "the request body contains more than one JSON value"}
	}
	return in, nil
}
