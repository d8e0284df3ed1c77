package graven

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/record"
)

// TestPlacesOfValues reads values through the places that the index has of them since its
// version 2, while their blocks are open, sealed, and one of them damaged. In a vault of
// version 1, which stays one, there are none.
func TestPlacesOfValues(t *testing.T) {
	for version := uint64(1); version <= 2; version++ {
		mem := fsx.NewMem()
		s := newScript(t, mem, func(g *record.Genesis) { small(g); g.Index = version })
		want := map[string]string{}
		for i := range 40 {
			key, value := fmt.Sprintf("k%02d", i), fmt.Sprintf("value %d", i%30) // the last repeat what earlier runs have
			s.group(put(key, value))
			want[key] = value
			if i%4 == 3 {
				if err := s.vault.publisher.settle(); err != nil {
					t.Fatal(err)
				}
			}
		}
		want["chunked"] = strings.Repeat("0123456789", 25)
		s.group(s.stage("chunked", want["chunked"]))
		read := func(v *Vault) (placed int) {
			t.Helper()
			for key, value := range want {
				e, err := v.View().Get([]byte(key))
				if err != nil {
					t.Fatal(err)
				}
				if e.place != nil {
					placed++
				}
				if got := valueOf(t, v, e); got != value {
					t.Errorf("version %d: %s is %q, wanted %q", version, key, got, value)
				}
			}
			return placed
		}
		if placed := read(s.vault); (placed >= 20) != (version == 2) || placed > 30 {
			t.Errorf("version %d: %d values have a place", version, placed)
		}
		s.close()
		for _, f := range filesBelow(t, mem, "vaults/main/index/keys") {
			if line := string(readAll(mem, f)); !strings.HasPrefix(line, fmt.Sprintf("graven index %d ", version)) {
				t.Errorf("%s begins with %.20q", f, line)
			}
		}
		store, v := openMain(t, mem, scriptOptions())
		read(v)
		damageValue(t, v, mem, "value 3")
		e, err := v.View().Get([]byte("k03"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.View().Value(e); !errors.Is(err, ErrDamaged) {
			t.Errorf("version %d: a damaged value is read: %v", version, err)
		}
		if err := v.ledger.blocks.WriteHealed(e.Value, []byte("value 3")); err != nil {
			t.Fatal(err)
		}
		read(v)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// valueOf reads a value of a few bytes.
func valueOf(t *testing.T, v *Vault, e Entry) string {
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
func damageValue(t *testing.T, v *Vault, mem *fsx.Mem, value string) {
	t.Helper()
	for _, f := range filesBelow(t, mem, path.Join("vaults", v.ledger.name, "blocks")) {
		b := readAll(mem, f)
		if at := strings.Index(string(b), value+"\n"); at >= 0 {
			overwrite(t, mem, f, int64(at), []byte{b[at] ^ 1})
		}
	}
}

// TestLineAt reads each op line of a transaction alone: of a wide one once its lines were read
// as a whole. A proof would not tell if this did not work, it would only take longer.
func TestLineAt(t *testing.T) {
	s := newScript(t, fsx.NewMem(), small)
	rs := s.group(wide("w", 6), put("k", "one"))
	for i, r := range rs {
		if line := s.vault.ledger.lineAt(r.Seq, 0); (line == nil) != (i == 0) {
			t.Errorf("transaction %d, before its lines were read: %q", i, line)
		}
		lines, err := s.vault.View().opLines(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		for op, want := range lines {
			if got := s.vault.ledger.lineAt(r.Seq, op); string(got) != string(want) {
				t.Errorf("transaction %d, op %d: %q, wanted %q", i, op, got, want)
			}
		}
		if line := s.vault.ledger.lineAt(r.Seq, len(lines)); line != nil {
			t.Errorf("transaction %d, an op that it does not have: %q", i, line)
		}
	}
	s.close()
}
