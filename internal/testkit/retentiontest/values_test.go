package retentiontest

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

const valueLimit = 256 << 10

func TestEncryptedValuesReadAsBefore(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "1y", retention.Compliance, true)
	var entries []ledger.Entry
	var values [][]byte
	for _, size := range []int{0, 1, 17, valueLimit - encryption.Overhead, valueLimit - encryption.Overhead + 1, valueLimit, valueLimit + 1, 8<<20 + 5} {
		key, want := fmt.Sprint(size), make([]byte, size)
		rand.Read(want)
		f.Put(key, want, "people", "ann")
		f.reads(key, want)
		w := f.Vault.View()
		e, err := w.Get([]byte(key))
		f.Must(err)
		v, err := w.Value(e)
		f.Must(err)
		if v.Size() != uint64(size) || e.Size != uint64(size)+encryption.Overhead {
			t.Errorf("a value of %d bytes has size %d, and its entry %d", size, v.Size(), e.Size)
		}
		for _, off := range []int{0, 1, 15, 16, 8<<20 - encryption.Overhead - 3, size - 3, size, size + 1} {
			if off < 0 {
				continue
			}
			got := make([]byte, 40)
			n, err := v.ReadAt(got, int64(off))
			if part := want[min(off, size):min(off+40, size)]; !bytes.Equal(got[:n], part) || (n < 40) != (err == io.EOF) {
				t.Errorf("size %d, offset %d: read %x, %v; expected %x", size, off, got[:n], err, part)
			}
		}
		if record.IDOf(v.Key().Encrypt(want)) != e.Value {
			t.Errorf("size %d: the value's key does not lead from the plaintext to the id in the ledger", size)
		}
		entries, values = append(entries, e), append(values, want)
	}
	f.Must(f.Vault.View().ReadValues(entries, func(i int, value []byte) error {
		if !bytes.Equal(value, values[i]) {
			t.Errorf("ReadValues gives other bytes for %s", entries[i].Key)
		}
		return nil
	}))
	f.check()
}

func TestRetriesCompareThePlaintext(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "1h", retention.Compliance, true)
	for _, size := range []int{5, valueLimit, 2 * valueLimit} {
		commit := func(fill byte, subject string) (*vault.Receipt, error) {
			c, err := f.Vault.StageFor(t.Context(), iotest.HalfReader(bytes.NewReader(bytes.Repeat([]byte{fill}, size))), "people")
			f.Must(err)
			defer c.Discard()
			if c.Size() != uint64(size) || c.ID() != record.IDOf(bytes.Repeat([]byte{fill}, size)) {
				t.Errorf("a staged value of %d bytes does not describe its plaintext", size)
			}
			tx := &vault.Tx{ID: fmt.Sprint("id ", size), Class: "people", DataSubject: subject}
			tx.Put(fmt.Append(nil, size), c, vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
			return f.Vault.Commit(t.Context(), tx)
		}
		first, err := commit('a', "ann")
		f.Must(err)
		f.Clock.Pass(30 * time.Minute) // so that new values get another data key
		f.Reopen()
		if again, err := commit('a', "ann"); err != nil || !again.Replayed || again.Seq != first.Seq || again.Root != first.Root {
			t.Errorf("size %d: a retry gives %+v, %v", size, again, err)
		}
		for _, other := range []struct {
			fill    byte
			subject string
		}{{'b', "ann"}, {'a', "bob"}} {
			if _, err := commit(other.fill, other.subject); !errors.Is(err, base.ErrConflict) {
				t.Errorf("size %d: the id with %+v gives %v", size, other, err)
			}
		}
	}
	f.check()
}

// The policy lets only one actor write, with a signature. The vault's bookkeeping needs none.
func TestSignedWritesAreEncrypted(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), New(t, base.Options{})
	keys, err := proof.GenerateKeys("clerk", rand.Reader)
	f.Must(err)
	signer, err := proof.NewMessageSigner(keys.Log.SKey)
	f.Must(err)
	sign := func(vault record.VaultID, req record.ID) (record.Sig, error) {
		return signer.Sign(record.SigMessage(vault, req))
	}
	policy, number := f.Vault.Policy()
	policy.Actors, policy.Refuse = []record.PolicyActor{{Actor: "clerk", Keys: []string{keys.Log.VKey}}}, true
	_, err = f.Vault.SetPolicy(ctx, policy, number)
	f.Must(err)

	class := retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}
	if _, err := retentionadmin.New(f.Vault).SetClass(ctx, class, By); !errors.Is(err, base.ErrDenied) {
		t.Fatalf("an unknown actor sets a class: %v", err)
	}
	clerk := retention.Change{Actor: "clerk", Sign: sign}
	_, err = retentionadmin.New(f.Vault).SetClass(ctx, class, clerk)
	f.Must(err)
	tx := &vault.Tx{Actor: "clerk", Sign: sign, Class: "people"}
	tx.Put([]byte("a"), vault.Bytes([]byte("of ann")).Encrypted("", "ann"), vault.PutOptions{})
	tx.Put([]byte("b"), vault.Bytes([]byte("of bob")).Encrypted("", "bob"), vault.PutOptions{})
	_, err = f.Vault.Commit(ctx, tx)
	f.Must(err)
	r, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "ann", Change: clerk})
	f.Must(err)
	f.erased("a", r.Shredded[0].Seq)
	f.reads("b", []byte("of bob"))

	forged := &vault.Tx{}
	forged.In(record.SpaceSystem)
	forged.Put([]byte("retention/clock/behind"), vault.Bytes([]byte(`{"v":1}`)), vault.PutOptions{})
	if _, err := f.Vault.Commit(ctx, forged); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a caller writes the vault's bookkeeping: %v", err)
	}
	f.check()
}

func TestWritesThatAreRefused(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), New(t, base.Options{})
	if _, err := f.TryPut("k", []byte("v"), "", "ann"); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a data subject in a vault without retention: %v", err)
	}
	f.Class("later", "1d", retention.Governance, false)
	if _, err := f.TryPut("k", []byte("v"), "later", "ann"); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a data subject in a class that is not encrypted: %v", err)
	}
	staged, err := f.Vault.StageBytes(ctx, make([]byte, 2*valueLimit), "later")
	f.Must(err)
	defer staged.Discard()
	f.Class("later", "1d", retention.Governance, true)
	tx := &vault.Tx{Class: "later"}
	tx.Put([]byte("k"), staged, vault.PutOptions{})
	if _, err := f.Vault.Commit(ctx, tx); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a value that was staged in clear text: %v", err)
	}
	_, err = retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "later", Keep: retention.Period{Seconds: 86400}, Mode: retention.Governance, Encrypt: true, Closed: true}, By)
	f.Must(err)
	if _, err := f.TryPut("k", []byte("v"), "later", ""); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a closed class: %v", err)
	}
	if _, err := f.Vault.View().Get([]byte("k")); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("a refused write left its key: %v", err)
	}
}

// Release 0.1.0 let programs write any key of the system space.
func TestKeysThatLookLikeFacts(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte("retention/class/mine"), vault.Bytes([]byte("anything")), vault.PutOptions{})
	_, err := f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	f.check()
	_, err = retentionadmin.New(f.Vault).SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance}, By)
	if policy, _ := f.Vault.Policy(); !errors.Is(err, base.ErrInvalid) || len(policy.Classes) != 1 {
		t.Errorf("retention is switched on over such a key: %v", err)
	}
}
