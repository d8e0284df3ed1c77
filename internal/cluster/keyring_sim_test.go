package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/tally"
)

// Every node writes and shreds, while power fails and replicas are rebuilt or moved. In the end each acknowledged
// value is readable on every node unless its shred was tried, and no disk has a key whose shred was acknowledged.
func TestKeyringsUnderTrouble(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(uint64(tally.RareCases(1, 4, 8, 300))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 800+seed, func(o *Options, _ *base.Options) { o.CutEntries = 10 }, "", "", "")
				l.encrypting("none")
				var over atomic.Bool
				var writers sync.WaitGroup
				diaries := make([]secretDiary, len(l.machines))
				for i, m := range l.machines {
					writers.Go(func() {
						for round := 0; !over.Load(); round++ {
							diaries[i].try(m, fmt.Sprint(i, "-", round), round%3 == 2)
							time.Sleep(time.Duration(l.draw(700)) * time.Millisecond)
						}
					})
				}
				for range 6 {
					l.troubleKeys(l.machines[l.draw(3)])
				}
				over.Store(true)
				writers.Wait()
				for _, m := range l.machines {
					for _, d := range diaries {
						d.check(l, m)
					}
				}
				l.stop()
			})
		})
	}
}

func (l *lab) troubleKeys(m *machine) {
	p := m.now()
	switch l.draw(4) {
	case 0:
		if r, err := p.node.Load().named("main"); err == nil {
			r.Damaged(base.ErrDamaged)
		}
	case 1:
		ctx, cancel := context.WithTimeout(l.t.Context(), 5*time.Second)
		defer cancel()
		_ = p.node.Load().MoveVault(ctx, "main", uint64(1+l.draw(2))) // it goes on by itself
	case 2:
		p.disk.fuse.Store(int64(l.draw(60)))
	}
	time.Sleep(time.Duration(l.draw(2000)) * time.Millisecond)
	m.crash(true)
	time.Sleep(time.Duration(l.draw(3000)) * time.Millisecond)
	l.start(m)
}

// secretDiary is what one writer was told.
type secretDiary struct {
	kept     []string // keys, which are also their values and subjects
	shredded []string // data keys
}

func (d *secretDiary) try(m *machine, key string, shred bool) {
	p := m.now()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	v, err := p.node.Load().Vault(ctx, "main")
	if err == nil {
		_, err = putSecret(ctx, v, key, key, key)
	}
	if err != nil {
		return
	}
	if !shred {
		d.kept = append(d.kept, key)
	} else if r, err := retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: key, Change: officer}); err == nil {
		d.shredded = append(d.shredded, r.Shredded[0].DataKey)
	}
}

func (d *secretDiary) check(l *lab, m *machine) {
	l.with(m, "reading and searching", func(_ context.Context, v *vault.Vault) (err error) {
		for _, key := range d.kept {
			if got, readErr := read(v.View(), key); got != key {
				err = errors.Join(err, readErr, fmt.Errorf("key %s has %q", key, got))
			}
		}
		for _, id := range d.shredded {
			if files := m.keyLines(id); len(files) > 0 {
				err = errors.Join(err, fmt.Errorf("the shredded key %s is in %q", id, files))
			}
		}
		return err
	})
}
