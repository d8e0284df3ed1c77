package trust

import (
	"context"
	"errors"
	"iter"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/server/reads"
)

// selectReads returns at least the events of a report, the newest first, beginning at the end of a period. Times never
// go back within a vault, so the caller can stop at the first event before the period.
func selectReads(ctx context.Context, w readView, key, prefix []byte, o readsOptions, during cli.Period) (iter.Seq2[reads.Read, error], error) {
	if during.Until != nil {
		then, err := w.AtTime(*during.Until)
		if errors.Is(err, base.ErrNotFound) { // the ledger is younger
			return func(func(reads.Read, error) bool) {}, nil
		}
		if err != nil {
			return nil, err
		}
		w = readView{then}
	}
	switch {
	case key != nil:
		return reads.About(w, key), nil
	case o.actor != "":
		return reads.By(w, o.actor), nil
	case o.refused:
		return reads.Refused(w), nil
	}
	scan := reads.ScanOptions{WithoutSelf: len(prefix) > 0}
	if stored, local := w.View.(target.StoredView); local && len(prefix) > 0 {
		scan.Among = stored.Candidates(ctx, reads.Touching(prefix))
	}
	if during.Since != nil {
		scan.Since = *during.Since
	}
	return reads.Scan(w, scan), nil
}

// withProgress shows how far a list has come, which runs from the record last back to the first.
func withProgress(bar *cli.ProgressBar, last uint64, list iter.Seq2[reads.Read, error]) iter.Seq2[reads.Read, error] {
	return func(yield func(reads.Read, error) bool) {
		defer bar.End()
		for r, err := range list {
			if err == nil {
				bar.ShowRecords(last-r.Seq, last)
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
