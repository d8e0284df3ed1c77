package retentionwire

import (
	"context"
	"net/http"
)

type warningsKey struct{}

// WithWarnings returns a context under which a client passes on the server's unverified warnings about a change of the
// rules. The methods of a manager have no result for them.
func WithWarnings(ctx context.Context, warn func(texts ...string)) context.Context {
	return context.WithValue(ctx, warningsKey{}, warn)
}

// PassWarningsOn gives those in the header of a response to the function of [WithWarnings], if there is one.
func PassWarningsOn(ctx context.Context, header http.Header) {
	if warn, has := ctx.Value(warningsKey{}).(func(texts ...string)); has {
		warn(header.Values("Graven-Warning")...)
	}
}
