package aging

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	random "math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql"
	"graven/internal/storage/fsx"
)

// By is the author of changes to retention.
var By = retention.Change{Actor: "counsel", Reason: "routine", Future: true}

// Store is an open store with the vault "main", and its clock. It is not safe for concurrent use.
type Store struct {
	*store.Store
	Main *vault.Vault

	ctx   context.Context
	start time.Time
	age   atomic.Int64 // a duration; the vault's goroutines read it
	dice  *random.Rand
}

// Create makes a store on a disk, whose clock begins at start. Nothing is synced, because that only costs time.
func Create(ctx context.Context, disk fsx.Disk, start time.Time) (*Store, error) {
	return begin(ctx, disk, start, func(host base.Host) (*store.Store, error) {
		return store.Create(ctx, host, base.CreateOptions{}, base.Options{}, scrub.New)
	})
}

// Open is [Create] for an empty store that the caller has made, for example with a small run size.
func Open(ctx context.Context, disk fsx.Disk, start time.Time) (*Store, error) {
	return begin(ctx, disk, start, func(host base.Host) (*store.Store, error) {
		return store.Open(ctx, host, base.Options{}, scrub.New)
	})
}

func begin(ctx context.Context, disk fsx.Disk, start time.Time, open func(base.Host) (*store.Store, error)) (s *Store, err error) {
	s = &Store{ctx: ctx, start: start.UTC().Truncate(time.Second), dice: random.New(random.NewPCG(1, 2))}
	if s.Store, err = open(s.Host(disk)); err != nil {
		return nil, err
	}
	if s.Main, err = s.Vault(ctx, "main"); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Host returns a host with the store's clock, to open the store again after it was closed.
func (s *Store) Host(disk fsx.Disk) base.Host {
	uptime := func() (string, time.Duration) { return "simulated", time.Duration(s.age.Load()) }
	return base.Host{Disk: unsynced{disk}, Now: s.Now, Uptime: uptime, Rand: rand.Reader, Owner: "the ager"}
}

// Now returns the simulated time.
func (s *Store) Now() time.Time { return s.start.Add(time.Duration(s.age.Load())) }

// Pass lets time pass.
func (s *Store) Pass(d time.Duration) { s.age.Add(int64(d)) }

// passUntil lets time pass, unless the store is older already.
func (s *Store) passUntil(age time.Duration) { s.age.Store(max(s.age.Load(), int64(age))) }

// Settle publishes all vaults, and returns when the work that this has started is done.
func (s *Store) Settle() error {
	names, err := s.Vaults(s.ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		v, err := s.Vault(s.ctx, name)
		if err == nil {
			err = v.Publish()
		}
		if err != nil {
			return fmt.Errorf("publish vault %s: %w", name, err)
		}
	}
	return AwaitIdle(s.ctx)
}

// failure ends a workload. Those are long lists of steps, none of which may fail.
type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// catch is deferred by each workload, and returns its failure as an error.
func (s *Store) catch(err *error) {
	switch r := recover().(type) {
	case nil:
	case failure:
		*err = fmt.Errorf("after %v of simulated time: %w", time.Duration(s.age.Load()), r.error)
	default:
		panic(r)
	}
}

// text returns a value of about 250 bytes that differs from all others.
func (s *Store) text() string {
	return fmt.Sprintf("%016x %s\n", s.dice.Uint64(), strings.Repeat("lorem ipsum ", 20))
}

// put writes a value a second later, and returns its record.
func (s *Store) put(actor, key, value string) uint64 {
	s.Pass(time.Second)
	tx := &vault.Tx{Actor: actor}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{Type: "text/plain"})
	return must(s.Main.Commit(s.ctx, tx)).Seq
}

// class binds an encrypted class to a prefix. keep may be empty. segment is that of the data subject in a key, or 0.
func (s *Store) class(name, keep, prefix string, segment int) {
	c := retention.Class{Name: name, Mode: retention.Governance, Encrypt: true}
	if keep != "" {
		c.Keep = must(retention.ParsePeriod(keep))
	}
	must(retentionadmin.New(s.Main).SetClass(s.ctx, c, By))
	scope := retention.Scope{Kind: retention.OfPrefix, Value: prefix}
	_, _, err := sql.Bind(s.ctx, s.Main, retention.Binding{Class: name, Scope: scope, SubjectSegment: segment}, By)
	check(err)
}

func (s *Store) hold(matter string, scope retention.Scope) {
	must(retentionadmin.New(s.Main).PlaceHold(s.ctx, matter, scope, By))
}

func (s *Store) release(matter string) {
	must(retentionadmin.New(s.Main).ReleaseHold(s.ctx, matter, nil, By))
}

func (s *Store) erase(subject string) {
	must(sql.Shred(s.ctx, s.Main, retention.ShredRequest{DataSubject: subject, Change: By}))
}
