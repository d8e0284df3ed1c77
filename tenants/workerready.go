package tenants

import (
	"context"
	"net/http"
	"sync"
	"time"

	"graven"
)

// retryOpen is how often a worker that is not ready tries its vaults again.
// Anyone may ask for /readyz, and an attempt can read much of a damaged vault.
const retryOpen = 5 * time.Second

// WithReadiness makes a worker answer /readyz with 503 while its store has
// vaults and none of them can be opened. All other requests go to h.
func WithReadiness(h http.Handler, store *graven.Store) http.Handler {
	var (
		mu    sync.Mutex
		ready bool      // guarded by mu; a vault that has opened stays open
		tried time.Time // guarded by mu
	)
	isReady := func(ctx context.Context) bool {
		mu.Lock()
		defer mu.Unlock()
		if !ready && time.Since(tried) >= retryOpen {
			ready, tried = anyVaultOpens(context.WithoutCancel(ctx), store), time.Now()
		}
		return ready
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && !isReady(r.Context()) {
			http.Error(w, "none of this tenant's vaults can be opened; see the server's log", http.StatusServiceUnavailable)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// anyVaultOpens also holds for a store without vaults, in which a client can create one.
func anyVaultOpens(ctx context.Context, store *graven.Store) bool {
	names, err := store.Vaults(ctx)
	if err != nil {
		return false
	}
	for _, name := range names {
		if _, err := store.Vault(ctx, name); err == nil {
			return true
		}
	}
	return len(names) == 0
}
