// Package removal removes a closed vault that nothing keeps any more.
//
// The removal is a record first. The committer judges it like a shred, and accepts nothing after it, so no hold can come
// between the judgement and the deletion. [store.Store.Bury] then writes the tombstone and deletes the files. A cluster
// calls [Record] on one node, and Bury on each.
package removal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Remove removes a vault of a store that belongs to no cluster. For a vault that was removed earlier, it deletes whatever
// is left of its files.
func Remove(ctx context.Context, s *store.Store, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	if !r.DryRun && s.InCluster() {
		return nil, fmt.Errorf("vault %q: %w: the store belongs to a cluster node; remove the vault through the cluster", name, base.ErrReadOnly)
	}
	if !r.DryRun && s.Options().ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	report, err := Earlier(s, name, r)
	if report == nil && err == nil {
		var v *vault.Vault
		if v, err = s.Vault(ctx, name); err == nil {
			report, err = Record(ctx, s, v, r)
		}
	}
	if err != nil || r.DryRun {
		return report, err
	}
	defer s.ExcludeChecks()() // a check would report the missing files as damage
	if err := s.Bury(&report.End); err != nil {
		return nil, err
	}
	return report, nil
}

// Earlier returns the report for a vault that has a tombstone, and otherwise nil.
func Earlier(s *store.Store, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	end, err := s.Tombstone(name)
	if end == nil {
		return nil, err
	}
	return &retention.RemovalReport{End: *end, DryRun: r.DryRun, Earlier: true, Remains: remains(s, name)}, nil
}

// mirrorAdvice ends the refusal to remove a mirror.
const mirrorAdvice = "this is a mirror, so it follows a closing, a release or an approval only when its source has that and syncs again"

// Record commits the removal of a vault, unless the vault has that record, or it is a dry run. A mirror cannot write, so
// the records that it has are only judged.
func Record(ctx context.Context, s *store.Store, v *vault.Vault, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	name := v.Ledger().Name
	markers, err := v.View().End()
	if err != nil {
		return nil, err
	}
	report := &retention.RemovalReport{DryRun: r.DryRun, Remains: remains(s, name)}
	if report.Warnings, err = releaseInArchive(ctx, v.View(), r); err != nil {
		return nil, err
	}
	if markers.Removed == 0 {
		tx, err := removalOf(s, v, markers.Closed, r)
		if err == nil {
			err = v.CheckHoldsConfirmed()
		}
		if err == nil && (r.DryRun || v.Mirror() != "") && v.View().Policy().Retains() {
			err = v.JudgeFacts(tx)
		}
		switch {
		case errors.Is(err, base.ErrDenied) && v.Mirror() != "":
			err = errreason.Mirror.Errorf("%w; %s", err, mirrorAdvice)
		case err != nil:
		case r.DryRun:
			report.Warnings = append(report.Warnings, notice.Copies.Each(hostObjects(s, name))...)
		case v.Mirror() != "":
			err = s.BeginRemoval(name)
		default:
			err = commit(ctx, s, v, tx)
		}
		if err != nil {
			return nil, err
		}
	}
	if markers, err = v.View().End(); err == nil && markers.Removed != 0 && !r.DryRun && r.Recorded != nil && v.Mirror() == "" {
		report.Warnings = append(report.Warnings, notice.Copies.Each(r.Recorded(ctx, markers.Removed))...)
	}
	end, err := prove.End(v.View())
	if err != nil { // a cluster, or another request, may have closed the vault's files by now
		if end, _ = s.Tombstone(name); end == nil {
			return report, err
		}
	}
	report.End = *end
	report.Mirror = v.Mirror() != ""
	if end.Closed == 0 {
		report.Checkpoint = string(v.View().Note())
		report.Warnings = append(report.Warnings, notice.Copies.Of("the source was never closed; if it is lost, this mirror may be the last copy of its records"),
			notice.Copies.Of("no record proves this removal, so a client that has read this mirror will report that the server has lost records; tell its users"))
	}
	return report, nil
}

// removalOf returns the transaction to commit or to judge. closed is the record of the closing, or 0.
func removalOf(s *store.Store, v *vault.Vault, closed uint64, r retention.RemoveRequest) (*vault.Tx, error) {
	switch name := v.Ledger().Name; {
	case r.SourceLost && v.Mirror() == "":
		return nil, fmt.Errorf("vault %q: %w: it is no mirror, so it has no source that could be lost", name, base.ErrInvalid)
	case !r.SourceLost || closed != 0:
		return v.Removal(r.Change)
	case s.InCluster(): // each node judges its own copy, and would keep an open one
		return nil, fmt.Errorf("vault %q: %w: a cluster removes a mirror only after its source was closed", name, base.ErrUnsupported)
	}
	return v.RemovalAfter(v.View().Size(), r.Change)
}

// hostObjects returns a warning if the host would refuse the removal, as a tenant's keeper does without its operator.
func hostObjects(s *store.Store, name string) []string {
	err := s.BeginRemoval(name)
	if errors.Is(err, base.ErrDenied) {
		return []string{"a removal would be refused now: " + err.Error()}
	}
	if err == nil {
		_ = s.CancelRemoval(name) // otherwise the next startup does it
	}
	return nil
}

func commit(ctx context.Context, s *store.Store, v *vault.Vault, tx *vault.Tx) error {
	name := v.Ledger().Name
	if err := errors.Join(v.Writable(), ctx.Err()); err != nil {
		return err
	}
	if err := s.BeginRemoval(name); err != nil {
		return err
	}
	_, err := v.Commit(ctx, tx)
	switch {
	case err == nil, v.Removed():
		return nil
	case errors.Is(err, base.ErrUnknown), errors.Is(err, base.ErrPoisoned):
		return fmt.Errorf("%w; repeat the removal to complete it", err)
	}
	if cancelErr := s.CancelRemoval(name); cancelErr != nil {
		return errors.Join(err, cancelErr)
	}
	return err
}

// releaseInArchive lets the archive release the holds that the vault has released, because nobody would do that after the
// removal. Where it cannot ask the archive, it returns a warning.
func releaseInArchive(ctx context.Context, w *ledger.View, r retention.RemoveRequest) ([]notice.Notice, error) {
	var released uint64
	for f, err := range w.Facts().Facts(retain.HoldPrefix) {
		if err != nil {
			return nil, err
		}
		if !f.Live {
			released = max(released, f.Seq)
		}
	}
	if released == 0 {
		return nil, nil
	}
	if r.Archive != nil && !r.DryRun && w.Policy().Closed() {
		done, err := r.Archive(ctx, w.Ledger().Name)
		if err != nil {
			return nil, fmt.Errorf("the vault was not removed, because the archive could not be told that record %d released a legal hold: %w", released, err)
		}
		if done {
			return nil, nil
		}
	}
	return []notice.Notice{notice.Copies.Sprintf("record %d released a legal hold; unless an archive has had a backup since that record, its objects stay under the bucket's legal hold, "+
		"and after the removal only the bucket's own tools can release them", released)}, nil
}

// remains lists what a removal does not delete.
func remains(s *store.Store, name string) []string {
	list := []string{
		"backups, and an archive in a bucket, whose objects keep their locks",
		"backups of the data keys and signing keys, and keys that a signer holds",
		"mirrors, which can be removed only if they were synced after the closing",
		"lanes, exports and audit packages",
	}
	if names, err := s.Vaults(context.Background()); err != nil {
		list = append(list, fmt.Sprintf("the read ledger %q, if there is one; the vaults cannot be listed: %v", name+base.ReadsSuffix, err))
	} else if slices.Contains(names, name+base.ReadsSuffix) {
		list = append(list, fmt.Sprintf("the read ledger %q, which names the keys that were read", name+base.ReadsSuffix))
	}
	retired, err := s.Dir().ReadDir(vaultdir.AsideName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // most stores have no such folder
		list = append(list, fmt.Sprintf("any retired copies in %s/, with their keys; the folder cannot be listed: %v", vaultdir.AsideName, err))
	}
	for _, e := range retired {
		if i := strings.LastIndex(e.Name, "-"); i >= 0 && e.Name[:i] == name {
			list = append(list, fmt.Sprintf("the retired copy %s/%s, with its keys", vaultdir.AsideName, e.Name))
		}
	}
	if s.InCluster() {
		list = append(list, "retired copies under aside/ on other nodes, recent writes in the nodes' replication logs until those are compacted, and the copy on a node that is down, until it returns")
	}
	return list
}
