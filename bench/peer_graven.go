package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/local"
)

// gravenPeer is a store with the vault "main", opened as an embedding program does.
type gravenPeer struct {
	store    *store.Store
	vault    *vault.Vault
	verifier atomic.Pointer[proof.Verifier] // the client: knows the log's key, and the checkpoint that it saw last
	verified atomic.Uint64                  // gets
}

// checkpointEvery is how many gets a client verifies under one checkpoint.
const checkpointEvery = 1000

// newClient forgets the checkpoint: the next proof is verified with its signature.
func (p *gravenPeer) newClient() error {
	v, err := proof.NewVerifier(p.vault.VKeys()[0])
	p.verifier.Store(v)
	return err
}

func openGraven(o base.Options) func(ctx context.Context, dir string) (*gravenPeer, error) {
	return func(ctx context.Context, dir string) (*gravenPeer, error) {
		store, err := local.Open(ctx, dir, o)
		if errors.Is(err, base.ErrNoStore) {
			store, err = local.Create(ctx, dir, base.CreateOptions{}, o)
		}
		if err != nil {
			return nil, err
		}
		p := &gravenPeer{store: store}
		if p.vault, err = store.Vault(ctx, "main"); err != nil {
			return nil, errors.Join(err, store.Close())
		}
		if err = p.newClient(); err != nil {
			return nil, errors.Join(err, store.Close())
		}
		return p, nil
	}
}

func (p *gravenPeer) Commit(ctx context.Context, entries []Entry) error {
	return commitTo(ctx, p.vault, entries, graven.PutOptions{})
}

func (p *gravenPeer) CommitAbsent(ctx context.Context, e Entry) error {
	return commitTo(ctx, p.vault, []Entry{e}, graven.PutOptions{If: &record.Cond{Kind: record.Absent}})
}

// commitTo uses the public library, whose transactions are converted at the commit.
func commitTo(ctx context.Context, v *vault.Vault, entries []Entry, o graven.PutOptions) error {
	tx := &graven.Tx{}
	for _, e := range entries {
		tx.Put(e.Key, graven.Bytes(e.Value), o)
	}
	_, err := (*graven.Vault)(v).Commit(ctx, tx)
	return err
}

// Split makes vaults beside "main".
func (p *gravenPeer) Split(ctx context.Context, n int) (commits []func(context.Context, []Entry) error, err error) {
	for i := range n {
		v, err := p.store.CreateVault(ctx, base.CreateOptions{Vault: fmt.Sprintf("%d-of-%d", i+1, n)})
		if err != nil {
			return nil, err
		}
		commits = append(commits, func(ctx context.Context, entries []Entry) error {
			return commitTo(ctx, v, entries, graven.PutOptions{})
		})
	}
	return commits, nil
}

// Append has nothing to wait for once the commit returns: the receipt holds the
// signed checkpoint over the record.
func (p *gravenPeer) Append(ctx context.Context, record []byte) error {
	tx := &graven.Tx{}
	tx.Append(graven.Bytes(record), "")
	_, err := (*graven.Vault)(p.vault).Commit(ctx, tx)
	return err
}

func (p *gravenPeer) Get(_ context.Context, key []byte) ([]byte, error) {
	return get(p.vault.View(), key)
}

func (p *gravenPeer) Find(_ context.Context, key []byte) error {
	_, err := p.vault.View().Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return errAbsent
	}
	return err
}

func get(view *ledger.View, key []byte) ([]byte, error) {
	entry, err := view.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return nil, errAbsent
	}
	if err != nil {
		return nil, err
	}
	return valueIn(view, entry)
}

func valueIn(view *ledger.View, entry ledger.Entry) ([]byte, error) {
	value, err := view.Value(entry)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}

// VerifiedGet makes the proof file of the key and verifies it from its bytes, as somebody
// else would who gets a new checkpoint now and then.
func (p *gravenPeer) VerifiedGet(_ context.Context, key []byte) ([]byte, error) {
	if p.verified.Add(1)%checkpointEvery == 0 {
		if err := p.newClient(); err != nil {
			return nil, err
		}
	}
	view := p.vault.View()
	value, err := get(view, key)
	if err != nil {
		return nil, err
	}
	file, err := prove.Key(view, key)
	if err != nil {
		return nil, err
	}
	result, err := p.verifier.Load().Verify(file)
	if err != nil {
		return nil, err
	}
	if present, ok := result.Claim().(proof.Present); !ok || !bytes.Equal(present.Key, key) {
		return nil, fmt.Errorf("key %x: the proof is about %q", key, result.Subject())
	}
	if err := result.CheckValue(bytes.NewReader(value)); err != nil {
		return nil, fmt.Errorf("key %x: %w", key, err)
	}
	return value, nil
}

func (p *gravenPeer) List(_ context.Context, from []byte, limit int) (entries []Entry, err error) {
	view := p.vault.View()
	for entry, err := range view.List(ledger.Query{From: from, Limit: limit}) {
		if err != nil {
			return nil, err
		}
		value, err := valueIn(view, entry)
		if err != nil {
			return nil, err
		}
		entries = append(entries, Entry{entry.Key, value})
	}
	return entries, nil
}

func (p *gravenPeer) ProveList(_ context.Context, from []byte, limit int) ([]byte, error) {
	return prove.List(p.vault.View(), ledger.Query{From: from, Limit: limit})
}

func (p *gravenPeer) CheckList(file, from []byte, entries []Entry) error {
	result, err := p.verifier.Load().Verify(file)
	if err != nil {
		return err
	}
	listed, ok := result.Claim().(proof.Listed)
	if !ok || !bytes.Equal(listed.Subject.From, from) || len(listed.Entries) != len(entries) {
		return fmt.Errorf("list of %d keys from %x: the proof is about %q with %d keys", len(entries), from, result.Subject(), len(listed.Entries))
	}
	for i, e := range entries {
		if have := listed.Entries[i]; !bytes.Equal(have.Key, e.Key) || have.Value != record.IDOf(e.Value) {
			return fmt.Errorf("key %x: the proof has key %x there, with value %v", e.Key, have.Key, have.Value)
		}
	}
	return nil
}

func (p *gravenPeer) Close() error { return p.store.Close() }
