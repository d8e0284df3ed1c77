package trust

import (
	"errors"
	"iter"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/reads"
)

// selectReads returns at least the events of a report, the newest first, beginning at the end of a period. Times never
// go back within a vault, so the caller can stop at the first event before the period.
func selectReads(w readView, key []byte, o readsOptions, during cli.Period, onlyOfVault bool) (iter.Seq2[reads.Read, error], error) {
	if during.Until != nil {
		then, err := w.AtTime(*during.Until)
		if errors.Is(err, graven.ErrNotFound) { // the ledger is younger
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
	scan := reads.ScanOptions{WithoutSelf: onlyOfVault}
	if during.Since != nil {
		scan.Since = *during.Since
	}
	return reads.Scan(w, scan), nil
}
