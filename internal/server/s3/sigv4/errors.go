package sigv4

import (
	"fmt"
	"net/http"
)

// Error is a refusal, with the HTTP status and the error code that S3 has for it.
type Error struct {
	Status  int
	Code    string
	Message string
}

func (e *Error) Error() string { return e.Message }

func badRequest(code, format string, args ...any) *Error {
	return &Error{http.StatusBadRequest, code, fmt.Sprintf(format, args...)}
}

func forbidden(code, format string, args ...any) *Error {
	return &Error{http.StatusForbidden, code, fmt.Sprintf(format, args...)}
}

func notImplemented(format string, args ...any) *Error {
	return &Error{http.StatusNotImplemented, "NotImplemented", fmt.Sprintf(format, args...)}
}
