package main

import (
	"os"
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestKeyringStatusCountsKeys(t *testing.T) {
	tally.FromCI(t)
	setup := []string{"put a $FILE --class people --data-subject ann", "put b $FILE --class people --data-subject bob", "shred --data-subject ann"}
	inStoreAndServer(t, setup, func(v adminVault, _ bool) {
		v.as("carol", cli.ExitOK, "keyring status", "readable: 1 data key\n", "erased: 1 data key; classes people")
		v.as("carol", cli.ExitOK, "hold confirm", "seq=")
	})
}

func TestDrillAsksTheSignerOnlyForItsKeys(t *testing.T) {
	t.Parallel()
	s, other, dir := newScratchStore(t), newScratchStore(t), t.TempDir()
	keys, socket := filepath.Join(dir, "keys"), filepath.Join(dir, "s")
	moveKeys(t, s.dir, keys)
	startSigner(t, keys, socket)
	before, err := os.ReadFile(filepath.Join(keys, "heads"))
	cli.Must(err)
	drill := func(of scratchStore, code int, text string) {
		of.wantRun(of.ok("", "backup", "-", "--ledger-only"), []string{"restore", "-", "--drill", "--drill-dir", dir, "--signer-socket", socket}, code, text)
	}
	drill(s, cli.ExitOK, "log key fits: the signer lists it")
	drill(other, cli.ExitDamage, "neither the backups nor the signer have it")
	if after, err := os.ReadFile(filepath.Join(keys, "heads")); string(after) != string(before) {
		t.Errorf("the signer's heads have changed: %v", err)
	}
}
