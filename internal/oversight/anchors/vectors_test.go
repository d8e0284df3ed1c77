package anchors

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/record"
	"graven/internal/format/stampkeys"
	"graven/internal/testkit/retentiontest"
)

// TestVectors reads stored values of version 1, and refuses those of a later version.
func TestVectors(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	for f.Vault.View().Size() < 11 {
		f.Put("a", nil, "", "")
	}
	plant := func(key []byte, name, version string) {
		text, err := os.ReadFile("../../../testdata/format/anchors/" + name)
		f.Must(err)
		tx := &vault.Tx{}
		tx.In(record.SpaceSystem)
		tx.Put(key, vault.Bytes(bytes.Replace(text, []byte(`"v":1`), []byte(`"v":`+version), 1)), vault.PutOptions{})
		_, err = f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	plant([]byte(stampkeys.Anchoring), "settings.json", "1")
	plant([]byte("timestamp/anchor/000000000000000b"), "anchor.json", "1")
	settings, _, err := settingsOf(f.Vault.View())
	f.Must(err)
	key, err := settings.VKey()
	f.Must(err)
	stored, err := Newest(f.Vault.View())
	f.Must(err)
	r, err := anchor.Verify([]byte(stored.Proof), []byte(stored.Checkpoint), anchor.Trust{Logs: []proof.VKey{key}})
	if err != nil || stored.Log != settings.Log || r.Index != stored.Index || r.Anchored.Size != stored.Size {
		t.Errorf("%+v proves %+v (%v)", stored, r, err)
	}
	plant(anchorKey(12), "anchor.json", "1")
	if _, err := Newest(f.Vault.View()); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("an anchor under another key: %v", err)
	}
	plant(anchorKey(13), "anchor.json", "2")
	if _, err := Newest(f.Vault.View()); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("version 2: %v", err)
	}
}
