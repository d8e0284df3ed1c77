package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// The tests of this package drive vaults by a script: a clock that ticks once
// per look, randomness from a seed, groups with the borders that the test
// wants, and no goroutine that does anything by itself.

// Small are limits at which a short script meets every mechanism.
func Small(g *record.Genesis) {
	g.RunRecords, g.RunOps, g.RunBytes = 3, 12, 16<<20
	g.BlockBytes, g.FileRecords, g.FileBytes = 900, 40, 1<<20
	g.OpLines, g.ValueLimit, g.ChunkSize = 400, 64, 100
}

func ScriptHost(d fsx.Disk, seed byte) base.Host {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var ticks atomic.Int64 // a backup reads the clock while the committer does
	return base.Host{
		Disk:  d,
		Now:   func() time.Time { return start.Add(time.Duration(ticks.Add(1)) * time.Millisecond) },
		Rand:  rand.NewChaCha8([32]byte{seed}),
		Owner: "a script",
	}
}

func ScriptOptions() base.Options {
	return base.Options{WALBytes: 4096, Scripted: true, Queue: 16, StateBytes: 4096, StatePuts: 12, ClosePuts: 1}
}

// Script is a store with one open vault.
type Script struct {
	T     testing.TB
	Host  base.Host
	Store *store.Store
	Vault *vault.Vault
}

func NewScript(t testing.TB, d fsx.Disk, genesis func(*record.Genesis)) *Script {
	t.Helper()
	s := &Script{T: t, Host: ScriptHost(d, 1)}
	var err error
	if s.Store, err = Create(context.Background(), s.Host, base.CreateOptions{Genesis: genesis}, ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	return s
}

func (s *Script) Main() *vault.Vault {
	s.T.Helper()
	v, err := s.Store.Vault(context.Background(), "main")
	if err != nil {
		s.T.Fatal(err)
	}
	return v
}

func (s *Script) Close() {
	s.T.Helper()
	if err := s.Store.Close(); err != nil {
		s.T.Fatal(err)
	}
}

func (s *Script) Reopen() {
	s.T.Helper()
	var err error
	if s.Store, err = Open(context.Background(), s.Host, ScriptOptions()); err != nil {
		s.T.Fatal(err)
	}
	s.Vault = s.Main()
}

// Group commits transactions as one group and returns their receipts.
func (s *Script) Group(txs ...*vault.Tx) []*vault.Receipt {
	s.T.Helper()
	receipts, err := CommitGroup(s.Vault, txs...)
	if err != nil {
		s.T.Fatal(err)
	}
	return receipts
}

// CommitGroup is the commit loop for one group, in the caller's goroutine. The
// error is the first of any transaction.
func CommitGroup(v *vault.Vault, txs ...*vault.Tx) ([]*vault.Receipt, error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	requests := make([]*vault.Request, len(txs))
	for i, tx := range txs {
		r, err := v.Encode(tx)
		if err != nil {
			return nil, err
		}
		if err := errors.Join(v.Heal(r), r.TakeContents()); err != nil {
			return nil, err
		}
		requests[i] = r
	}
	return GroupOf(v, requests...)
}

// GroupOf is commitGroup of requests.
func GroupOf(v *vault.Vault, requests ...*vault.Request) ([]*vault.Receipt, error) {
	g := v.Committer().NewGroup()
	for _, r := range requests {
		v.Committer().Take(g, r)
	}
	result := make(chan error, 1)
	if v.Committer().Dispatch(g, result) {
		v.Committer().Persisted(g, nil, <-result)
	}
	var receipts []*vault.Receipt
	var errs []error
	for _, r := range requests {
		d := <-r.Done
		receipts = append(receipts, d.Receipt)
		errs = append(errs, d.Err)
	}
	return receipts, errors.Join(errs...)
}

// SetPolicy puts a changed policy into force, in a group of its own.
func (s *Script) SetPolicy(change func(*record.Policy)) (*vault.Receipt, error) {
	s.T.Helper()
	doc, number := s.Vault.Policy()
	change(&doc)
	r, err := s.Vault.EncodePolicy(doc, number)
	if err != nil {
		return nil, err
	}
	receipts, err := GroupOf(s.Vault, r)
	return receipts[0], err
}

// ActorKey is a key pair for an actor, always the same for a name and type.
func ActorKey(t testing.TB, name string, typ byte) (*proof.MessageSigner, string) {
	t.Helper()
	pair, err := proof.GenerateKey(name, typ, rand.NewChaCha8([32]byte([]byte(name + strings.Repeat(".", 32))[:32])))
	if err != nil {
		t.Fatal(err)
	}
	signer, err := proof.NewMessageSigner(pair.SKey)
	if err != nil {
		t.Fatal(err)
	}
	return signer, pair.VKey
}

// Signed makes an actor sign a transaction.
func Signed(tx *vault.Tx, actor string, signer *proof.MessageSigner) *vault.Tx {
	tx.Actor, tx.Sign = actor, signer.SignRequest
	return tx
}

func Put(pairs ...string) *vault.Tx {
	tx := &vault.Tx{Actor: "script"}
	for i := 0; i < len(pairs); i += 2 {
		tx.Put([]byte(pairs[i]), vault.Bytes([]byte(pairs[i+1])), vault.PutOptions{})
	}
	return tx
}

func Del(key string) *vault.Tx {
	tx := &vault.Tx{Actor: "script"}
	tx.Delete([]byte(key), vault.DeleteOptions{})
	return tx
}

// Stage makes a transaction with a chunked value.
func (s *Script) Stage(key, value string) *vault.Tx {
	s.T.Helper()
	c, err := s.Vault.Stage(context.Background(), strings.NewReader(value))
	if err != nil {
		s.T.Fatal(err)
	}
	if c.Upload() == nil {
		s.T.Fatalf("a value of %d bytes was not chunked", len(value))
	}
	tx := &vault.Tx{Actor: "script"}
	tx.Put([]byte(key), c, vault.PutOptions{})
	return tx
}

// Wide makes a transaction whose op lines go to an artifact.
func Wide(prefix string, n int) *vault.Tx {
	tx := &vault.Tx{Actor: "script"}
	for i := range n {
		tx.Put(fmt.Appendf(nil, "%s%d", prefix, i), vault.Bytes(fmt.Appendf(nil, "value %d of %s", i, prefix)), vault.PutOptions{})
	}
	return tx
}
