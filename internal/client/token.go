package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/format/errvalue"
	"graven/internal/format/record/retention"
)

// tokenError is a failure of [Options.TokenFunc]. Its request was not sent.
type tokenError struct{ error }

// Is matches the cause, unless that would pass for a proof about this vault. The token may come from another vault, so
// there is no Unwrap either.
func (e *tokenError) Is(target error) bool {
	return target != errvalue.ErrNotFound && target != retention.ErrErased && errors.Is(e.error, target)
}

// currentToken returns the token for the next request.
func (l line) currentToken(ctx context.Context) (string, error) {
	token := l.token
	if l.tokenFunc != nil {
		var err error
		if token, err = l.tokenFunc(ctx); err != nil {
			return "", &finalError{&tokenError{fmt.Errorf("client: getting a token: %w", err)}}
		}
	}
	return strings.TrimSpace(strings.TrimPrefix(token, "\ufeff")), nil // it is often the content of a file
}

// outlivedToken reports whether a stream that began with a token has ended because that token expired. A stream that is
// denied within a second was never allowed.
func (l line) outlivedToken(ctx context.Context, err error, token string, lasted time.Duration) bool {
	if lasted < time.Second || !errors.Is(err, errvalue.ErrDenied) {
		return false
	}
	now, err := l.currentToken(ctx)
	return err == nil && now != token
}
