package vault_test

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestPlacesOfValues reads values through the places that the index has of them since its
// version 2, while their blocks are open, sealed, and one of them damaged. In a vault of
// version 1, which stays one, there are none.
func TestPlacesOfValues(t *testing.T) {
	for version := uint64(1); version <= 2; version++ {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { vaulttest.Small(g); g.Index = version })
		want := map[string]string{}
		for i := range 40 {
			key, value := fmt.Sprintf("k%02d", i), fmt.Sprintf("value %d", i%30) // the last repeat what earlier runs have
			s.Group(vaulttest.Put(key, value))
			want[key] = value
			if i%4 == 3 {
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			}
		}
		want["chunked"] = strings.Repeat("0123456789", 25)
		s.Group(s.Stage("chunked", want["chunked"]))
		read := func(v *vault.Vault) (placed int) {
			t.Helper()
			for key, value := range want {
				e, err := v.View().Get([]byte(key))
				if err != nil {
					t.Fatal(err)
				}
				if e.Place != nil {
					placed++
				}
				if got := valueOf(t, v, e); got != value {
					t.Errorf("version %d: %s is %q, wanted %q", version, key, got, value)
				}
			}
			return placed
		}
		if placed := read(s.Vault); (placed >= 20) != (version == 2) || placed > 30 {
			t.Errorf("version %d: %d values have a place", version, placed)
		}
		s.Close()
		for _, f := range vaulttest.FilesBelow(t, mem, "vaults/main/index/keys") {
			if line := string(vaulttest.ReadAll(mem, f)); !strings.HasPrefix(line, fmt.Sprintf("graven index %d ", version)) {
				t.Errorf("%s begins with %.20q", f, line)
			}
		}
		store, v := vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
		read(v)
		damageValue(t, v, mem, "value 3")
		e, err := v.View().Get([]byte("k03"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.View().Value(e); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("version %d: a damaged value is read: %v", version, err)
		}
		if err := v.Ledger().Blocks.WriteHealed(e.Value, []byte("value 3")); err != nil {
			t.Fatal(err)
		}
		read(v)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// valueOf reads a value of a few bytes.
func valueOf(t *testing.T, v *vault.Vault, e ledger.Entry) string {
	t.Helper()
	value, err := v.View().Value(e)
	if err != nil {
		t.Fatal(err)
	}
	b, err := value.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// damageValue changes a byte of a value in the block that has it.
func damageValue(t *testing.T, v *vault.Vault, mem *fsx.Mem, value string) {
	t.Helper()
	for _, f := range vaulttest.FilesBelow(t, mem, path.Join("vaults", v.Ledger().Name, "blocks")) {
		b := vaulttest.ReadAll(mem, f)
		if at := strings.Index(string(b), value+"\n"); at >= 0 {
			vaulttest.Overwrite(t, mem, f, int64(at), []byte{b[at] ^ 1})
		}
	}
}
