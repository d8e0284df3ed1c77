package backup_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/pipeline"
)

// restoreWith returns the report and the ledger's files as text.
func restoreWith(t *testing.T, workers int, from fsx.Disk) (string, error) {
	t.Helper()
	ctx, disk := pipeline.WithWorkers(t.Context(), workers), fsx.NewMem()
	store, err := vaulttest.OpenForRestore(ctx, vaulttest.ScriptHost(disk, 3), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	report, err := backup.Restore(ctx, store, backup.In(from), backup.RestoreOptions{})
	if err == nil {
		return fmt.Sprint(*report, vaulttest.LedgerOf(t, disk)), nil
	}
	if left, _ := disk.ReadDir(vaultdir.VaultsName); len(left) > 0 {
		t.Errorf("a failed restore leaves %v", left)
	}
	return err.Error(), err
}

// The first backup is intact. The others have two damaged files, and half of them a manifest that was made to fit.
func TestRestoreWorkersAgree(t *testing.T) {
	s, intact := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	s.Backup(intact, backup.Options{})
	s.Close()
	files := slices.Concat(vaulttest.FilesUnder(t, intact, "blocks"), vaulttest.FilesUnder(t, intact, "log"))
	for seed := range tally.MixedSeeds(1, uint64(tally.RareCases(9, 9, 40, 400))) {
		d, order := intact.Clone(), rand.New(rand.NewPCG(seed, 0)).Perm(len(files))
		hurt := []string{files[order[0]], files[order[1]]}
		damaged, forged := seed > 0, seed%2 == 1
		if damaged {
			vaulttest.Hurt(t, d, hurt[0])
			vaulttest.Hurt(t, d, hurt[1])
		}
		if forged {
			resign(t, d, func(*backup.Manifest) {})
		}
		want, err := restoreWith(t, 1, d)
		if damaged != errors.Is(err, base.ErrDamaged) || damaged != (err != nil) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if first := slices.Min(hurt); damaged && !forged && !strings.Contains(want, first+" of the backup") {
			t.Errorf("seed %d: %v; expected an error about %s", seed, err, first)
		}
		for _, workers := range []int{2, 16} {
			if got, _ := restoreWith(t, workers, d); got != want {
				t.Errorf("seed %d, %d workers: %.300s; with one: %.300s", seed, workers, got, want)
			}
		}
	}
}

// Only the comparison with the manifest can notice this, because the files are those of an intact vault.
func TestRestoreWorkersCompareTheLastFile(t *testing.T) {
	s, d := vaulttest.BackedUpVault(t, fsx.NewMem()), fsx.NewMem()
	s.Backup(d, backup.Options{})
	s.Close()
	last := slices.Max(vaulttest.FilesUnder(t, d, "log"))
	vaulttest.Hurt(t, d, last)
	resign(t, d, func(*backup.Manifest) {})
	vaulttest.Hurt(t, d, last) // flips the bit back
	for _, workers := range []int{1, 2, 16} {
		if got, err := restoreWith(t, workers, d); err == nil || !strings.Contains(got, last+" of the backup") {
			t.Errorf("%d workers: %v", workers, err)
		}
	}
}
