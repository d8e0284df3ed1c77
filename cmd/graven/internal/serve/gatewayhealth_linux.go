package serve

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"graven/internal/server"
	"graven/internal/server/tenants"
)

// withGatewayHealth makes the gateway's gRPC health service agree with its /readyz. After drain, the gateway also
// answers for each tenant, whose worker does not know yet that the server is stopping. It does the same for a
// worker that does not answer a probe in time.
func withGatewayHealth(g *tenants.Gateway) (h http.Handler, drain func(context.Context)) {
	drained, setDrained := context.WithCancel(context.Background())
	own := server.HealthService(drained, func() (h server.Health) {
		if err := g.Ready(); err != nil {
			h.Problems = []string{err.Error()}
		}
		return h
	})
	silent := server.HealthService(drained, func() server.Health {
		return server.Health{Problems: []string{"the tenant's worker does not answer"}}
	})
	h = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path, forTenant := r.URL.Path, r.Header.Get(tenants.TenantHeader) != ""
		if rest, ok := strings.CutPrefix(path, tenants.Prefix); ok {
			_, rest, _ = strings.Cut(rest, "/")
			path, forTenant = "/"+rest, true
		}
		withoutTenant := func() *http.Request {
			r := r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = path, ""
			return r
		}
		isHealth, ending := strings.HasPrefix(path, "/grpc.health.v1.Health/"), drained.Err() != nil
		switch {
		case isHealth && (ending || !forTenant), !forTenant && strings.HasPrefix(path, "/grpc.reflection."):
			own.ServeHTTP(w, withoutTenant())
		case path == "/grpc.health.v1.Health/Check":
			body, ok := server.ReadHealthRequest(w, r)
			if ok && g.Probe(w, r) != nil {
				again := withoutTenant()
				again.Body = io.NopCloser(bytes.NewReader(body))
				silent.ServeHTTP(w, again)
			}
		case isHealth: // a worker's Watch would keep the gateway from stopping
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(drained, cancel)()
			g.ServeHTTP(w, r.WithContext(ctx))
		case path == "/readyz" && ending:
			g.ServeHTTP(w, withoutTenant())
		case path == "/readyz":
			if err := g.Probe(w, r); err != nil {
				w.Header().Set("Retry-After", "1")
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		default:
			g.ServeHTTP(w, r)
		}
	})
	return h, func(context.Context) {
		g.Drain()
		setDrained()
	}
}
