package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven"
	"graven/server/ledgerpb"
	"graven/server/ledgerpb/ledgerpbconnect"
)

// healthPath is that of the gRPC health checking protocol, which load balancers speak:
// https://github.com/grpc/grpc/blob/master/doc/health-checking.md
const healthPath = "/grpc.health.v1.Health/"

// maxWatch is how many may watch at a time: nobody knows who they are.
const maxWatch = 64

// maxHealth bounds such a request, in bytes.
const maxHealth = 4096

// health answers the same as /readyz, to everybody.
func (s *Server) health() http.Handler {
	with := connect.WithHandlerOptions(languages, connect.WithReadMaxBytes(maxHealth))
	mux := http.NewServeMux()
	mux.Handle(healthPath+"Check", connect.NewUnaryHandler(healthPath+"Check",
		func(_ context.Context, r *connect.Request[ledgerpb.HealthCheckRequest]) (*connect.Response[ledgerpb.HealthCheckResponse], error) {
			status := s.serving(r.Msg.Service)
			if status == ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN {
				return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("service %q: expected %s or an empty name", r.Msg.Service, ledgerpbconnect.LedgerServiceName))
			}
			return connect.NewResponse(&ledgerpb.HealthCheckResponse{Status: status}), nil
		}, with))
	mux.Handle(healthPath+"Watch", connect.NewServerStreamHandler(healthPath+"Watch",
		func(ctx context.Context, r *connect.Request[ledgerpb.HealthCheckRequest], stream *connect.ServerStream[ledgerpb.HealthCheckResponse]) error {
			defer s.watch.Add(-1)
			if s.watch.Add(1) > maxWatch {
				return asConnect(fmt.Errorf("%w: %d health watches are already open", graven.ErrBusy, maxWatch))
			}
			for {
				status := s.serving(r.Msg.Service)
				if err := stream.Send(&ledgerpb.HealthCheckResponse{Status: status}); err != nil || status != ledgerpb.HealthCheckResponse_SERVING {
					return err
				}
				select {
				case <-s.drained.Done():
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		}, with))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := s.newBody(w, r)
		defer b.release()
		b.limit, b.end = maxHealth, time.Now().Add(s.pause/6) // nobody knows who it is
		if s.drained.Err() == nil {                           // who asks later hears that it ends
			defer context.AfterFunc(s.drained, func() {
				if !b.whole.Load() {
					b.cut(b.control.SetReadDeadline)
				}
			})()
		}
		r.Body, b.reader = b, &reader{ResponseWriter: w, b: b}
		mux.ServeHTTP(b.reader, r)
	})
}

// getStatus says to all who are known how the server is.
func (s *Server) getStatus(w http.ResponseWriter, r *http.Request) {
	said := map[string]any{"apart": s.opts.Apart}
	if err := s.problem(); err != nil {
		said["problem"] = err.Error()
	}
	if callerOf(r.Context()).root { // it is about all vaults
		said["writes"] = map[string]any{"count": s.metrics.writes.Load(), "seconds": float64(s.metrics.writing.Load()) / 1e6}
		if all := s.witnessStatuses(); len(all) > 0 {
			said["witnesses"] = all
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(said) // who has gone hears nothing
}

func (s *Server) serving(service string) ledgerpb.HealthCheckResponse_ServingStatus {
	switch {
	case service != "" && !strings.HasPrefix(service, "graven.v1."):
		return ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN
	case s.problem() != nil:
		return ledgerpb.HealthCheckResponse_NOT_SERVING
	}
	return ledgerpb.HealthCheckResponse_SERVING
}
