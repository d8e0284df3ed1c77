package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// encryptedPeer is the embedded store with an encrypted class.
type encryptedPeer struct {
	plain    *gravenPeer
	subjects uint64 // among which Commit spreads its entries; 0: they have no data subject
}

const encryptedClass = "personal"

func openEncrypted(subjects uint64) func(ctx context.Context, dir string) (*encryptedPeer, error) {
	return func(ctx context.Context, dir string) (*encryptedPeer, error) {
		plain, err := openGraven(base.Options{})(ctx, dir)
		if err != nil {
			return nil, err
		}
		class := retention.Class{Name: encryptedClass, Mode: retention.Governance, Encrypt: true}
		if _, err := retentionadmin.New(plain.vault).SetClass(ctx, class, retention.Change{}); err != nil {
			return nil, errors.Join(err, plain.Close())
		}
		return &encryptedPeer{plain, subjects}, nil
	}
}

func (p *encryptedPeer) Commit(ctx context.Context, entries []Entry) error {
	if p.subjects == 0 {
		return p.CommitFor(ctx, entries, nil)
	}
	return p.CommitFor(ctx, entries, func(i int) uint64 { return binary.BigEndian.Uint64(entries[i].Key) % p.subjects })
}

func (p *encryptedPeer) CommitFor(ctx context.Context, entries []Entry, subject func(i int) uint64) error {
	tx := &vault.Tx{Class: encryptedClass}
	for i, e := range entries {
		value := vault.Bytes(e.Value)
		if subject != nil {
			value = value.Encrypted("", strconv.FormatUint(subject(i), 10))
		}
		tx.Put(e.Key, value, vault.PutOptions{})
	}
	_, err := p.plain.vault.Commit(ctx, tx)
	return err
}

func (p *encryptedPeer) Shred(ctx context.Context, subject uint64) (values uint64, err error) {
	r, err := retentionadmin.New(p.plain.vault).Shred(ctx, retention.ShredRequest{DataSubject: fmt.Sprint(subject)})
	if err != nil {
		return 0, err
	}
	for _, k := range r.Shredded {
		values += k.Values
	}
	return values, nil
}

func (p *encryptedPeer) Get(ctx context.Context, key []byte) ([]byte, error) {
	return p.plain.Get(ctx, key)
}

func (p *encryptedPeer) Close() error { return p.plain.Close() }
