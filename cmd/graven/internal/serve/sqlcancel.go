package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"

	"graven/internal/sql/wire"
)

// A PostgreSQL client cancels a statement over a new connection, which a balancer may give to any node. That node
// passes the request on to the others of its region.

const cancelService = "sql-cancel"

type cancelRequest struct {
	PID    uint32 `json:"pid"`
	Secret []byte `json:"secret"`
}

// cancelAtPeers implements [wire.Options.CancelElsewhere]. The protocol has no answer, so failures are not reported.
func (ds *databases) cancelAtPeers(ctx context.Context, pid uint32, secret []byte) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	body, _ := json.Marshal(cancelRequest{pid, secret}) // these types cannot fail
	var all sync.WaitGroup
	for _, peer := range ds.cluster.Peers(cancelService) {
		all.Go(func() {
			if r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(body)); err == nil {
				if resp, err := peer.RoundTrip(r); err == nil {
					_ = resp.Body.Close()
				}
			}
		})
	}
	all.Wait()
}

// serveCancels answers the cancelAtPeers of other nodes.
func serveCancels(s *wire.Server) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c cancelRequest
		if err := json.NewDecoder(io.LimitReader(r.Body, 4096)).Decode(&c); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		s.Cancel(c.PID, c.Secret)
	})
}
