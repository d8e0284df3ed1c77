package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// tallied is a writer's key, whose value is how often it was written. Beside it stands a
// key for each time, so that a list of them must have as many.
type tallied struct {
	name  string
	acked atomic.Int64 // the newest value that was acknowledged
}

func (c *tallied) one(n int64) string { return fmt.Sprintf("%s/%06d", c.name, n) }

// TestReadersBesideEverything lets readers prove what they see while others write, make
// snapshots, copy, check and make files again. Each answer's proof is verified, agrees with
// itself, is not older than what was acknowledged before it was asked for, and has a head
// that extends the last one. All this stands in a bubble with a clock of its own, which
// does not end before every goroutine of the store has.
func TestReadersBesideEverything(t *testing.T) {
	rounds := int64(120)
	if testing.Short() {
		rounds = 30
	}
	synctest.Test(t, func(t *testing.T) {
		ctx := context.Background()
		mem := fsx.NewMem()
		store, v := vaulttest.LiveVault(t, mem, base.Options{
			PublishEvery: 20 * time.Millisecond, SnapshotCommits: 60, SnapshotKeep: 1, CacheBytes: 1 << 16, ScrubPeriod: time.Second,
			WALBytes: 4096, StateBytes: 4096, SnapshotBytes: 1, BatchOps: 6,
		})
		counters := []*tallied{{name: "a"}, {name: "b"}, {name: "c"}}
		var writers, others sync.WaitGroup
		for _, c := range counters {
			writers.Go(func() {
				for n := int64(1); n <= rounds; n++ {
					if _, err := v.Commit(ctx, vaulttest.Put(c.name, fmt.Sprint(n), c.one(n), strings.Repeat(c.name, 60))); err != nil {
						t.Errorf("commit: %v", err)
						return
					}
					c.acked.Store(n)
					time.Sleep(3 * time.Millisecond)
				}
			})
		}
		var over atomic.Bool
		again := func(every time.Duration, do func() error) {
			others.Go(func() {
				for !over.Load() {
					if err := do(); err != nil {
						t.Error(err)
						return
					}
					time.Sleep(every)
				}
			})
		}
		ver, err := proof.NewVerifier(v.VKeys()[0])
		if err != nil {
			t.Fatal(err)
		}
		var proofs atomic.Int64
		for i := range 3 {
			r := &reader{v: v, ver: ver, counters: counters, proofs: &proofs, turn: i}
			again(time.Millisecond, r.look)
		}
		again(50*time.Millisecond, func() error {
			info, err := v.Snapshot(ctx)
			return errors.Join(err, v.DropSnapshot(ctx, info.Number))
		})
		again(70*time.Millisecond, func() error {
			r, err := check.Run(ctx, store, "main", check.Options{Rebuild: true})
			if err == nil && r.Damaged() {
				err = fmt.Errorf("check finds %v", r.Findings)
			}
			return err
		})
		copies := fsx.NewMem()
		again(40*time.Millisecond, func() error {
			_, err := backup.Run(ctx, store, "main", copies, backup.Options{})
			return err
		})
		writers.Wait()
		over.Store(true)
		others.Wait()
		if err := store.Close(); err != nil {
			t.Error(err)
		}
		if n := proofs.Load(); n < 10*rounds {
			t.Errorf("only %d proofs were asked for", n)
		}
		t.Logf("%d proofs", proofs.Load())
		tally.Add(t, tally.Histories, 1)
	})
}

// reader asks for one proof after another.
type reader struct {
	v        *vault.Vault
	ver      *proof.Verifier
	counters []*tallied
	proofs   *atomic.Int64
	turn     int
	last     proof.Checkpoint // the newest head that it saw
}

// prove verifies one proof, and holds its head against the last one.
func (r *reader) prove(w *ledger.View, file []byte, err error) (proof.Claim, error) {
	if err != nil {
		return nil, err
	}
	res, err := r.ver.Verify(file)
	if err != nil {
		return nil, err
	}
	r.proofs.Add(1)
	head := res.Checkpoint()
	if head.Size != w.Size() {
		return nil, fmt.Errorf("a view of size %d proves with a head of size %d", w.Size(), head.Size)
	}
	if r.last.Size > 0 && r.last.Size < head.Size {
		file, err := prove.Consistency(w, r.last.Size)
		if err != nil {
			return nil, err
		}
		res, err := r.ver.Verify(file)
		if err != nil {
			return nil, err
		}
		if err := res.CheckOld(r.last); err != nil {
			return nil, err
		}
	}
	if head.Size >= r.last.Size {
		r.last = head
	}
	return res.Claim(), nil
}

func (r *reader) look() error {
	r.turn++
	c := r.counters[r.turn%len(r.counters)]
	least := c.acked.Load()
	w := r.v.View()
	file, err := prove.Key(w, []byte(c.name))
	claim, err := r.prove(w, file, err)
	if err != nil {
		return err
	}
	there, ok := claim.(proof.Present)
	if !ok {
		if least > 0 {
			return fmt.Errorf("%s is %T, %d was acknowledged", c.name, claim, least)
		}
		return nil
	}
	e, err := w.Get([]byte(c.name))
	if err != nil {
		return err
	}
	var text bytes.Buffer
	value, err := w.Value(e)
	if err == nil {
		_, err = value.WriteTo(&text)
	}
	if err != nil {
		return err
	}
	n, err := strconv.ParseInt(text.String(), 10, 64)
	if err != nil || n < least || record.IDOf(text.Bytes()) != there.Value || there.N != uint64(n) {
		return fmt.Errorf("%s is %q, proven is version %d; %d was acknowledged; %w", c.name, text.String(), there.N, least, err)
	}
	switch r.turn / len(r.counters) % 5 {
	case 0: // the next one is not there yet
		file, err = prove.Key(w, []byte(c.one(n+1)))
		if claim, err = r.prove(w, file, err); err == nil {
			if _, ok := claim.(proof.Absent); !ok {
				err = fmt.Errorf("%s is %T", c.one(n+1), claim)
			}
		}
	case 1:
		file, err = prove.Count(w, ledger.Query{Prefix: []byte(c.name + "/")})
		if claim, err = r.prove(w, file, err); err == nil && claim.(proof.Counted).Live != uint64(n) {
			err = fmt.Errorf("%d keys are counted, wanted %d", claim.(proof.Counted).Live, n)
		}
	case 2:
		file, err = prove.List(w, ledger.Query{Prefix: []byte(c.name + "/"), Reverse: true, Limit: 2})
		if claim, err = r.prove(w, file, err); err == nil && string(claim.(proof.Listed).Entries[0].Key) != c.one(n) {
			err = fmt.Errorf("the last of the list is %q, wanted %s", claim.(proof.Listed).Entries[0].Key, c.one(n))
		}
	case 3:
		file, err = prove.History(w, []byte(c.name))
		if claim, err = r.prove(w, file, err); err == nil && len(claim.(proof.History).Versions) != int(n) {
			err = fmt.Errorf("%d versions, wanted %d", len(claim.(proof.History).Versions), n)
		}
	case 4: // what was true half-way
		past, failed := w.At(max(there.Created, e.Seq/2))
		if failed != nil {
			return failed
		}
		file, err = prove.Key(past, []byte(c.name))
		_, err = r.prove(w, file, err)
	}
	return err
}
