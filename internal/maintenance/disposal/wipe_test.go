package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"graven"
	"graven/internal/engine/vaultdir"
	"graven/internal/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/record/retention"
)

func warns(r *retention.DisposeReport, of string) bool {
	return strings.Contains(strings.Join(r.Shred.Warnings, "\n"), of)
}

// Neither the vault nor its mirror keeps a disposed value in its write-ahead log, while both stay open and others write.
func TestNoCopyStaysInTheWriteAheadLog(t *testing.T) {
	f := fixtureWithWAL(t, 1<<20).expire() // the writer would reuse smaller files, and hide a missing wipe
	m := f.on(fsx.NewMem())
	f.Must(f.syncTo(m))
	var writers sync.WaitGroup
	writers.Go(func() {
		for i := range 50 {
			tx := &graven.Tx{}
			tx.Put(fmt.Append(nil, "other/", i), graven.Bytes([]byte("x")), graven.PutOptions{})
			if _, err := f.Vault.Commit(ctx, tx); err != nil {
				t.Error(err)
			}
		}
	})
	r := f.dispose(false)
	writers.Wait()
	if len(r.Disposed) == 0 || len(r.Pending) > 0 || warns(r, "not encrypted") {
		t.Fatalf("the report is %+v with the warnings %q", r, r.Shred.Warnings)
	}
	f.sound()
	f.Must(f.syncTo(m))
	m.sound()
}

// Bytes that recovery has set aside may be the last copy of something else. They stay, and the report says so.
func TestReportNamesBytesThatWereSetAside(t *testing.T) {
	f := expired(t)
	f.Must(vaultdir.SetAside(f.engine().Ledger().Dir, "wal", text("gone/p0", 700)))
	if r := f.dispose(false); !warns(r, vaultdir.CutFolder) {
		t.Errorf("the warnings are %q", r.Shred.Warnings)
	}
	if kept := f.files(vaultdir.CutFolder); len(kept) != 1 || len(retentiontest.Files(t, f.Disk)[kept[0]]) != 700 {
		t.Errorf("the files that were set aside are now %q", kept)
	}
}

// A mirror has no report, so it logs the warning, once for each disposal.
func TestMirrorWarnsOfBytesThatWereSetAside(t *testing.T) {
	f := expired(t)
	m := f.on(fsx.NewMem())
	var logged bytes.Buffer
	m.Options.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	f.Must(f.syncTo(m))
	f.Must(vaultdir.SetAside(fsx.NewDir(m.Disk, fsx.Rules{{Pattern: folder + vaultdir.CutFolder + "/*", Verbs: fsx.Publish}}).Sub("vaults/main"), "wal", text("gone/p0", 700)))
	f.dispose(false)
	f.Must(errors.Join(f.syncTo(m), f.syncTo(m), m.Store.Close()))
	if n := strings.Count(logged.String(), vaultdir.CutFolder); n != 1 {
		t.Errorf("the mirror warns %d times: %s", n, &logged)
	}
}
