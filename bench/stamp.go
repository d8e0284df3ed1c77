package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"time"

	"graven"
	"graven/cosign/timestamps"
	"graven/proof/tsa/tsatest"
	"graven/record/retention"
	"graven/record/stamping"
)

// stampCost measures what a stamp every second costs commits. The difference is smaller than the drift of a machine, so
// a vault with stamps and one without take turns. Each turn lasts a second, and in the stamped vault it begins with the
// stamp of the turn before. The authority runs in this process, and its work counts too.
func stampCost(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) (metrics []metric, err error) {
		authority := tsatest.New(time.Now)
		server := httptest.NewServer(authority)
		defer server.Close()
		settings := stamping.Settings{Authorities: []stamping.Authority{{URL: server.URL, Roots: [][]byte{authority.Root.Raw}}}}
		for _, writers := range []int{1, 16, manyWriters} {
			c := &stampContest{writers: writers, turn: min(t.Phase, time.Second), from: &supply{of: burstKeys}}
			if err := c.prepare(ctx, p.store, settings); err != nil {
				return nil, err
			}
			figures, err := c.run(ctx, int(4*t.Phase/c.turn))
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
	turn           time.Duration
	from           *supply
	plain, stamped *graven.Vault
	stamper        *timestamps.Stamper
}

func (c *stampContest) prepare(ctx context.Context, store *graven.Store, settings stamping.Settings) (err error) {
	create := func(name string) (*graven.Vault, error) {
		return store.CreateVault(ctx, graven.CreateOptions{Vault: fmt.Sprintf("%s-%d", name, c.writers)})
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

// rate gives one vault a turn.
func (c *stampContest) rate(ctx context.Context, v *graven.Vault) (float64, error) {
	stamped := make(chan error, 1)
	go func() {
		var err error
		if v == c.stamped {
			_, err = c.stamper.Stamp(ctx)
		}
		stamped <- err
	}()
	b, err := writeFor(ctx, c.turn, c.writers, c.from, func(_ int, e Entry) error { return commitTo(ctx, v, []Entry{e}, graven.PutOptions{}) })
	if err = errors.Join(err, <-stamped, v.Publish()); err != nil { // so that the next turn does not pay for this one's syncs
		return 0, err
	}
	return b.rate, nil
}

func (c *stampContest) run(ctx context.Context, pairs int) ([]metric, error) {
	var ratios []float64
	var plain, stamped float64
	for pair := range 1 + pairs {
		order, rates := []*graven.Vault{c.plain, c.stamped}, map[*graven.Vault]float64{}
		if pair%2 == 1 {
			slices.Reverse(order)
		}
		for _, v := range order {
			var err error
			if rates[v], err = c.rate(ctx, v); err != nil {
				return nil, err
			}
		}
		if pair > 0 { // the first one warms up
			ratios, plain, stamped = append(ratios, rates[c.stamped]/rates[c.plain]), plain+rates[c.plain], stamped+rates[c.stamped]
		}
	}
	began := time.Now()
	if _, err := c.stamper.Stamp(ctx); err != nil {
		return nil, err
	}
	name := counted(c.writers, "writer")
	return []metric{
		more(name+", without stamps", "/s", plain/float64(pairs)),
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
