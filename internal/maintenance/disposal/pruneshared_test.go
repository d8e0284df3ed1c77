package disposal_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// A segment of the index names only the first chunk block with an artifact. Whichever segments the blocks fall into, and
// after those are merged, a current value stays readable when a pruned one had some or all of its bytes.
func TestPruningKeepsValuesThatShareChunks(t *testing.T) {
	tally.FromCI(t)
	var g record.Genesis
	small(&g)
	chunk := int(g.ChunkSize)
	long, tail := text("log", 3*chunk), text("tail", 300)
	for name, versions := range map[string][][]byte{
		"a file that grows":        {long[:2*chunk+10], long},
		"written again":            {long, text("other", 2*chunk), long},
		"written again twice":      {long, text("other", 2*chunk), long, text("third", 2*chunk), long},
		"grown, and written again": {long[:2*chunk+10], long, text("other", 2*chunk), long},
		"a small value as a chunk": {tail, text("filler", 1000), text("more", 1000), text("most", 1000), slices.Concat(long, tail), text("other", 2*chunk), tail},
	} {
		t.Run(name, func(t *testing.T) {
			f, disposed := pruning(t, false), 0
			for _, value := range versions {
				f.put("file", value, "", "")
				f.Clock.Pass(2 * day)
				disposed += len(f.dispose(false).Disposed)
			}
			if disposed == 0 {
				t.Fatal("nothing was disposed of")
			}
			for i := 0; !f.mergedSegments(); i++ {
				f.put("other", text(fmt.Sprint(i), 10), "", "")
			}
			f.Reopen()
			f.sound()
			mirror := f.on(fsx.NewMem())
			f.Must(f.syncTo(mirror))
			mirror.sound()
			f.put("same", versions[len(versions)-1], "", "")
			f.sound()
		})
	}
}

// mergedSegments reports whether the log has a segment above level 0.
func (f *fixture) mergedSegments() bool {
	w := f.Vault.View()
	for seq, err := range w.OfKind(record.KindSegment) {
		f.Must(err)
		line, err := w.Record(seq)
		if f.Must(err); bytes.Contains(line, []byte(`"level":1`)) {
			return true
		}
	}
	return false
}
