package serve

import (
	"context"
	"errors"
	"net/http"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/server/storesocket"
)

// offerSocket lets the local commands of the store's owner write through the server, until stop is called. The server
// runs without the socket if it cannot be opened.
//
//safeguard:none without it, local writes are refused, and a local status says what it cannot know
func (s *service) offerSocket(a *cli.App) (stop func()) {
	l, err := storesocket.Listen(a.Conf.Store, target.Protections(a))
	if err != nil {
		if !errors.Is(err, errors.ErrUnsupported) {
			s.log.Warn("the socket for local commands cannot be opened, so they need --server to write", "err", err)
		}
		return func() {}
	}
	h := &http.Server{Handler: l.Handler(s.handler, s.publish), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("the socket for local commands has failed, so they need --server to write", "err", err)
		}
	}()
	return func() {
		last, cancel := context.WithTimeout(context.Background(), EndWithin)
		defer cancel()
		if err := h.Shutdown(last); err != nil {
			s.log.Warn("the socket for local commands was not closed in order", "err", errors.Join(err, h.Close()))
		}
		<-ended
	}
}

// publish writes the checkpoint file of each vault that has newer records. A vault that does not open has none.
func (s *service) publish(ctx context.Context) error {
	names, err := s.store.Vaults(ctx)
	for _, name := range names {
		v, unopened := s.store.Vault(ctx, name)
		if unopened != nil {
			continue
		}
		if failed := v.Publish(); !errors.Is(failed, base.ErrReadOnly) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
