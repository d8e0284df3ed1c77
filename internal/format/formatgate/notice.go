package formatgate

import (
	"context"
	"fmt"
)

// Notice says that something, such as "this archive", needs a later release now that it has some features. They are all
// of that release.
func Notice(what string, because ...*Feature) string {
	return fmt.Sprintf("the oldest release that can use %s is now %s, because of %s", what, because[0].Since, Describe(because))
}

// VaultNotice is [Notice] for a vault.
func VaultNotice(name string, because ...*Feature) string {
	return Notice(fmt.Sprintf("vault %q", name), because...)
}

// RaisedHeader is in the response to a request that has raised the oldest release of a vault. Its value says so.
const RaisedHeader = "Graven-Release-Raised"

// RaisedState is the SQLSTATE of the same notice in an SQL session: success, with a subclass of our own.
const RaisedState = "00R01"

type listenerKey struct{}

// Listen returns a context for a commit. If that raises the oldest release of its vault, a server gives tell the notice,
// in the goroutine of the commit. It is for protocols that have no headers.
func Listen(ctx context.Context, tell func(notice string)) context.Context {
	return context.WithValue(ctx, listenerKey{}, tell)
}

// Tell gives a notice to the listener of ctx, if it has one.
func Tell(ctx context.Context, notice string) {
	if tell, ok := ctx.Value(listenerKey{}).(func(string)); ok {
		tell(notice)
	}
}
