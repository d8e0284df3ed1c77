package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// disposalPauses compares the longest commit of a writer during a disposal in two vaults, of which one is ten times as
// large. A longer run meets more accidents, so each is followed by an equally long one without a disposal.
func disposalPauses(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) (metrics []metric, err error) {
		var with, without [2]time.Duration
		for i, records := range []uint64{max(2, t.N/10), t.N} {
			v, err := expiredVault(ctx, p.store, records)
			if err != nil {
				return nil, err
			}
			from, began := &supply{of: burstKeys}, time.Now()
			if with[i], err = longestCommit(ctx, v, from, func() error { return disposeAll(ctx, v, records) }); err != nil {
				return nil, err
			}
			took := time.Since(began)
			if without[i], err = longestCommit(ctx, v, from, func() error { time.Sleep(took); return nil }); err != nil {
				return nil, err
			}
			name := counted(int(records), "record")
			metrics = append(metrics, less(name+", disposal", "ms", milliseconds(took)),
				less(name+", longest commit during it", "ms", milliseconds(with[i])),
				less(name+", longest commit without one", "ms", milliseconds(without[i])))
		}
		return append(metrics, less("longest commit during a disposal, large / small", "", float64(with[1])/float64(with[0])),
			less("longest commit without one, large / small", "", float64(without[1])/float64(without[0]))), nil
	})
}

// expiringEvery is the distance between two records of the same expiring class.
const expiringEvery = 100

// expireNow allows a period that the values which were written first have already passed.
var expireNow = retention.Change{Override: true, Reason: "a benchmark"}

// expiredVault writes transactions of one entry each. Those of a class in clear text and of an encrypted one have expired.
func expiredVault(ctx context.Context, store *store.Store, records uint64) (*vault.Vault, error) {
	v, err := store.CreateVault(ctx, base.CreateOptions{Vault: fmt.Sprint("of-", records)})
	if err != nil {
		return nil, err
	}
	classes := [expiringEvery]string{"clear", "encrypted"}
	set := func(c retention.Class) {
		for i := 0; i < 2 && err == nil; i++ {
			c.Name, c.Encrypt, c.Mode = classes[i], i == 1, retention.Governance
			_, err = retentionadmin.New(v).SetClass(ctx, c, expireNow)
		}
	}
	if set(retention.Class{}); err != nil {
		return nil, err
	}
	err = eachPiece(manyWriters, records, 1, func(n, _ uint64) error {
		tx, e := &vault.Tx{Class: classes[n%expiringEvery]}, entryOf(loadedKeys, n)
		tx.Put(e.Key, vault.Bytes(e.Value), vault.PutOptions{})
		_, err := v.Commit(ctx, tx)
		return err
	})
	set(retention.Class{Keep: retention.Period{Seconds: 1}, Closed: true})
	time.Sleep(1100 * time.Millisecond)
	return v, errors.Join(err, v.Publish())
}

// disposeAll fails unless every expired value goes.
func disposeAll(ctx context.Context, v *vault.Vault, records uint64) error {
	report, err := disposal.RetentionOf(v).Dispose(ctx, retention.DisposeRequest{})
	if err != nil {
		return err
	}
	var values uint64
	for _, b := range report.Disposed {
		values += b.Values
	}
	if want := 2*(records/expiringEvery) + min(2, records%expiringEvery); values != want || len(report.Pending) > 0 {
		return fmt.Errorf("%d values were disposed of, expected %d; %d files are pending", values, want, len(report.Pending))
	}
	return nil
}

// longestCommit writes entries until work returns. It rests for a millisecond after each, so that the log hardly grows.
func longestCommit(ctx context.Context, v *vault.Vault, from *supply, work func() error) (longest time.Duration, err error) {
	done := make(chan error, 1)
	go func() { done <- work() }()
	for err == nil && (longest == 0 || len(done) == 0) {
		e, began := from.entry(), time.Now()
		err = commitTo(ctx, v, []Entry{e}, graven.PutOptions{})
		longest = max(longest, time.Since(began))
		time.Sleep(time.Millisecond)
	}
	return longest, errors.Join(err, <-done)
}
