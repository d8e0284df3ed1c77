package vault

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/util/fence"
)

// pinner is a cluster's log that knows the locks which its leader has granted.
type pinner interface {
	// Pin keeps the locks of a token until unpin is called. It returns nil if they are not held. Neither may block.
	Pin(token string) (unpin func())
}

// pin refuses a request whose locks were lost, and otherwise keeps them until it is answered. It must follow the
// check of the idempotency id, because a transaction that committed before a failover still gets its receipt.
func (rep *replication) pin(r *Request) error {
	if r.fence == "" || r.unpin != nil || rep.shared == nil {
		return nil
	}
	if p, ok := rep.shared.Shared.(pinner); ok {
		r.unpin = p.Pin(r.fence)
	}
	if r.unpin == nil {
		return fmt.Errorf("%w: %w", base.ErrConflict, fence.ErrLost)
	}
	return nil
}
