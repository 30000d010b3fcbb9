package api

import (
	"errors"
	"fmt"
)

// This file has the errors of the API. The daemon sends them with an HTTP status, and Client returns them to the tools,
// which end with their exit status.

// The exit statuses in the API's answers. They are those of Pacemaker's tools; see crm/api/exit.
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

// MaxBody is the largest request in bytes: enough for a CIB of 10 MB in JSON.
const MaxBody = 32 << 20

// BodyTooLarge returns the error for a request of more than limit bytes.
func BodyTooLarge(limit int64) error {
	return &Error{Code: CodeUsage, Message: fmt.Sprintf("the request body is larger than %d bytes; split it into smaller requests", limit)}
}
