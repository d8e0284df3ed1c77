package host_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

const mainVault = "vaults/main/"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create makes a store with small limits, as the host's operator does: outside the guest.
func create(t testing.TB, disk fsx.Disk) {
	t.Helper()
	vaulttest.NewScript(t, disk, vaulttest.Small).Close()
}

// signer holds the keys that the guest cannot read.
type signer struct {
	log      *proof.Signer
	cosigner *proof.Cosigner
	author   *proof.MessageSigner
}

func newSigner(disk fsx.Disk) (*signer, error) {
	key := func(name string) string {
		return strings.TrimSpace(string(vaulttest.ReadAll(disk, mainVault+"meta/keys/priv/"+name)))
	}
	log, err1 := proof.NewSigner(key("log.skey"))
	cosigner, err2 := proof.NewCosigner(key("cosigner.skey"))
	author, err3 := proof.NewMessageSigner(key("log.skey"))
	return &signer{log, cosigner, author}, errors.Join(err1, err2, err3)
}

func (s *signer) Ready() error { return nil }

func (s *signer) VKeys() ([]string, error) {
	if s.cosigner == nil {
		return []string{s.log.VKey()}, nil
	}
	return []string{s.log.VKey(), s.cosigner.VKey()}, nil
}

func (s *signer) SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, _ func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error) {
	if key.String() != s.log.VKey() {
		sig, err := s.cosigner.Sign(head, seconds)
		return sig.Sig, err
	}
	text, err := s.log.SignCheckpoint(head)
	if err != nil {
		return nil, err
	}
	note, err := proof.ParseNote(text)
	if err != nil {
		return nil, err
	}
	return note.Sigs[0].Sig, nil
}

func (s *signer) SignDocument(_ proof.VKey, message []byte) (record.Sig, error) {
	return s.author.Sign(message)
}

// guest is the real engine on the port. The host must refuse it nothing.
type guest struct {
	host  *host.Host
	store *store.Store
	vault *vault.Vault

	mu      sync.Mutex // guards refused
	refused []error
}

// startGuest opens a store through a new host. after, if not nil, runs after each message.
func startGuest(disk fsx.Disk, keys *signer, h base.Host, o base.Options, after func(port.Op)) (g *guest, err error) {
	g = &guest{}
	g.host = host.New(disk, host.Options{Report: func(err error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.refused = append(g.refused, err)
	}})
	h.Disk, err = port.NewDisk(func(op port.Op, a, b int64, in, out []byte) int64 {
		result := g.host.Call(op, a, b, in, out)
		if after != nil {
			after(op)
		}
		return result
	})
	o.Signer = keys
	if err == nil {
		g.store, err = vaulttest.Open(context.Background(), h, o)
	}
	if err == nil {
		g.vault, err = g.store.Vault(context.Background(), "main")
	}
	return g, errors.Join(err, errors.Join(g.refused...))
}

func (g *guest) close() error {
	return errors.Join(g.store.Close(), g.host.Close(), errors.Join(g.refused...))
}

// story uses every way in which the engine changes its files, and tells ack of each receipt.
func story(t testing.TB, v *vault.Vault, ack func(vaulttest.Acknowledged)) {
	s := &vaulttest.Script{T: t, Vault: v}
	commit := func(txs ...*vault.Tx) {
		for _, r := range s.Group(txs...) {
			line, err := v.View().Record(r.Seq)
			must(t, err)
			ack(vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Origin: v.Origin(), Size: r.Size, Root: r.Root}})
		}
	}
	commit(vaulttest.Put("a", "first"))
	commit(vaulttest.Put("a", "second", "b", "first"), vaulttest.Wide("w", 6))
	commit(s.Stage("big", strings.Repeat("0123456789", 25)))
	for i := range 17 {
		commit(vaulttest.Put(fmt.Sprint("key", i), strings.Repeat("v", 50)+fmt.Sprint(i)))
		if i%7 == 6 {
			s.Settle()
		}
	}
	s.Snap() // seals the open blocks by copying them
	commit(vaulttest.Del("b"), vaulttest.Put("z", "last"))
}
