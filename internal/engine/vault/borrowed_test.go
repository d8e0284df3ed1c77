package vault_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// lender is a Signer without a memory. When it is gone it still says that it is ready: that is how it
// looks when a signer ends between the two.
type lender struct {
	log      *proof.Signer
	cosigner *proof.Cosigner
	gone     atomic.Bool
}

func (l *lender) Ready() error { return nil }

func (l *lender) VKeys() ([]string, error) { return []string{l.cosigner.VKey(), l.log.VKey()}, nil }

func (l *lender) SignCheckpoint(key proof.VKey, head proof.Checkpoint, seconds uint64, _ func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error) {
	if l.gone.Load() {
		return nil, base.ErrNoSigner
	}
	if key.Type() == proof.TypeMLDSA44 {
		sig, err := l.cosigner.Sign(head, seconds)
		return sig.Sig, err
	}
	note, err := l.log.SignCheckpoint(head)
	if err != nil {
		return nil, err
	}
	n, err := proof.ParseNote(note)
	return n.Sigs[0].Sig, err
}

func (l *lender) SignDocument(proof.VKey, []byte) (record.Sig, error) {
	return record.Sig{}, errors.New("not tried here")
}

// lent is a vault whose keys are with a lender.
func lent(t *testing.T) (*fsx.Mem, *lender) {
	t.Helper()
	mem := fsx.NewMem()
	s, err := vaulttest.Create(context.Background(), vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	l := &lender{}
	text := func(name string) string {
		return strings.TrimSuffix(string(vaulttest.ReadAll(mem, "vaults/main/"+name)), "\n")
	}
	if l.log, err = proof.NewSigner(text(vaultdir.LogKey)); err != nil {
		t.Fatal(err)
	}
	if l.cosigner, err = vaultdir.NewCosigner(text(vaultdir.CosignerKey)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(mem.Remove("vaults/main/"+vaultdir.LogKey), mem.Remove("vaults/main/"+vaultdir.CosignerKey)); err != nil {
		t.Fatal(err)
	}
	return mem, l
}

// TestDurableUnsigned: a group that is durable when the signer goes is seen by nobody, keeps nobody
// waiting, and is signed when the signer is back, or by the next open.
func TestDurableUnsigned(t *testing.T) {
	mem, l := lent(t)
	host := vaulttest.ScriptHost(mem, 2)
	host.Now = time.Now
	host.After = func(d time.Duration) <-chan time.Time { return time.After(d / 50) } // patience ends soon
	open := func() (*store.Store, *vault.Vault) {
		t.Helper()
		// The vault was created by a scripted clock, so a snapshot is overdue. Its record would come between the commits.
		s, err := vaulttest.Open(context.Background(), host, base.Options{Signer: l, SnapshotEvery: -1})
		if err != nil {
			t.Fatal(err)
		}
		v, err := s.Vault(context.Background(), "main")
		if err != nil {
			t.Fatal(err)
		}
		return s, v
	}
	commit := func(v *vault.Vault, key string) (*vault.Receipt, error) {
		tx := &vault.Tx{ID: key}
		tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
		return v.Commit(context.Background(), tx)
	}
	s, v := open()
	if _, err := commit(v, "before"); err != nil {
		t.Fatal(err)
	}
	size := v.View().Size()
	l.gone.Store(true)
	if _, err := commit(v, "caught"); !errors.Is(err, base.ErrUnknown) || !errors.Is(err, base.ErrNoSigner) {
		t.Errorf("durable and not signed: %v", err)
	}
	for _, key := range []string{"later", "caught"} {
		if _, err := commit(v, key); !errors.Is(err, base.ErrNoSigner) || errors.Is(err, base.ErrUnknown) {
			t.Errorf("%s, behind it: %v", key, err)
		}
	}
	if _, err := v.View().Get([]byte("caught")); v.View().Size() != size || !errors.Is(err, base.ErrNotFound) {
		t.Errorf("size %d, was %d; what is not signed: %v", v.View().Size(), size, err)
	}
	l.gone.Store(false)
	for end := time.Now().Add(time.Minute); v.View().Size() == size && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	r, err := commit(v, "caught")
	if err != nil || !r.Replayed || r.Seq != size {
		t.Fatalf("when the signer is back: %+v, %v", r, err)
	}
	if _, err := commit(v, "after"); err != nil {
		t.Fatal(err)
	}

	l.gone.Store(true)
	if _, err := commit(v, "last"); !errors.Is(err, base.ErrUnknown) {
		t.Errorf("durable and not signed: %v", err)
	}
	size = v.View().Size()
	if err := s.Close(); err != nil {
		t.Errorf("it ends all the same: %v", err)
	}
	l.gone.Store(false)
	s, v = open()
	if r, err := commit(v, "last"); err != nil || !r.Replayed || r.Seq != size {
		t.Errorf("after the next open: %+v, %v", r, err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
