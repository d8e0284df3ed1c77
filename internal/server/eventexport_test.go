package server

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/format/record/events"
)

// HoldEvents makes the small requests of an actor wait until release is closed, as a slow commit would.
func (s *Server) HoldEvents(v *vault.Vault, actor string, stream *events.Stream, release <-chan struct{}) {
	_ = s.intake.queues.Do(context.Background(), eventWriter{v, actor, *stream}, nil, func(context.Context, []*sharer) error {
		<-release
		return nil
	})
}
