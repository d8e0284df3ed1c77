package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/errkind"
)

// refuse returns an error with a status and a code of S3.
func refuse(status int, code, format string, args ...any) error {
	return &sigv4.Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func invalidArgument(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "InvalidArgument", format, args...)
}

func invalidRequest(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "InvalidRequest", format, args...)
}

func malformedXML(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "MalformedXML", format, args...)
}

func notImplemented(format string, args ...any) error {
	return refuse(http.StatusNotImplemented, "NotImplemented", "Graven does not implement "+format, args...)
}

func preconditionFailed(header string) error {
	return refuse(http.StatusPreconditionFailed, "PreconditionFailed", "the condition %s does not hold", header)
}

var (
	errNoKey      = refuse(http.StatusNotFound, "NoSuchKey", "The specified key does not exist.") // some clients match AWS's text
	errNoVersion  = refuse(http.StatusNotFound, "NoSuchVersion", "The specified version does not exist.")
	errMarker     = refuse(http.StatusMethodNotAllowed, "MethodNotAllowed", "the version is a delete marker")
	errKeyTooLong = refuse(http.StatusBadRequest, "KeyTooLongError", "a key can have at most 1024 bytes")
)

// codes translates other errors. The first that matches is taken.
var codes = []struct {
	err    error
	status int
	code   string
}{
	{multipart.ErrNoUpload, http.StatusNotFound, "NoSuchUpload"},
	{multipart.ErrLostPart, http.StatusBadRequest, "InvalidPart"},
	{base.ErrDenied, http.StatusForbidden, "AccessDenied"},
	{errkind.ErrElsewhere, http.StatusMisdirectedRequest, "MisdirectedRequest"},
	{base.ErrNoVault, http.StatusNotFound, "NoSuchBucket"},
	{base.ErrVaultExists, http.StatusConflict, "BucketAlreadyOwnedByYou"},
	{retention.ErrWrittenOff, http.StatusGone, "ObjectLost"},
	{retention.ErrErased, http.StatusGone, "ObjectErased"},
	{base.ErrDamaged, http.StatusInternalServerError, "InternalError"},
	{base.ErrUnavailable, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrBusy, http.StatusServiceUnavailable, "SlowDown"},
	{base.ErrFull, http.StatusInsufficientStorage, "InsufficientStorage"},
	{base.ErrNotLeader, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrUnknown, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrClosed, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrPoisoned, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrUnfinished, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrFuture, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{retention.ErrNoKey, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{base.ErrReadOnly, http.StatusForbidden, "AccessDenied"},
	{base.ErrLimit, http.StatusBadRequest, "EntityTooLarge"},
	{base.ErrInvalid, http.StatusBadRequest, "InvalidRequest"},
	{os.ErrDeadlineExceeded, http.StatusBadRequest, "RequestTimeout"},
	{io.ErrUnexpectedEOF, http.StatusBadRequest, "IncompleteBody"},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{context.Canceled, http.StatusServiceUnavailable, "ServiceUnavailable"},
}

func classify(err error) (status int, code string) {
	if e, ok := errors.AsType[*sigv4.Error](err); ok {
		return e.Status, e.Code
	}
	if _, ok := errors.AsType[*object.LockedError](err); ok {
		return http.StatusForbidden, "AccessDenied"
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.status, c.code
		}
	}
	return http.StatusInternalServerError, "InternalError"
}

type errorXML struct {
	XMLName   xml.Name `xml:"Error"`
	Code      string
	Message   string
	Resource  string
	RequestID string `xml:"RequestId,omitempty"`
}

func errorDocument(w http.ResponseWriter, r *http.Request, err error) (status int, document []byte) {
	status, code := classify(err)
	if to, ok := w.(interface{ NoteFailure(error) }); ok && status == http.StatusInternalServerError {
		to.NoteFailure(err)
	}
	x := errorXML{Code: code, Message: err.Error(), Resource: r.URL.Path, RequestID: w.Header().Get("X-Amz-Request-Id")}
	document, _ = marshal(xml.StartElement{Name: xml.Name{Local: "Error"}}, x) // it has only strings
	return status, document
}

// WriteError answers with an error in the form that S3 uses. It knows a [*sigv4.Error], and the errors of package base.
// If w has a method NoteFailure(error), it gets the cause of an internal error.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	status, document := errorDocument(w, r, err)
	errkind.SetAddress(w.Header(), err)
	sendXML(w, status, document)
}
