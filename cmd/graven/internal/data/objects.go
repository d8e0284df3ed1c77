package data

// This file makes get, export and import follow the versions that S3 clients have deleted.

import (
	"bytes"
	"errors"
	"iter"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
)

// currentVersion returns a key's newest version, or the earlier one that S3 has made current again.
func currentVersion(a *cli.App, w target.View, key []byte) (ledger.Entry, error) {
	newest, absent := w.Get(key)
	if absent != nil && !errors.Is(absent, base.ErrNotFound) {
		return newest, absent
	}
	var revived *target.Revived
	hidden, err := target.HiddenVersionsOf(w, key)
	if err == nil {
		revived, err = hidden.Revived(w, key)
	}
	switch {
	case errors.Is(err, base.ErrDenied):
		a.Talk("warning: the newest version of %s was deleted through S3, so an earlier one may be current; "+
			"to get that, use S3 or a grant that may read the entire vault", a.Key(key))
	case err != nil:
		return ledger.Entry{}, err
	case revived != nil:
		noteRevived(a, revived)
		return revived.Entry, nil
	case absent == nil:
		noteDeleted(a, w, newest, hidden.By(newest))
	}
	return newest, absent
}

func noteRevived(a *cli.App, r *target.Revived) {
	a.Talk("note %s: record %d made the version of record %d current again through S3; to prove it, use --at %[3]d", a.Key(r.Key), r.By, r.Seq)
}

// noteDeleted names a version that record by has hidden, unless by is 0 or wrote it. For a pruned version, the read says more.
func noteDeleted(a *cli.App, w target.View, e ledger.Entry, by uint64) {
	if by != 0 && by != e.Seq && !whereabouts(w.LocateEntry(e)).Gone() {
		a.Talk("note %s: record %d deleted this version through S3; the ledger keeps it, so export and get still return it", a.Key(e.Key), by)
	}
}

// followS3 makes the source list the objects under a prefix that S3 has made current again.
func (s *datedSource) followS3(prefix []byte) (err error) {
	if s.hidden, err = target.HiddenVersions(s.View); err == nil {
		s.revived, err = s.hidden.AllRevived(s.View, prefix)
	}
	if errors.Is(err, base.ErrDenied) {
		s.hiddenErr = err
		return nil
	}
	return err
}

// findUnmarked lets an import delete the objects that are current again although their keys are deleted. Each gets the
// record of its marker, which a condition must name, and no value, so that no file counts as unchanged.
func (t *treeVault) findUnmarked(prefix []byte) error {
	s := datedSource{treeSource: treeSource{t.v.View(), t.v}}
	err := s.followS3(prefix)
	if s.hiddenErr != nil {
		t.a.Talk("note: objects that became current again through S3 are not deleted, because they cannot be listed: %s", cli.OneLine(s.hiddenErr.Error()))
	}
	for _, r := range s.revived {
		if r.Marker != 0 {
			t.unmarked = append(t.unmarked, ledger.Entry{Key: r.Key, Seq: r.Marker, Live: true})
		}
	}
	return err
}

// withRevived merges revived versions into an ascending list, in which they replace those of the same keys.
func withRevived(list iter.Seq2[ledger.Entry, error], revived []ledger.Entry) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		rest := revived
		for e, err := range list {
			if err != nil {
				yield(e, err)
				return
			}
			for ; len(rest) > 0 && bytes.Compare(rest[0].Key, e.Key) < 0; rest = rest[1:] {
				if !yield(rest[0], nil) {
					return
				}
			}
			replaced := len(rest) > 0 && bytes.Equal(rest[0].Key, e.Key)
			if !replaced && !yield(e, nil) {
				return
			}
		}
		for _, e := range rest {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// noteHidden names the exported versions that S3 clients have deleted or made current again.
func noteHidden(a *cli.App, from datedSource, prefix []byte) error {
	if from.hiddenErr != nil || len(from.hidden) == 0 {
		return from.hiddenErr
	}
	for i := range from.revived {
		if r := &from.revived[i]; r.By >= from.first {
			noteRevived(a, r)
		}
	}
	for e, err := range from.List(ledger.Query{Prefix: prefix}) {
		if err != nil {
			return err
		}
		noteDeleted(a, from.View, e, from.hidden.By(e))
	}
	return nil
}

// adviseOnRevived completes the error of a delete that has found its key absent, if S3 has made an object of it current again.
func adviseOnRevived(a *cli.App, v target.Ledger, key []byte, result error) error {
	if !errors.Is(result, base.ErrNotFound) {
		return result
	}
	if _, err := currentVersion(a, v.View(), key); err == nil {
		return cli.WithHint(result, "To give that object a new delete marker, add --if-exists.")
	}
	return result
}
