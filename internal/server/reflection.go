package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpcreflect"

	"graven/internal/engine/base"
	"graven/internal/server/routes"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// offerReflection registers both versions of gRPC server reflection. Like /openapi.json, they
// describe the API and nothing in the store, so they require no credential.
func (s *Server) offerReflection() {
	reflector := grpcreflect.NewStaticReflector(
		ledgerpbconnect.LedgerServiceName, ledgerpbconnect.AdminServiceName, ledgerpbconnect.RetentionServiceName, healthService,
		grpcreflect.ReflectV1ServiceName, grpcreflect.ReflectV1AlphaServiceName,
	)
	for _, version := range []func(*grpcreflect.Reflector, ...connect.HandlerOption) (string, http.Handler){grpcreflect.NewHandlerV1, grpcreflect.NewHandlerV1Alpha} {
		path, handler := version(reflector, languages, connect.WithReadMaxBytes(maxHealth))
		counted := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			release, err := s.enterWatch(bodyOf(r.Context()).who)
			if err != nil {
				refuseAs(w, r, err)
				return
			}
			defer release()
			handler.ServeHTTP(w, r)
		})
		route := &routes.Rules{Name: "ServerReflectionInfo", Typed: true, Body: routes.Messages}
		s.mux.Handle(path+route.Name, s.public(route, maxAsk, wholeBody, counted))
	}
}

// healthReflection serves gRPC server reflection for the health service alone. Its callers are unknown,
// so the streams are limited in number and in duration.
func healthReflection() *http.ServeMux {
	reflector := grpcreflect.NewStaticReflector(healthService, grpcreflect.ReflectV1ServiceName, grpcreflect.ReflectV1AlphaServiceName)
	mux, places := http.NewServeMux(), make(chan struct{}, maxWatch)
	for _, version := range []func(*grpcreflect.Reflector, ...connect.HandlerOption) (string, http.Handler){grpcreflect.NewHandlerV1, grpcreflect.NewHandlerV1Alpha} {
		path, handler := version(reflector, languages, connect.WithReadMaxBytes(maxHealth))
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			select {
			case places <- struct{}{}:
				defer func() { <-places }()
			default:
				refuseAs(w, r, fmt.Errorf("%w: %d clients are already using reflection", base.ErrBusy, cap(places)))
				return
			}
			control, end := http.NewResponseController(w), time.Now().Add(bodyPause/3)
			_ = control.SetReadDeadline(end) // without deadlines the connection's own limits apply
			_ = control.SetWriteDeadline(end)
			handler.ServeHTTP(w, r)
		})
	}
	return mux
}

// public serves a procedure that requires no credential. Its request may have limit bytes, and has
// so many pauses to arrive.
func (s *Server) public(route *routes.Rules, limit int64, pauses float64, next http.Handler) http.Handler {
	next = s.checked(route, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := s.newBody(w, r)
		defer b.release()
		b.limit, b.end = limit, time.Now().Add(time.Duration(pauses*float64(s.pause)))
		if s.drained.Err() == nil { // a later request is told that the server is shutting down
			defer context.AfterFunc(s.drained, func() {
				if !b.whole.Load() {
					b.cut(b.control.SetReadDeadline)
				}
			})()
		}
		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, b))
		r.Body, b.reader = b, &reader{ResponseWriter: w, b: b}
		next.ServeHTTP(b.reader, r)
	})
}
