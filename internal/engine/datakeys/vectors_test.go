package datakeys

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

func TestVectors(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/format/retention/keyring.json")
	if err != nil {
		t.Fatal(err)
	}
	var v struct {
		Vault, KeyID, DataKey, ExternalKey, Batch string
		Masters                                   []string
	}
	var vault record.VaultID
	var id encryption.KeyID
	var external secret
	if err := json.Unmarshal(text, &v); err != nil || len(v.Masters) != 2 || !unhex(vault[:], v.Vault) || !unhex(id[:], v.KeyID) || !unhex(external[:], v.ExternalKey) {
		t.Fatalf("the vectors cannot be read: %v", err)
	}
	ring := func(master, batch string) *Ring {
		dir := fsx.NewDir(fsx.NewMem(), fsx.VaultRules()).Sub(Folder)
		if err := errors.Join(dir.Replace(masterFile, []byte(master)), dir.Replace(BatchOf(id).file(), []byte(batch))); err != nil {
			t.Fatal(err)
		}
		return New(Config{
			Dir: dir, Vault: vault, Options: base.Options{MasterKey: func(record.VaultID) ([32]byte, error) { return external, nil }},
			Shredded: func(encryption.KeyID) (*retention.ErasedError, error) { return nil, nil },
		})
	}
	for _, master := range v.Masters {
		r := ring(master, v.Batch)
		if key, err := r.Key(id); err != nil || hex.EncodeToString(key.Secret[:]) != v.DataKey {
			t.Fatalf("the data key is %x, %v", key, err)
		}
		_, err := r.Key(BatchOf(id).key(1))
		if erased, is := errors.AsType[*retention.ErasedError](err); !is || erased.Seq != 17 {
			t.Errorf("the shredded key gives %v", err)
		}
		if b, err := r.read(r.Dir, BatchOf(id)); err != nil || string(b.encode(vault)) != v.Batch {
			t.Errorf("the batch is not written as it was read: %v", err)
		}
		for _, newer := range []*Ring{ring(strings.Replace(master, "key 1", "key 2", 1), v.Batch), ring(master, strings.Replace(v.Batch, "ring 1", "ring 2", 1))} {
			if _, err := newer.Key(id); !errors.Is(err, retention.ErrNoKey) {
				t.Errorf("a file of version 2 gives %v", err)
			}
		}
	}
}
