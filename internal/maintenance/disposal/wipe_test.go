package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

func warns(r *retention.DisposeReport, of string) bool {
	return strings.Contains(strings.Join(notice.Texts(r.Shred.Warnings), "\n"), of)
}

// Neither the vault nor its mirror keeps a disposed value in its write-ahead log, while both stay open and others write.
func TestNoCopyStaysInTheWriteAheadLog(t *testing.T) {
	f := fixtureWithWAL(t, 1<<20).expire() // the writer would reuse smaller files, and hide a missing wipe
	m := f.on(fsx.NewMem())
	f.Must(f.syncTo(m))
	var writers sync.WaitGroup
	writers.Go(func() {
		for i := range 50 {
			tx := &vault.Tx{}
			tx.Put(fmt.Append(nil, "other/", i), vault.Bytes([]byte("x")), vault.PutOptions{})
			if _, err := f.Vault.Commit(ctx, tx); err != nil {
				t.Error(err)
			}
		}
	})
	r := f.dispose(false)
	writers.Wait()
	if len(r.Disposed) == 0 || len(r.Pending) > 0 || warns(r, "not shredded") {
		t.Fatalf("the report is %+v with the warnings %q", r, r.Shred.Warnings)
	}
	f.sound()
	f.Must(f.syncTo(m))
	m.sound()
}

// Bytes that recovery has set aside may be the last copy of something else. They stay, and the report says so.
func TestReportNamesBytesThatWereSetAside(t *testing.T) {
	f := expired(t)
	f.Must(vaultdir.SetAside(f.Vault.Ledger().Dir, "wal", text("gone/p0", 700)))
	if r := f.dispose(false); !warns(r, vaultdir.CutFolder) {
		t.Errorf("the warnings are %q", r.Shred.Warnings)
	}
	if kept := f.files(vaultdir.CutFolder); len(kept) != 1 || len(retentiontest.Files(t, f.Disk)[kept[0]]) != 700 {
		t.Errorf("the files that were set aside are now %q", kept)
	}
}

func TestDamagedCopyOfADisposedBlockIsPending(t *testing.T) {
	f := expired(t)
	sealed := f.files("/sealed/")
	for _, name := range sealed {
		f.Must(vaultdir.SetAside(f.Vault.Ledger().Dir, path.Base(name), []byte("damaged")))
	}
	if r := f.dispose(true); r.Unfinished() != nil {
		t.Errorf("a dry run fails with %v", r.Unfinished())
	}
	r := f.dispose(false)
	gone := len(slices.DeleteFunc(slices.Clone(sealed), func(name string) bool { return len(f.files(name)) > 0 }))
	if gone == 0 || gone == len(sealed) || len(r.Pending) != gone || r.Unfinished() == nil || !strings.HasPrefix(r.Pending[0].File, vaultdir.CutFolder) {
		t.Fatalf("%d of %d blocks are gone, and these files are pending: %v", gone, len(sealed), r.Pending)
	}
	if again := f.dispose(false); len(again.Pending) != gone {
		t.Errorf("the next disposal reports %v", again.Pending)
	}
}

func TestShredFailsWhileTheKeyringHasTheKeys(t *testing.T) {
	f := expired(t)
	disk := f.Disk
	var broken atomic.Bool
	f.Disk = fsx.Fault(disk, func(c fsx.Call) error {
		if broken.Load() && c.Op == "rename" && strings.Contains(c.Name, datakeys.Folder) {
			return fs.ErrPermission
		}
		return nil
	})
	f.Reopen()
	broken.Store(true)
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
	if !errors.Is(err, retentionadmin.ErrKeysRemain) || len(r.Disposed) == 0 {
		t.Fatalf("the disposal returns %+v and %v", r, err)
	}
	if _, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{Expired: true, Change: retentiontest.By}); !errors.Is(err, retentionadmin.ErrKeysRemain) {
		t.Errorf("a later shred with nothing to do returns %v", err)
	}
	broken.Store(false)
	f.dispose(false)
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
