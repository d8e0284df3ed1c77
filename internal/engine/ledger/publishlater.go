package ledger

import "context"

// PublishLater is for a replica that was opened on a full disk. It calls settle once every PublishEvery until that
// succeeds, and reports false if ctx ends first.
func PublishLater(ctx context.Context, l *Ledger, settle func() error) bool {
	l.Options.Logger.Warn("the replica serves reads, and will publish its checkpoint when the disk has space", "vault", l.Name)
	for l.Host.After != nil {
		select {
		case <-l.Host.After(l.Options.PublishEvery):
		case <-ctx.Done():
			return false
		}
		if settle() == nil {
			return true
		}
	}
	return false
}
