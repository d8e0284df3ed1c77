package check_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/fsx"
	"graven/internal/maintenance/check"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// checkWithFault checks an intact vault on a disk whose calls may fail.
func checkWithFault(t *testing.T, mem *fsx.Mem, fault func(fsx.Call) error) (*check.Report, error) {
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(fsx.Fault(fsx.ReadOnly(mem), fault), 4), o)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	return check.Run(t.Context(), store, "main", check.Options{})
}

func TestADiskErrorIsNoDamage(t *testing.T) {
	tally.FromCI(t)
	mem := manyBatches(t)
	var mu sync.Mutex
	lastOfKind := map[string]string{} // one file that is read, for each folder of the vault
	_, err := checkWithFault(t, mem, func(c fsx.Call) error {
		mu.Lock()
		defer mu.Unlock()
		if parts := strings.Split(c.Name, "/"); c.Op == "read" && len(parts) > 2 {
			kind := strings.Join(parts[2:max(3, min(4, len(parts)-1))], "/")
			lastOfKind[kind] = max(lastOfKind[kind], c.Name)
		}
		return nil
	})
	if err != nil || len(lastOfKind) < 7 {
		t.Fatalf("the check has read %v: %v", lastOfKind, err)
	}
	for i, file := range append(slices.Sorted(maps.Values(lastOfKind)), "vaults/main/"+vaultdir.LogName(0)) {
		for j, op := range []string{"open", "read"} {
			if !tally.Chosen(i+j, tally.RareCases(2, 2, 1, 1)) {
				continue
			}
			report, err := checkWithFault(t, mem, func(c fsx.Call) error {
				if c.Op == op && c.Name == file {
					return fsx.ErrIO
				}
				return nil
			})
			switch {
			case report != nil && report.Damaged():
				t.Errorf("%s of %s fails, and the check finds damage: %v", op, file, report.Findings[0])
			case errors.Is(err, base.ErrDamaged), !errors.Is(err, fsx.ErrIO) && !strings.Contains(file, "/meta/host/"):
				t.Errorf("%s of %s fails, and the check ends with: %v", op, file, err)
			}
		}
	}
}
