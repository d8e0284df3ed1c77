package server

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// statuses are the codes as HTTP has them.
var statuses = map[connect.Code]int{
	connect.CodeUnauthenticated:    http.StatusUnauthorized,
	connect.CodeDeadlineExceeded:   http.StatusGatewayTimeout,
	connect.CodeCanceled:           499, // nobody reads it
	connect.CodeFailedPrecondition: http.StatusPreconditionFailed,
	connect.CodeInvalidArgument:    http.StatusBadRequest,
	connect.CodeNotFound:           http.StatusNotFound,
	connect.CodeOutOfRange:         http.StatusNotFound,
	connect.CodeAlreadyExists:      http.StatusConflict,
	connect.CodePermissionDenied:   http.StatusForbidden,
	connect.CodeUnavailable:        http.StatusServiceUnavailable,
	connect.CodeResourceExhausted:  http.StatusInsufficientStorage,
}

func codeOf(err error) connect.Code {
	code, _ := kindOf(err)
	return code
}

// kindOf is [errkind.Of] with the errors that only this package has.
func kindOf(err error) (code connect.Code, kind string) {
	switch code, kind = errkind.Of(err); {
	case errors.Is(err, errNobody):
		return connect.CodeUnauthenticated, ""
	case errors.Is(err, errType):
		return errkind.Of(base.ErrInvalid)
	case errors.Is(err, errEnding) && kind == "":
		return connect.CodeUnavailable, "the server is shutting down"
	}
	return code, kind
}

// asConnect is an error as the typed API answers it.
func asConnect(err error) error {
	var done *connect.Error
	if err == nil || errors.As(err, &done) {
		return err
	}
	code, kind := kindOf(err)
	e := connect.NewError(code, shortened(err))
	if kind != "" {
		e.Meta().Set(errkind.Header, kind)
	}
	if e.Code() == connect.CodeUnavailable {
		e.Meta().Set("Retry-After", retryAfter)
	}
	errkind.SetRefusal(e.Meta(), err)
	errkind.SetAddress(e.Meta(), err)
	addRetentionDetail(e, err)
	c := &base.ConflictError{} // empty for who may not know what is there
	if errors.As(err, &c) || errors.Is(err, base.ErrConflict) {
		detail, bad := connect.NewErrorDetail(&ledgerpb.Conflict{Key: c.Key, Wanted: c.Wanted, Found: c.Found, Op: uint32(c.Op), Id: c.ID, Seq: c.Seq})
		if bad == nil {
			e.AddDetail(detail)
		}
	}
	return e
}

// retryAfter is how long a client should wait that was told to come again, in seconds.
const retryAfter = "1"

// fail answers a plain request with an error, in the form in which the typed API does.
func fail(w http.ResponseWriter, err error) {
	noteFailure(w, err)
	code, kind := kindOf(err)
	status, ok := statuses[code]
	if !ok {
		status = http.StatusInternalServerError
	}
	switch {
	case errors.Is(err, errType):
		status = http.StatusUnsupportedMediaType
	case errors.Is(err, errkind.ErrElsewhere):
		status = http.StatusMisdirectedRequest
	case errors.Is(err, retention.ErrErased):
		status = http.StatusGone
	case errors.Is(err, retention.ErrNoKey): // until the operator restores or unlocks the keyring
		status = http.StatusServiceUnavailable
	}
	if of, is := errors.AsType[*sqlstate.Error](err); is {
		status, code = ofSQL(of.Code)
	}
	h := w.Header()
	for name := range h { // of the answer that it did not become
		if name != "Vary" && !strings.HasPrefix(name, "Access-Control-") && !strings.HasPrefix(name, "Tus-") {
			h.Del(name)
		}
	}
	h.Set("Cache-Control", "no-store")
	errkind.SetAddress(h, err)
	if status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", "Bearer")
	} else if kind != "" {
		h.Set(errkind.Header, kind)
	}
	if status == http.StatusServiceUnavailable {
		h.Set("Retry-After", retryAfter)
	}
	refuse(w, status, code, err)
}

// refuseAs is fail before a route has the request, in the protocol that it speaks.
func refuseAs(w http.ResponseWriter, r *http.Request, err error) {
	if to := connect.NewErrorWriter(); to.IsSupported(r) {
		noteFailure(w, err)                // a plain route with a JSON body also comes here
		_ = to.Write(w, r, asConnect(err)) // who has gone hears nothing
		return
	}
	fail(w, err)
}

// refuse writes an error, with the headers that are there.
func refuse(w http.ResponseWriter, status int, code connect.Code, err error) {
	w.Header().Set("Content-Type", "application/json")
	errkind.SetRefusal(w.Header(), err)
	w.WriteHeader(status)
	said := map[string]any{"code": code.String(), "message": err.Error()}
	if of, is := errors.AsType[*sqlstate.Error](err); is {
		if said["sqlstate"] = of.Code; of.Constraint != "" {
			said["constraint"] = of.Constraint
		}
	}
	if reason, erased := retentionwire.Reason(err); reason != "" {
		if said["reason"] = reason; erased != nil {
			said["erased"] = erased
		}
	}
	if erasure, is := errors.AsType[*erasureError](err); is {
		maps.Copy(said, erasure.fields)
	}
	_ = json.NewEncoder(w).Encode(said) // who has gone hears nothing
}

// sqlStates are the codes of PostgreSQL, or their classes, that are not the caller's mistake.
var sqlStates = map[string]struct {
	status int
	code   connect.Code
}{
	"3D": {http.StatusNotFound, connect.CodeNotFound}, "08007": {http.StatusGatewayTimeout, connect.CodeDeadlineExceeded}, // it may have been committed
	"28": {http.StatusForbidden, connect.CodePermissionDenied}, "42501": {http.StatusForbidden, connect.CodePermissionDenied},
	"23": {http.StatusConflict, connect.CodeFailedPrecondition},
	"40": {http.StatusConflict, connect.CodeAborted},
	"53": {http.StatusServiceUnavailable, connect.CodeUnavailable}, "57": {http.StatusServiceUnavailable, connect.CodeUnavailable},
	"XX": {http.StatusInternalServerError, connect.CodeInternal},

	errkind.ElsewhereState: {http.StatusMisdirectedRequest, connect.CodeFailedPrecondition},
}

func ofSQL(state string) (status int, code connect.Code) {
	for _, key := range []string{state, state[:2]} {
		if is, ok := sqlStates[key]; ok {
			return is.status, is.code
		}
	}
	return http.StatusBadRequest, connect.CodeInvalidArgument
}
