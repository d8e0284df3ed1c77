package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/server/routes"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// healthPath is that of the gRPC health checking protocol, which load balancers speak:
// https://github.com/grpc/grpc/blob/master/doc/health-checking.md
const (
	healthService = "grpc.health.v1.Health"
	healthPath    = "/" + healthService + "/"
)

// maxWatch is how many may watch at a time: nobody knows who they are.
const maxWatch = 64

// maxHealth bounds such a request, in bytes.
const maxHealth = 4096

// offerHealth registers the service that answers the same as /readyz, to everybody.
func (s *Server) offerHealth() {
	checker := &healthChecker{health: s.health, drained: s.drained}
	mux := checker.handler(func(ctx context.Context) (func(), error) { return s.enterWatch(bodyOf(ctx).who) })
	for _, name := range []string{"Check", "Watch"} { // the caller is unknown, so it gets little time
		s.mux.Handle(healthPath+name, s.public(&routes.Rules{Name: name, Typed: true, Unary: name == "Check", Body: routes.ReadToEnd}, maxHealth, 1.0/6, mux))
	}
}

// HealthService answers the gRPC health checking protocol for a process that is not a [Server], such as the gateway
// of tenants. It calls health concurrently. When drained ends, it reports NOT_SERVING and ends all streams.
// It also offers gRPC server reflection for that service.
func HealthService(drained context.Context, health func() Health) http.Handler {
	places := make(chan struct{}, watchingAddresses*maxWatch)
	mux := (&healthChecker{health: health, drained: drained}).handler(func(context.Context) (func(), error) {
		select {
		case places <- struct{}{}:
			return func() { <-places }, nil
		default:
			return nil, fmt.Errorf("%w: %d clients are already watching", base.ErrBusy, cap(places))
		}
	})
	all := healthReflection()
	all.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if _, ok := ReadHealthRequest(w, r); ok {
			mux.ServeHTTP(w, r)
		}
	})
	return all
}

// ReadHealthRequest returns the body of a request to the health service, and leaves it readable in r.
// If the body is too long or too slow, it answers with an error and returns false.
func ReadHealthRequest(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyPause / 6)) // without deadlines the connection's own limits apply
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxHealth))
	if err != nil {
		refuseAs(w, r, invalid("the request must arrive promptly and have at most %d bytes: %v", maxHealth, err))
		return nil, false
	}
	_ = control.SetReadDeadline(time.Time{})
	r.Body = io.NopCloser(bytes.NewReader(body))
	return body, true
}

// healthChecker implements the health service.
type healthChecker struct {
	health  func() Health
	drained context.Context

	mu     sync.Mutex // guards what follows, and is held while shared is renewed
	shared Health
	at     time.Time
}

// recent is the health of a moment ago. All watchers share it.
func (c *healthChecker) recent() Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) >= watchEvery {
		c.shared, c.at = c.health(), time.Now()
	}
	return c.shared
}

// now is the present health. Watchers take it over, so that none goes back to an older one.
func (c *healthChecker) now() Health {
	h := c.health()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shared, c.at = h, time.Now()
	return h
}

// handler serves Check and Watch. enter admits a watcher.
func (c *healthChecker) handler(enter func(context.Context) (release func(), err error)) http.Handler {
	with := connect.WithHandlerOptions(languages, connect.WithReadMaxBytes(maxHealth))
	mux := http.NewServeMux()
	mux.Handle(healthPath+"Check", connect.NewUnaryHandler(healthPath+"Check",
		func(_ context.Context, r *connect.Request[ledgerpb.HealthCheckRequest]) (*connect.Response[ledgerpb.HealthCheckResponse], error) {
			status := serving(r.Msg.Service, c.health)
			if status == ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN {
				return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("service %q: expected %s, %s or an empty name", r.Msg.Service, ledgerpbconnect.LedgerServiceName, forWrites))
			}
			return connect.NewResponse(&ledgerpb.HealthCheckResponse{Status: status}), nil
		}, with))
	mux.Handle(healthPath+"Watch", connect.NewServerStreamHandler(healthPath+"Watch",
		func(ctx context.Context, r *connect.Request[ledgerpb.HealthCheckRequest], stream *connect.ServerStream[ledgerpb.HealthCheckResponse]) error {
			release, err := enter(ctx)
			if err != nil {
				return asConnect(err)
			}
			defer release()
			return c.watch(ctx, r.Msg.Service, stream)
		}, with))
	return mux
}

// getStatus says to all who are known how the server is.
func (s *Server) getStatus(w http.ResponseWriter, r *http.Request) {
	said := map[string]any{"apart": s.opts.Apart}
	h := s.health()
	if said["ready"] = len(h.Problems) == 0; len(h.Problems) > 0 {
		said["problem"] = strings.Join(h.Problems, "\n")
	}
	if len(h.Warnings) > 0 {
		said["warnings"] = h.Warnings
	}
	if callerOf(r.Context()).root { // it is about all vaults
		said["writes"] = map[string]any{"count": s.metrics.writes.Load(), "seconds": float64(s.metrics.writing.Load()) / 1e6}
		if found := s.knownDamage(); len(found) > 0 {
			said["damage"] = found
		}
		if all := s.witnessStatuses(); len(all) > 0 {
			said["witnesses"] = all
		}
	}
	sendJSON(w, r, said)
}

// watch sends the status of a service, and then every change, until the client leaves or the server drains.
func (c *healthChecker) watch(ctx context.Context, service string, stream *connect.ServerStream[ledgerpb.HealthCheckResponse]) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for sent, source := ledgerpb.HealthCheckResponse_UNKNOWN, c.now; ; source = c.recent {
		ending := c.drained.Err() != nil
		if ending {
			source = func() Health { return Health{Problems: []string{errEnding.Error()}} }
		}
		if status := serving(service, source); status != sent {
			if err := stream.Send(&ledgerpb.HealthCheckResponse{Status: status}); err != nil {
				return err
			}
			sent = status
		}
		if ending {
			return nil
		}
		select {
		case <-tick.C:
		case <-c.drained.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serving is the status of a service.
func serving(service string, health func() Health) ledgerpb.HealthCheckResponse_ServingStatus {
	known := service == "" || service == forWrites
	for offered := range routes.Each(ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()) {
		known = known || service == string(offered.FullName())
	}
	switch {
	case !known:
		return ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN
	case len(health().obstacles(service == forWrites)) > 0:
		return ledgerpb.HealthCheckResponse_NOT_SERVING
	}
	return ledgerpb.HealthCheckResponse_SERVING
}
