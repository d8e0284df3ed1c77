package server

// Every request, by any protocol, is counted here when it ends, and logged if the server is at fault.

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/sql/sqlstate"
)

// Failures are logged at this rate at most, so that a client that repeats one cannot fill the disk.
const failuresPerSecond, failureBurst = 1, 100

// ended counts a request under the labels method and result. It logs err if an operator has to act on it.
func (s *Server) ended(method, result string, err error, began time.Time) {
	s.metrics.requests.WithLabelValues(method, result).Inc()
	s.metrics.seconds.WithLabelValues(method).Observe(time.Since(began).Seconds())
	if err == nil {
		return
	}
	if code := answeredCode(err); (code == connect.CodeInternal || code == connect.CodeDataLoss) && s.failures.Allow() {
		s.opts.Logger.Error("a request failed", "method", method, "err", err)
	}
}

// answeredCode is the code that the client gets for an error.
func answeredCode(err error) connect.Code {
	if e, ok := errors.AsType[*connect.Error](err); ok {
		return e.Code()
	}
	if of, is := errors.AsType[*sqlstate.Error](err); is {
		_, code := ofSQL(of.Code)
		return code
	}
	return codeOf(err)
}

// observe counts a call or a SQL statement that has ended.
func (s *Server) observe(method string, err error, began time.Time) {
	result := "ok"
	if err != nil {
		result = answeredCode(err).String()
	}
	s.ended(method[strings.LastIndexByte(method, '/')+1:], result, err, began)
}

// counted counts the requests of a route.
func (s *Server) counted(route string, next http.Handler) http.Handler {
	method, path, _ := strings.Cut(route, " ")
	name := method + " " + strings.Split(path, "/")[1] // PUT values
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began, answer := time.Now(), &answered{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(answer, r)
		s.observeStatus(name, answer.status, answer.err, began)
	})
}

// observeStatus counts a plain HTTP request that has ended.
func (s *Server) observeStatus(name string, status int, err error, began time.Time) {
	result := "ok"
	if status >= http.StatusBadRequest {
		result = http.StatusText(status)
	}
	s.ended(name, result, err, began)
}

// answered remembers the status of an answer.
type answered struct {
	http.ResponseWriter
	status int
	err    error // see noteFailure
}

func (a *answered) WriteHeader(status int) {
	a.status = status
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap lets [http.ResponseController] reach the connection.
func (a *answered) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// noteFailure tells [Server.counted] why the request of w has failed.
func noteFailure(w http.ResponseWriter, err error) {
	switch w := w.(type) {
	case *answered:
		w.err = err
	case interface{ Unwrap() http.ResponseWriter }:
		noteFailure(w.Unwrap(), err)
	}
}
