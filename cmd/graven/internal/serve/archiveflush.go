package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"graven/internal/cluster"
	"graven/internal/engine/base"
)

// Only the leader of a vault archives it, and any node may be asked to remove it.

const flushService = "archive-flush"

// flusher is [graven/internal/copy/archive.Follower.Flush].
type flusher func(ctx context.Context, vault string) (done bool, err error)

// flushAtLeader returns a flusher that asks the other nodes of the region if this one does not archive the vault.
func flushAtLeader(n *cluster.Node, here flusher) flusher {
	n.RegisterService(flushService, here)
	return func(ctx context.Context, vault string) (bool, error) {
		if done, err := here(ctx, vault); done || err != nil {
			return done, err
		}
		failures := []error{fmt.Errorf("%w: no node has archived vault %q; try again", base.ErrBusy, vault)}
		for name, peer := range n.Peers(flushService) {
			done, err := askToFlush(ctx, peer, vault)
			if done {
				return true, nil
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("node %s: %v", name, err)) //nolint:errorlint // a peer's kind of error is not the caller's
			}
		}
		return false, errors.Join(failures...)
	}
}

func askToFlush(ctx context.Context, peer http.RoundTripper, vault string) (done bool, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/?vault="+url.QueryEscape(vault), nil)
	if err != nil {
		return false, err
	}
	resp, err := peer.RoundTrip(r)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024)) // it is only for the message
		return false, errors.New(string(text))
	}
	return resp.StatusCode == http.StatusOK, nil
}

// ServeHTTP answers askToFlush, with 204 if another node archives the vault.
func (f flusher) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if done, err := f(r.Context(), r.URL.Query().Get("vault")); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if !done {
		w.WriteHeader(http.StatusNoContent)
	}
}
