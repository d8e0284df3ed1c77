package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// bindingCost compares commits that get their class from a binding with commits that name it, in a vault without bindings.
func bindingCost(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) (metrics []metric, err error) {
		for _, class := range []string{"clear", "encrypted"} {
			c := &bindingContest{class: class, prefixes: min(1000, max(1, t.N/100)), turn: t.Phase / 100, from: &supply{of: burstKeys}}
			if err := c.prepare(ctx, p.store); err != nil {
				return nil, err
			}
			for _, writers := range []int{1, 64} {
				figures, err := c.run(ctx, writers, 4*t.Phase)
				if err != nil {
					return nil, err
				}
				metrics = append(metrics, figures...)
			}
		}
		return metrics, nil
	})
}

type bindingContest struct {
	class        string
	prefixes     uint64
	turn         time.Duration
	from         *supply
	plain, bound *vault.Vault
}

func (c *bindingContest) prefix(n uint64) []byte {
	return fmt.Appendf(nil, "records/%04d/", n%c.prefixes)
}

func (c *bindingContest) prepare(ctx context.Context, store *store.Store) (err error) {
	class := retention.Class{Name: c.class, Keep: retention.Period{Seconds: 365 * 86400}, Mode: retention.Compliance, Encrypt: c.class == "encrypted"}
	create := func(name string) (*vault.Vault, error) {
		v, err := store.CreateVault(ctx, base.CreateOptions{Vault: name + "-" + c.class})
		if err == nil {
			_, err = retentionadmin.New(v).SetClass(ctx, class, retention.Change{})
		}
		return v, err
	}
	if c.plain, err = create("plain"); err == nil {
		c.bound, err = create("bound")
	}
	for n := uint64(0); n < c.prefixes && err == nil; n++ {
		scope := retention.Scope{Kind: retention.OfPrefix, Value: string(c.prefix(n))}
		_, err = retentionadmin.New(c.bound).Bind(ctx, retention.Binding{Scope: scope, Class: c.class}, retention.Change{})
	}
	return err
}

// write gives one vault a turn, and checks that its values get the class.
func (c *bindingContest) write(ctx context.Context, v *vault.Vault, writers int, sum *effort) error {
	var sample []byte
	began := time.Now()
	b, err := writeFor(ctx, c.turn, writers, c.from, func(writer int, e Entry) error {
		tx, key := &vault.Tx{}, append(c.prefix(binary.BigEndian.Uint64(e.Key)), e.Key...)
		if v == c.plain {
			tx.Class = c.class
		}
		if writer == 0 {
			sample = key
		}
		tx.Put(key, vault.Bytes(e.Value), vault.PutOptions{})
		_, err := v.Commit(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}
	sum.commits, sum.took = sum.commits+len(b.took), sum.took+time.Since(began)
	versions, err := retentionadmin.New(v).Show(ctx, sample)
	if err == nil && versions[0].Class != c.class {
		return fmt.Errorf("a value in vault %s has the class %q", v.Name(), versions[0].Class)
	}
	return err
}

func (c *bindingContest) run(ctx context.Context, writers int, length time.Duration) ([]metric, error) {
	var ratios []float64
	var plain, bound float64
	for round, began := 0, time.Now(); len(ratios) < 2 || time.Since(began) < length; round++ {
		sums := map[*vault.Vault]*effort{c.plain: {}, c.bound: {}}
		for _, v := range []*vault.Vault{c.plain, c.bound, c.bound, c.plain} { // a steady drift cancels out
			if err := c.write(ctx, v, writers, sums[v]); err != nil {
				return nil, err
			}
		}
		if with, without := sums[c.bound].rate(), sums[c.plain].rate(); round > 0 { // the first one warms up
			ratios, plain, bound = append(ratios, with/without), plain+without, bound+with
		}
	}
	name := c.class + ", " + counted(writers, "writer")
	return []metric{
		more(name+", without bindings", "/s", plain/float64(len(ratios))),
		more(name+", with "+counted(int(c.prefixes), "binding")+" / without", "", bound/plain),
		less(name+", standard error of that", "", standardError(ratios)),
	}, nil
}
