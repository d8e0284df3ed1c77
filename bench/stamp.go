package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http/httptest"
	"time"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
)

// stampCost measures what a stamp every second costs commits. The difference is smaller than the drift of a machine, so
// a vault with stamps and one without take short turns. The first gets a stamp after each second of its
// writing. The authority runs in this process, and its work counts too.
func stampCost(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) (metrics []metric, err error) {
		authority := tsatest.New(time.Now)
		server := httptest.NewServer(authority)
		defer server.Close()
		settings := stamping.Settings{Authorities: []stamping.Authority{{URL: server.URL, Roots: [][]byte{authority.Root.Raw}}}}
		for _, writers := range []int{1, 16, manyWriters} {
			c := &stampContest{writers: writers, every: min(t.Phase, time.Second), from: &supply{of: burstKeys}}
			if err := c.prepare(ctx, p.store, settings); err != nil {
				return nil, err
			}
			figures, err := c.run(ctx, int(4*t.Phase/c.every))
			if err != nil {
				return nil, err
			}
			metrics = append(metrics, figures...)
		}
		return metrics, nil
	})
}

type stampContest struct {
	writers        int
	every          time.Duration // of writing, between two stamps
	from           *supply
	plain, stamped *vault.Vault
	stamper        *timestamps.Stamper
}

func (c *stampContest) prepare(ctx context.Context, store *store.Store, settings stamping.Settings) (err error) {
	create := func(name string) (*vault.Vault, error) {
		return store.CreateVault(ctx, base.CreateOptions{Vault: fmt.Sprintf("%s-%d", name, c.writers)})
	}
	if c.plain, err = create("plain"); err != nil {
		return err
	}
	if c.stamped, err = create("stamped"); err != nil {
		return err
	}
	c.stamper = timestamps.New(c.stamped, timestamps.Options{})
	_, err = c.stamper.Set(ctx, settings, retention.Change{})
	return err
}

// turns is how many turns each vault has between two stamps.
const turns = 20

// effort is some commits, and the time that they took.
type effort struct {
	commits int
	took    time.Duration
}

func (e *effort) rate() float64 { return float64(e.commits) / e.took.Seconds() }

// write gives one vault a turn. If it has a stamp, the turn lasts until that is stored.
func (c *stampContest) write(ctx context.Context, v *vault.Vault, stamp bool, sum *effort) error {
	began, stamped := time.Now(), make(chan error, 1)
	go func() {
		var err error
		if stamp {
			_, err = c.stamper.Stamp(ctx)
		}
		stamped <- err
	}()
	b, err := writeFor(ctx, c.every/turns, c.writers, c.from, func(_ int, e Entry) error { return commitTo(ctx, v, []Entry{e}, graven.PutOptions{}) })
	if err = errors.Join(err, <-stamped); err != nil {
		return err
	}
	sum.commits, sum.took = sum.commits+len(b.took), sum.took+time.Since(began)
	return nil
}

// interval lets both vaults write for the time between two stamps.
func (c *stampContest) interval(ctx context.Context) (plain, stamped effort, err error) {
	for i := 0; i < 2*turns && err == nil; i++ {
		if (i+1)%4 < 2 { // plain, stamped, stamped, plain: a steady drift cancels out
			err = c.write(ctx, c.plain, false, &plain)
		} else {
			err = c.write(ctx, c.stamped, i == 1, &stamped)
		}
	}
	return plain, stamped, err
}

func (c *stampContest) run(ctx context.Context, intervals int) ([]metric, error) {
	var ratios []float64
	var plain, stamped float64
	for i := range 1 + intervals {
		without, with, err := c.interval(ctx)
		if err != nil {
			return nil, err
		}
		if i > 0 { // the first one warms up
			ratios, plain, stamped = append(ratios, with.rate()/without.rate()), plain+without.rate(), stamped+with.rate()
		}
	}
	began := time.Now()
	if _, err := c.stamper.Stamp(ctx); err != nil {
		return nil, err
	}
	name := counted(c.writers, "writer")
	return []metric{
		more(name+", without stamps", "/s", plain/float64(intervals)),
		more(name+", with stamps / without", "", stamped/plain),
		less(name+", standard error of that", "", standardError(ratios)),
		less(name+", one stamp on an idle machine", "ms", milliseconds(time.Since(began))),
	}, nil
}

// standardError is that of the mean of at least two samples.
func standardError(samples []float64) float64 {
	n, sum, squares := float64(len(samples)), 0.0, 0.0
	for _, x := range samples {
		sum, squares = sum+x, squares+x*x
	}
	return math.Sqrt(max(0, squares-sum*sum/n) / (n - 1) / n)
}
