package object

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/testkit/retentiontest"
)

type vectors struct {
	Meta, Invalid                    []string
	Unknown, Default, DefaultUnknown string
	Names                            []struct {
		Key  []byte
		N    uint64
		Name string
	}
}

func readVectors(t testing.TB) (v vectors) {
	text, err := os.ReadFile("../../../../testdata/format/s3/objects.json")
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if err != nil || len(v.Meta) == 0 || len(v.Invalid) == 0 || len(v.Names) == 0 {
		t.Fatalf("the vectors are incomplete: %v", err)
	}
	return v
}

func TestVectors(t *testing.T) {
	v := readVectors(t)
	for _, text := range v.Meta {
		if m, err := ParseMeta([]byte(text)); err != nil || string(m.Encode()) != text {
			t.Errorf("%s is written again as %s, %v", text, m.Encode(), err)
		}
	}
	if _, err := ParseMeta([]byte(v.Unknown)); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("a later version: %v", err)
	}
	for _, text := range v.Invalid {
		if _, err := ParseMeta([]byte(text)); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, n := range v.Names {
		e := ledger.Entry{Key: n.Key, N: n.N}
		key, named := scopeOf(e).VersionKey()
		if string(hiddenKey(e)) != n.Name || scopeOf(e).Check() != nil || named && key != string(n.Key) {
			t.Errorf("version %d of %.20q is named %.80q, expected %.80q", n.N, n.Key, hiddenKey(e), n.Name)
		}
	}
}

func TestDefaultVectors(t *testing.T) {
	v, f := readVectors(t), retentiontest.New(t, base.Options{})
	tx := &vault.Tx{}
	SetDefault(tx, Default{Mode: retention.Compliance, Days: 30})
	_, err := f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	if text, err := retentiontest.Get(f.Vault.View().In(record.SpaceSystem), "s3/default-retention"); string(text) != v.Default {
		t.Errorf("the default retention is stored as %s, %v", text, err)
	}
	tx = &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DefaultKey), vault.Bytes([]byte(v.DefaultUnknown)), vault.PutOptions{})
	_, err = f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	if _, err := Open(f.Vault).Default(); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("a later version: %v", err)
	}
}

// FuzzMeta checks that the parts of valid metadata are within the object.
func FuzzMeta(f *testing.F) {
	v := readVectors(f)
	for i, text := range append(v.Meta, v.Invalid...) {
		f.Add(text, i+2)
	}
	f.Fuzz(func(t *testing.T, text string, number int) {
		m, err := ParseMeta([]byte(text))
		if offset, size, ok := m.Part(number); err == nil && ok && (offset < 0 || size < 0 || offset+size > m.Size) {
			t.Errorf("part %d has %d bytes at %d, in an object of %d", number, size, offset, m.Size)
		}
	})
}
