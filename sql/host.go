package sql

import (
	"context"
	"time"

	"graven/sql/internal/builtin"
)

// functions are the scalar functions by name: the built-in ones, and those that read or change the session.
var functions = func() builtin.Registry {
	m := builtin.Scalars()
	proofFunctions(m)
	checkFunctions(m)
	toolFunctions(m)
	catalogFunctions(m)
	lockFunctions(m)
	sequenceFunctions(m)
	registeredFunctions(m)
	return m
}()

// setFunctions are the functions that return rows, by name.
var setFunctions = func() builtin.Registry {
	m := builtin.Sets()
	toolSets(m)
	return m
}()

// host is a session as the built-in functions see it. It keeps their methods out of the public API of [Session].
type host struct{ session *Session }

func (h host) Context() context.Context { return h.session.ctx }
func (h host) Began() time.Time         { return h.session.began() }
func (h host) Now() time.Time           { return h.session.db.opts.Now() }
func (h host) Random() (float64, error) { return h.session.db.random() }

// env returns the environment in which the session calls functions.
func (s *Session) env() *builtin.Env { return &builtin.Env{Host: host{s}} }

// sessionOf returns the session that called a function.
func sessionOf(e *builtin.Env) *Session { return e.Host.(host).session }
