package errkind

import (
	"errors"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/util/proxy"
)

// The fields of an ErrorResponse in the SQL tunnel that stand for [errreason.Header] and [notice.Header].
const (
	RefusalField  = 'r'
	CommandsField = 'g'
)

// Reasons returns the reasons of an error, including those of a server's refusal in it.
func Reasons(err error) []errreason.Reason {
	if said, is := errors.AsType[*connect.Error](err); is {
		err = errreason.With(err, errreason.Parse(said.Meta().Get(errreason.Header))...)
	}
	if errors.As(err, new(*base.OpError)) {
		err = errreason.With(err, errreason.VaultOp)
	}
	if page, is := errors.AsType[*proxy.Error](err); is && page.Status == http.StatusMethodNotAllowed {
		err = errreason.With(err, errreason.WrongMethod)
	}
	return errreason.Of(err)
}

// Has reports whether a reason is among [Reasons].
func Has(err error, reason errreason.Reason) bool { return slices.Contains(Reasons(err), reason) }

// Refusal returns the value of [errreason.Header] for an error.
func Refusal(err error) string { return errreason.Format(Reasons(err)) }

// SetRefusal sets [errreason.Header] and, if the error suggests commands, [notice.Header].
func SetRefusal(h http.Header, err error) {
	h.Set(errreason.Header, Refusal(err))
	if commands := notice.Format(err); commands != "" {
		h.Set(notice.Header, commands)
	}
}
