package api

import (
	"context"
	"errors"
	"net/http"
)

// This file has the errors of the API. Handler sends them with an HTTP status, and Client returns them to the tools,
// which end with their exit status.

// The exit statuses in the API's answers. They are those of Pacemaker's tools; see crm/exit.
const (
	CodeError        = 1
	CodePrivilege    = 4
	CodeUsage        = 64
	CodeUnavailable  = 69
	CodeSoftware     = 70
	CodeTemporary    = 75
	CodeProtocol     = 76
	CodeConfig       = 78
	CodeNotConnected = 102
	CodeOld          = 103
	CodeNoSuch       = 105
	CodeQuorum       = 106
	CodeUnsafe       = 107
	CodeExists       = 108
	CodeNoDC         = 114
	CodeTimeout      = 124
)

// Error is the API's answer to a request that fails: one sentence for people, and the exit status for the tool.
type Error struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// ExitCode returns the exit status for an error: the code of an [Error], 1 for any other error, 0 for nil.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeError
}

// asError converts any error into an [Error].
func asError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &Error{Code: CodeTimeout, Message: err.Error()}
	}
	return &Error{Code: CodeError, Message: err.Error()}
}

// httpStatus returns the HTTP status for an exit status. The body has the exact code.
func httpStatus(code int) int {
	switch code {
	case 0:
		return http.StatusOK
	case CodePrivilege:
		return http.StatusForbidden
	case CodeUsage, CodeConfig:
		return http.StatusBadRequest
	case CodeNoSuch:
		return http.StatusNotFound
	case CodeOld, CodeExists, CodeUnsafe:
		return http.StatusConflict
	case CodeUnavailable, CodeTemporary, CodeQuorum, CodeNoDC:
		return http.StatusServiceUnavailable
	case CodeTimeout:
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}
