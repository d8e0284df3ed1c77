package data

import (
	"strings"
	"testing"

	"graven/internal/engine/ledger"
)

// A value over the limit is not read: there is no view to read it from.
func TestDiffSkipsLargeValue(t *testing.T) {
	d := difference{now: &ledger.Entry{Size: maxDiffText + 1}}
	if err := d.compareValues(nil); err != nil {
		t.Fatal(err)
	}
	if want := "too large to compare (4194305 bytes; the limit is 4.0 MiB)"; !strings.Contains(d.skipped, want) {
		t.Errorf("expected %q in %q", want, d.skipped)
	}
}
