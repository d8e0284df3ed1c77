package sql

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/datetime"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// functions are the scalar functions by name: the built-in ones, and those that read or change the session.
var functions = sync.OnceValue(func() builtin.Registry {
	m := builtin.Registry{}
	proofFunctions(m)
	sourceFunctions(m)
	checkFunctions(m)
	authorshipFunctions(m)
	toolFunctions(m)
	catalogFunctions(m)
	lockFunctions(m)
	backendFunctions(m)
	sequenceFunctions(m)
	registeredFunctions(m)
	all, pure := builtin.Scalars(), builtin.Registry{}
	builtin.MoreTexts(pure)
	for name, list := range m {
		for _, f := range list {
			f.Varies = pure[name] == nil && !slices.Contains(immutableHostFunctions, name)
		}
		all[name] = append(all[name], list...)
	}
	return all
})

// immutableHostFunctions are the functions of this package that depend on neither the session nor the catalogue.
var immutableHostFunctions = []string{"initcap", "name_letter", "pg_size_pretty", "similar_to"}

// setFunctions are the functions that return rows, by name.
var setFunctions = sync.OnceValue(func() builtin.Registry {
	m := builtin.Sets()
	toolSets(m)
	return m
})

// host is a session as the binder and the built-in functions see it. It keeps their methods out of [Session].
type host struct{ session *Session }

func (h host) Context() context.Context { return h.session.ctx }
func (h host) Began() time.Time         { return h.session.began() }
func (h host) Now() time.Time           { return h.session.db.opts.Now() }
func (h host) Random() (float64, error) { return h.session.db.random() }

func (h host) Started() time.Time                       { return h.session.start }
func (h host) SessionZone() datetime.Zone               { return h.session.zone() }
func (h host) SessionStyle(t types.Type) datetime.Style { return h.session.style(t) }

func (h host) ReadRandom(b []byte) error {
	_, err := io.ReadFull(h.session.db.opts.Rand, b)
	return err
}

func (h host) WithNames(t types.Type, v any) (any, error) {
	if !t.Elem().IsRegistered() {
		return v, nil
	}
	return h.session.withNames(t.Kind, v)
}

func (h host) Database() string               { return h.session.db.opts.Name }
func (h host) DatabaseAlias() string          { return h.session.databaseAlias }
func (h host) Functions() builtin.Registry    { return functions() }
func (h host) SetFunctions() builtin.Registry { return setFunctions() }
func (h host) StoredNames() (end func())      { return h.session.storedNames() }
func (h host) Made() *bind.Made               { return &h.session.made }
func (h host) JoinSpace() *hashjoin.Space     { return &h.session.joinSpace }
func (h host) Switches() *fastpath.Switches   { return h.session.db.fast }
func (h host) Tick() error                    { return h.session.tick() }

func (h host) MayUse(t types.Type, v any) error { return h.session.refuseNewLabel(t, v) }

func (h host) Arguments() (in []any) {
	for i, v := range h.session.arguments.values {
		in = append(in, bind.ToEngine(h.session.arguments.kinds[i], v))
	}
	return in
}

func (h host) UserType(c *tables.Catalog, t types.Type) (types.Type, *tables.Domain, error) {
	return h.session.userType(c, t)
}

// env returns the environment in which the session calls functions.
func (s *Session) env() *builtin.Env { return &builtin.Env{Host: host{s}} }

// sessionOf returns the session that called a function.
func sessionOf(e *builtin.Env) *Session { return e.Host.(host).session }
