package vaulttest

import (
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Place is an op in the log.
type Place struct {
	Seq    uint64
	Number int
}

// Found returns where [ledger.View.Find] finds a value.
func Found(w *ledger.View, id record.ID) (places []Place, err error) {
	for h, err := range w.Find(context.Background(), id, 0) {
		if err != nil {
			return places, err
		}
		places = append(places, Place{h.Seq, h.Number})
	}
	return places, nil
}

// FindsAsScan compares the value index with a full parse of the log, for some values.
func FindsAsScan(w *ledger.View, values ...string) error {
	for _, value := range values {
		id := record.IDOf([]byte(value))
		var want []Place
		for h, err := range ledger.Find(context.Background(), w, id) {
			if err != nil {
				return err
			}
			want = append(want, Place{h.Seq, h.Number})
		}
		if got, err := Found(w, id); err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("find of %q gives %v and error %v, but the log has it at %v", value, got, err, want)
		}
	}
	return nil
}
