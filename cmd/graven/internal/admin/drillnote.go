package admin

// A drill leaves its result in the store that was backed up, where graven status finds it.

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/local"
)

var errOtherStore = errors.New("the backup is of another store")

// collectID makes a restore add its vault to r.ids, also if it fails later.
func (r *restoreRun) collectID(o *backup.RestoreOptions) {
	accept, storedAs := o.Accept, o.StoredAs
	o.Accept = func(info backup.Info) error {
		if r.ids == nil {
			r.ids = map[string]string{}
		}
		r.ids[cmp.Or(storedAs, info.Vault)] = info.ID
		if accept == nil {
			return nil
		}
		return accept(info)
	}
}

// noteDrill does not change the drill's verdict. A drill needs no store, so unless --store has named one, it is silent if
// the store is absent or unrelated.
func (r *restoreRun) noteDrill(ctx context.Context, a *cli.App, storeGiven bool) {
	err := r.storeDrillNotes(ctx, a)
	unrelated := errors.Is(err, base.ErrNoStore) || errors.Is(err, errOtherStore)
	if err != nil && (storeGiven || !unrelated) {
		a.Talk("note: the drill is not recorded in %s, so graven status will not show it: %s", cli.OneLine(a.Conf.Store), cli.OneLine(err.Error()))
	}
}

func (r *restoreRun) storeDrillNotes(ctx context.Context, a *cli.App) error {
	s, err := local.Open(ctx, a.Conf.Store, base.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer s.Close() // it has opened no vault
	names, err := s.Vaults(ctx)
	if err != nil {
		return err
	}
	ids := idsOf(s, names)
	// A backup of which nothing could be read may be this store's, and its loss is what a drill must show.
	if len(r.ids) > 0 && !slices.ContainsFunc(names, func(name string) bool { return r.ids[name] != "" && r.ids[name] == ids[name] }) {
		return errOtherStore
	}
	var errs []error
	for _, name := range names {
		isOther := r.ids[name] != "" && r.ids[name] != ids[name]
		if failure, covered := r.drillResult(name, names); covered && !isOther {
			errs = append(errs, recovery.NoteDrill(s, name, recovery.Drill{Time: time.Now(), Failure: failure, Source: placeName(r.Source), Keys: placeName(r.keyPlace)}, len(r.ids) > 0 || r.hasKeysOf(ids[name])))
		}
	}
	return errors.Join(errs...)
}

// hasKeysOf reports whether the source exists, and the key backup is a folder with a vault. It needs no recovery key.
func (r *restoreRun) hasKeysOf(id string) bool {
	return id != "" && r.keyPlace != "" && cli.IsDirectory(r.Source) && cli.IsDirectory(filepath.Join(r.keyPlace, id))
}

// placeName returns the same text for each spelling of a path or a URL.
func placeName(place string) string {
	if place == "" || s3archive.IsURL(place) {
		return strings.TrimSuffix(place, "/")
	}
	path, _ := filepath.Abs(place) // without a path, the next drill replaces this one
	return path
}

// drillResult returns why the drill has failed for a vault, or "" if it has passed. A failure that names none of the
// store's vaults counts for all that the drill was to cover.
func (r *restoreRun) drillResult(name string, inStore []string) (failure string, covered bool) {
	restored := slices.Contains(r.restored, name)
	chosen := len(r.restored) == 0 && (!r.a.Conf.VaultGiven || r.a.Conf.Vault == name)
	err := r.errsOf[name]
	isNoted := slices.ContainsFunc(r.failed, func(failed string) bool { return slices.Contains(inStore, failed) })
	if !isNoted && (restored || chosen) {
		err = errors.Join(r.errs...)
	}
	if err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; "), true
	}
	return "", restored
}
