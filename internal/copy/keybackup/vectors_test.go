package keybackup

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

func TestVectors(t *testing.T) {
	t.Parallel()
	var v struct {
		RecoveryKey, Vault, VKey, KeyID, DataKey, ShreddedID string
		Files                                                map[string]string
	}
	if err := json.Unmarshal(must(os.ReadFile("../../../testdata/format/keybackup/backup.json")), &v); err != nil {
		t.Fatal(err)
	}
	ctx, ids, d := t.Context(), must(ParseIdentities([]byte(v.RecoveryKey))), vaultFiles{&memory{files: v.Files}, v.Vault}
	for name, text := range v.Files {
		v.Files[name] = "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
		if f := must(d.read(ctx, strings.TrimPrefix(name, v.Vault+"/"))); !f.intact || string(f.encode()) != text {
			t.Errorf("%s is not written as it was read", name)
		}
	}
	f, vkey := must(d.read(ctx, datakeys.KeyBackupState)), must(proof.ParseVKey(v.VKey))
	st := stateOf(f)
	head := must(proof.OpenCheckpoint([]byte(st.Checkpoints[vkey.Name()]), vkey))
	if string(must(json.Marshal(st))) != f.line || st.Keys != (position{head.Size, head.Root.String()}) || !ids.among(st.Recipients) {
		t.Errorf("the state is read as %+v", st)
	}
	if (&restorer{ids: ids}).openSigningKey(must(d.read(ctx, signingFile(v.VKey))), v.VKey) == "" {
		t.Error("the signing key does not fit")
	}

	id := must(encryption.ParseKeyID(v.KeyID))
	ring := datakeys.New(datakeys.Config{
		Dir: fsx.NewDir(fsx.NewMem(), fsx.VaultRules()).Sub(datakeys.Folder), Vault: record.VaultID(must(hex.DecodeString(v.Vault))), Rand: rand.Reader,
		Shredded: func(encryption.KeyID) (*retention.ErasedError, error) { return nil, nil },
	})
	batch := must(d.read(ctx, batchFile(datakeys.BatchOf(id))))
	if err := ring.Import(datakeys.BatchOf(id), append(must(ids.open(batch.line)), batch.rest...)); err != nil || hex.EncodeToString(must(ring.Key(id)).Secret[:]) != v.DataKey {
		t.Errorf("the data key differs: %v", err)
	}
	if _, err := ring.Key(must(encryption.ParseKeyID(v.ShreddedID))); !errors.Is(err, retention.ErrErased) {
		t.Errorf("the shredded key gives %v", err)
	}

	v.Files[f.name] = f.header("2") + "\n" + f.line + "\n"
	if _, err := d.read(ctx, datakeys.KeyBackupState); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("version 2 gives %v", err)
	}
}
