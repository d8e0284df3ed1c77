// Package fence carries a fencing token from the holder of locks to the place where its write is ordered. The write
// is refused there unless the token is still valid.
package fence

import (
	"context"
	"errors"
)

// ErrLost means that the locks which a token stands for are no longer held. Nothing was written.
var ErrLost = errors.New("the transaction's locks were lost")

type key struct{}

// With returns a context whose writes require a token. The empty token requires nothing.
func With(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, key{}, token)
}

// Token returns the token of a context, or the empty string.
func Token(ctx context.Context) string {
	token, _ := ctx.Value(key{}).(string)
	return token
}
