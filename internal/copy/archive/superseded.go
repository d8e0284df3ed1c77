package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"graven/internal/engine/base"
)

// ErrSuperseded means that an earlier backup cannot be restored because later ones have deleted some of its objects, as
// they should. It is no damage, and matches [base.ErrNotFound].
var ErrSuperseded = fmt.Errorf("%w: the archive does not keep that recovery point", base.ErrNotFound)

// Explain returns the error for a restore from r that has failed. It replaces damage by [ErrSuperseded] if objects of
// the backup are gone, and later indexes account for every one of them.
func (r *Reader) Explain(ctx context.Context, failure error, now time.Time) error {
	if r.index == nil || !errors.Is(failure, base.ErrDamaged) {
		return failure
	}
	why, err := r.whySuperseded(ctx, now)
	if err != nil {
		return fmt.Errorf("%w; whether a later backup accounts for that is unknown: %s", failure, err.Error())
	}
	if why == "" {
		return failure
	}
	return fmt.Errorf("%w: the backup of size %d %s", ErrSuperseded, r.index.Size, why)
}

func (r *Reader) whySuperseded(ctx context.Context, now time.Time) (string, error) {
	newest, _, err := r.dir.newest(ctx, time.Time{})
	if err != nil || newest.index == nil || newest.key() <= r.index.key() {
		return "", err
	}
	absent, err := r.absent(ctx)
	if err != nil || len(absent) == 0 {
		return "", err
	}
	disposed := newest.disposed()
	absent = slices.DeleteFunc(absent, func(o Object) bool { return disposed[o.Key] || disposed[path.Dir(o.Key)] })
	if len(absent) == 0 {
		return fmt.Sprintf("has blocks that were disposed of later, according to the backup of size %d", newest.index.Size), nil
	}
	oldest, _, err := r.dir.newest(ctx, now.Add(-shortLock)) // as in [pass.oldObjects]
	if err != nil || oldest.index == nil || oldest.key() <= r.index.key() {
		return "", err
	}
	kept := oldest.objects()
	if slices.ContainsFunc(absent, func(o Object) bool { return isFinal(o.Key) || kept[o] != nil }) {
		return "", nil
	}
	return fmt.Sprintf("was replaced more than 14 days ago; backups are kept from size %d on", oldest.index.Size), nil
}

// absent returns the objects of the backup whose keys have no version. It lists them again, because a server may have
// deleted them during the restore.
func (r *Reader) absent(ctx context.Context) (list []Object, err error) {
	listing, err := r.dir.list(ctx, "")
	there := map[string]bool{}
	for _, l := range listing {
		there[l.Key] = true
	}
	for o := range (&index{Files: r.index.Files}).objects() {
		if !there[o.Key] {
			list = append(list, o)
		}
	}
	return list, err
}

// hasIndexes reports whether the vault has any index, whenever that was uploaded.
func (r *Reader) hasIndexes() bool {
	for key := range r.versions {
		if indexKey.MatchString(key) {
			return true
		}
	}
	return false
}
