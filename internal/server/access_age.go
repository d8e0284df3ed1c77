package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// Values of [Options.MaxGrantAge].
const (
	DefaultGrantAge               = time.Minute
	NoGrantAge      time.Duration = math.MaxInt64 // a node that is cut off trusts its grants for ever
)

// grantAge enforces [Options.MaxGrantAge]. It confirms each replica in the background, so that no read waits for a
// leader, and a node that is cut off still answers for most of the bound. A nil grantAge bounds nothing.
type grantAge struct {
	bound   time.Duration
	store   Store
	cluster Cluster
	cutOff  sync.Map // names of vaults whose last confirmation timed out; requests do not wait for those

	stop    context.CancelFunc
	running sync.WaitGroup
}

// startGrantAge returns nil for a single server, whose grants are never old.
func startGrantAge(store Store, cluster Cluster, bound time.Duration) *grantAge {
	if cluster == nil || bound == NoGrantAge {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	a := &grantAge{bound: bound, store: store, cluster: cluster, stop: stop}
	a.running.Go(func() { a.keepConfirming(ctx) })
	return a
}

func (a *grantAge) close() {
	if a != nil {
		a.stop()
		a.running.Wait()
	}
}

func (a *grantAge) keepConfirming(ctx context.Context) {
	every := min(max(a.bound/4, reviewEvery), freshWithin)
	rounds := time.NewTicker(every)
	defer rounds.Stop()
	for {
		a.confirmAll(ctx, every/2)
		select {
		case <-rounds.C:
		case <-ctx.Done():
			return
		}
	}
}

// confirmAll asks for all vaults at once, so that a group without a leader does not hold up the others.
func (a *grantAge) confirmAll(ctx context.Context, age time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, freshWithin)
	defer cancel()
	names, _ := a.store.Vaults(ctx) // a request confirms its own vault if this has not
	var all sync.WaitGroup
	for _, name := range names {
		all.Go(func() {
			_, err := a.cluster.Recent(ctx, name, age)
			if err != nil && ctx.Err() != nil {
				a.cutOff.Store(name, true)
			} else {
				a.cutOff.Delete(name)
			}
		})
	}
	all.Wait()
}

// stricterThan reports whether the bound asks for more than a request does. It does not apply to the server's own
// token or to anonymous readers, which have no grants.
func (a *grantAge) stricterThan(want demand, who caller) bool {
	if a == nil || who.credential == "" {
		return false
	}
	return want.age < 0 || want.age > a.bound
}

// errOldGrants is the error of a node that cannot keep the bound.
var errOldGrants = fmt.Errorf("%w: this node cannot confirm that its grants are recent", base.ErrBusy)

// open returns a vault whose grants are within the bound.
func (a *grantAge) open(ctx context.Context, name string) (*vault.Vault, error) {
	wait := freshWithin
	if _, known := a.cutOff.Load(name); known {
		wait = 0
	}
	within, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	v, err := a.cluster.Recent(within, name, a.bound)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("%w: they may be older than max-grant-age, which is %v; try again, or ask another node", errOldGrants, a.bound)
	}
	return v, err
}

// check is open for work in progress, which may have no vault yet. It waits for a replica that is being replaced. The
// only error is [base.ErrBusy].
func (a *grantAge) check(ctx context.Context, name string) error {
	if a == nil || name == "" {
		return nil
	}
	for began := time.Now(); ctx.Err() == nil; time.Sleep(reviewEvery) {
		_, err := a.open(ctx, name)
		if !errors.Is(err, base.ErrBusy) {
			break
		}
		if errors.Is(err, errOldGrants) || time.Since(began) >= freshWithin {
			return err
		}
	}
	return nil
}
