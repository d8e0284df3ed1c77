// Package uploads receives values and request bodies ahead of their transaction, by the tus protocol.
//
// An upload belongs to one caller and one vault, and nobody else can find it. Its bytes are staged as they arrive, and
// are discarded unless a transaction takes them:
//
//	up, err := set.Whole(ctx, vault, owner, id)
//	content, err := up.Content(tx.Class)
//	// after the commit
//	up.Taken()
package uploads

import (
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// Owner is a comparable value that identifies a caller.
type Owner any

// Host is what a [Set] needs of its server.
type Host struct {
	// Open returns a vault to which the caller of a request may write.
	Open func(ctx context.Context, vault string) (*vault.Vault, Owner, error)
	// Hold counts n bytes against the memory of that caller.
	Hold func(ctx context.Context, n int64) (release func(), err error)
	// Session returns a channel that is closed when the caller of a request has ended, or nil. The uploads of such a caller
	// end with it, and have no limits, because it is the store's owner.
	Session func(context.Context) <-chan struct{}
	// Fail answers with an error. Refuse does so with a given status.
	Fail   func(http.ResponseWriter, error)
	Refuse func(http.ResponseWriter, int, connect.Code, error)

	ErrClosed     error // for a new upload after [Set.Close]
	MaxRequest    int64 // bytes of an uploaded request body
	BehindGateway bool
	IDSuffix      string // ends each id; in a cluster it names the node
}

// New returns an empty set, which is safe for concurrent use.
func New(host Host) *Set { return &Set{host: host, Idle: uploadIdle} }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", base.ErrInvalid, fmt.Sprintf(format, args...))
}
