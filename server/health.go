package server

import (
	"context"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"graven/server/ledgerpb"
	"graven/server/ledgerpb/ledgerpbconnect"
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
			release, err := s.enterWatch(bodyOf(ctx).who)
			if err != nil {
				return asConnect(err)
			}
			defer release()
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
	for _, name := range []string{"Check", "Watch"} { // the caller is unknown, so it gets little time
		s.mux.Handle(healthPath+name, s.public(&rules{name: name, typed: true, unary: name == "Check", body: readToEnd}, maxHealth, 1.0/6, mux))
	}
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
	sendJSON(w, r, said)
}

func (s *Server) serving(service string) ledgerpb.HealthCheckResponse_ServingStatus {
	switch {
	case service != "" && service != ledgerpbconnect.LedgerServiceName && service != ledgerpbconnect.AdminServiceName && service != ledgerpbconnect.RetentionServiceName:
		return ledgerpb.HealthCheckResponse_SERVICE_UNKNOWN
	case s.problem() != nil:
		return ledgerpb.HealthCheckResponse_NOT_SERVING
	}
	return ledgerpb.HealthCheckResponse_SERVING
}
