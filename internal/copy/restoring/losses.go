package restoring

import (
	"context"
	"fmt"
	"strings"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/util/timex"
)

// LaterBackups says what follows from choosing an earlier backup.
func (r *Run) LaterBackups(ctx context.Context, files *archive.Reader, v *backup.RestoreReport) (warnings []string, _ error) {
	indexed, err := files.Indexed(ctx)
	if indexed > v.Size {
		warnings = append(warnings, fmt.Sprintf("vault %s: the archive has a later backup of size %d; unless that is forged, adopt the vault only with --new-origin; "+
			"archive to a new prefix from now on", v.Vault, indexed))
		if r.Earlier || r.Keys == nil {
			warnings = append(warnings, fmt.Sprintf("vault %s: shreds in the later records are NOT applied, so keys from an older backup can read erased values; "+
				"to apply them, repeat this restore with --key-backup and --up-to %s=%d, and without --uploaded-before", v.Vault, v.Vault, v.Size))
		}
	}
	return warnings, err
}

// WhyOlder explains a restore that has not reached the newest backup of the archive.
func (r *Run) WhyOlder(ctx context.Context, files *archive.Reader, v *backup.RestoreReport) ([]string, error) {
	if r.Salvage {
		if indexed, err := files.Indexed(ctx); err != nil || indexed <= v.Size {
			return nil, err
		}
		return files.Notes, nil
	}
	if len(files.Notes) > 0 || v.Newest == 0 {
		return files.Notes, nil
	}
	// A backup that is running uploads its checkpoint before its index. That must not fail a drill.
	for wait := 100 * time.Millisecond; ; wait *= 2 {
		if indexed, err := files.Indexed(ctx); err != nil || indexed >= v.Newest {
			return nil, err
		}
		if r.Drill == nil || wait > 5*time.Second {
			return []string{fmt.Sprintf("the archive has a checkpoint of size %d, but its index is lost or was never written; --salvage may reach it", v.Newest)}, nil
		}
		_ = timex.Sleep(ctx, wait) // the next attempt sees that the context has ended
	}
}

// LostRecords names the signed records that a salvage has not reached. It is empty if there are none.
func (r *Run) LostRecords(v *backup.RestoreReport) string {
	if !r.Salvage || v.Newest == 0 {
		return ""
	}
	return fmt.Sprintf("records %d to %d", v.Size, v.Newest-1)
}

// Verdict returns an error that matches [base.ErrDamaged] if a vault was restored with losses. older says that
// [Run.WhyOlder] has found a cause. That alone does not fail an ordinary restore.
func (r *Run) Verdict(v *backup.RestoreReport, older bool, lostValues int) error {
	var losses []string
	records := r.LostRecords(v)
	uncounted := r.Salvage && records == ""
	needsNewest := r.Drill != nil || uncounted
	if older && needsNewest {
		losses = append(losses, "its newest backup")
	}
	if records != "" {
		losses = append(losses, records)
	}
	if lostValues > 0 {
		losses = append(losses, countValues(lostValues))
	}
	if len(losses) == 0 {
		return nil
	}
	return fmt.Errorf("vault %q: %w: it was restored without %s", v.Vault, base.ErrDamaged, strings.Join(losses, " and "))
}
