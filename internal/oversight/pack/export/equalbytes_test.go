package export

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// Each version names the disposal that took it, whatever became of equal bytes earlier, later or in another class.
func TestEqualBytesHaveTheirOwnDisposals(t *testing.T) {
	t.Parallel()
	f, value := newFixture(t), bytes.Repeat([]byte("equal"), 60<<10)
	for _, name := range []string{"inbox", "done"} {
		_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: name, Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
		f.Must(err)
	}
	var want strings.Builder
	for _, class := range []string{"inbox", "inbox", "done", "inbox"} {
		f.Put("k", value, class, "")
		f.delete("k")
		f.Clock.Pass(time.Hour)
		r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
		f.Must(err)
		fmt.Fprintf(&want, "k %d\nk\n", r.Disposed[0].Seq)
	}
	f.Put("k", value, "inbox", "")
	m, _ := f.export(prefix("k"), 0)
	expect(t, "the trail", m.outline("key", "erased"), want.String()+"k\n")
}
