package safeguards

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

// withDenials returns a vault, and a function that makes one of the store's files or folders unreadable.
func withDenials(t *testing.T) (f *retentiontest.Fixture, deny func(name string, err error)) {
	type denial struct {
		name string
		err  error
	}
	var denied atomic.Pointer[denial]
	f = retentiontest.New(t, base.Options{})
	f.Must(f.Store.Close())
	f.Disk = fsx.Fault(f.Disk, func(c fsx.Call) error {
		if d := denied.Load(); d != nil && c.Name == d.name && (c.Op == "open" || c.Op == "readdir" || c.Op == "stat" && strings.HasPrefix(c.Name, "removed/")) {
			return d.err
		}
		return nil
	})
	f.Reopen()
	return f, func(name string, err error) { denied.Store(&denial{name, err}) }
}

func TestAnUnreadableNoteFailsItsCheck(t *testing.T) {
	f, deny := withDenials(t)
	f.Must(recovery.NoteBackup(f.Vault, recovery.Copied, f.Vault.View().Size()))
	f.Must(recovery.NoteKeyBackup(f.Vault, f.Vault.VKeys()))
	for file, kinds := range map[string]string{
		"meta/host/last-backup": "backup", "meta/host/recovery-point": "backup key_backup", "meta/host/saved-keys": "key_backup",
		"meta/host/last-drill": "drill", "meta/host/scrub": "scrub", "meta/host": "scrub", "meta/host/other": "",
	} {
		for _, cause := range []error{fs.ErrPermission, fsx.ErrIO} {
			deny("vaults/main/"+file, cause)
			report := Assess(f.Vault, Situation{Now: f.Clock.Now()})
			var failed []string
			for _, c := range report.Checks {
				if c.State == failing && strings.Contains(c.Cause, cause.Error()) {
					failed = append(failed, c.Kind)
				}
			}
			expect(t, fmt.Sprint(file, ": ", cause), strings.Join(failed, " "), kinds)
			if slices.ContainsFunc(report.Lacks, func(l *ledgerpb.Lack) bool { return slices.Contains(failed, l.Kind) }) {
				t.Errorf("%s is taken for absent: %v", file, report.Lacks)
			}
		}
	}
	deny("vaults/main/meta/keys/priv/log.skey", fs.ErrPermission)
	if c := checkIn(Assess(f.Vault, Situation{Now: f.Clock.Now()}), "key_backup"); strings.Contains(c.Detail, "outside the store") {
		t.Errorf("unreadable signing keys are taken for a signer's: %v", c)
	}
}

// Otherwise the archive would start anew in the mount point of a disk that is gone.
func TestAnUnreadableNoteKeepsTheArchiveFilled(t *testing.T) {
	f, deny := withDenials(t)
	const archive = "/mnt/backup"
	f.Must(recovery.Progress{Note: recovery.Note{Archive: archive, Filled: true}}.Store(f.Vault))
	forgetful := recovery.Progress{Note: recovery.Note{Archive: archive}}
	deny("vaults/main/meta/host/recovery-point", fs.ErrPermission)
	if err := forgetful.Store(f.Vault); !errors.Is(err, fs.ErrPermission) || !recovery.Filled(f.Vault, archive) {
		t.Errorf("the note is taken for absent: %v", err)
	}
	deny("", nil)
	if f.Must(forgetful.Store(f.Vault)); !recovery.Filled(f.Vault, archive) {
		t.Error("the note has forgotten that the archive was filled")
	}
}

func TestErasureReportsNameWhatCannotBeListed(t *testing.T) {
	f, deny := withDenials(t)
	_, err := f.Vault.ClosePermanently(t.Context(), "")
	f.Must(err)
	reports := map[string]func() []string{
		"vaults/main/meta/host/cut": f.Vault.OwnRemains,
		"aside": func() []string {
			report, err := removal.Remove(t.Context(), f.Store, "main", retention.RemoveRequest{DryRun: true})
			f.Must(err)
			return report.Remains
		},
	}
	for folder, report := range reports {
		for _, cause := range []error{nil, fs.ErrPermission} {
			deny(folder, cause)
			if got := fmt.Sprint(report()); strings.Contains(got, "cannot be listed") != (cause != nil) {
				t.Errorf("%s with the error %v: %s", folder, cause, got)
			}
		}
	}
}

func TestAnUnreadableTombstoneKeepsItsName(t *testing.T) {
	f, deny := withDenials(t)
	deny("removed/old", fs.ErrPermission)
	if _, err := f.Store.CreateVault(t.Context(), base.CreateOptions{Vault: "old"}); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("the creation ends with %v", err)
	}
}
