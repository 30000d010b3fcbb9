package apiserver

import (
	"context"
	"errors"
	"net/http"

	"systole/crm/api"
)

// This file turns errors into answers.

// asError converts any error into an [api.Error].
func asError(err error) *api.Error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &api.Error{Code: api.CodeTimeout, Message: err.Error()}
	}
	return &api.Error{Code: api.CodeError, Message: err.Error()}
}

// httpStatus returns the HTTP status for an exit status. The body has the exact code.
func httpStatus(code int) int {
	switch code {
	case 0:
		return http.StatusOK
	case api.CodePrivilege:
		return http.StatusForbidden
	case api.CodeUsage, api.CodeConfig:
		return http.StatusBadRequest
	case api.CodeNoSuch:
		return http.StatusNotFound
	case api.CodeOld, api.CodeExists, api.CodeUnsafe:
		return http.StatusConflict
	case api.CodeUnavailable, api.CodeTemporary, api.CodeQuorum, api.CodeNoDC:
		return http.StatusServiceUnavailable
	case api.CodeTimeout:
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}
