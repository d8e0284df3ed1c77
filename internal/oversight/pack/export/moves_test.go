package export

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
)

// A disposal of version 2 explains the values that it took, but neither a survivor nor the value of another copy.
func TestMovesExplainOnlyWhatTheyTook(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "plans", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
	f.Must(err)
	dispose := func() uint64 {
		f.Clock.Pass(time.Hour)
		r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
		f.Must(err)
		return r.Disposed[0].Seq
	}
	f.Put("draft", bytes.Repeat([]byte("draft"), 40<<10), "plans", "")
	f.Put("roof", []byte("the final roof"), "plans", "")
	f.Put("wall", []byte("the final wall"), "plans", "")
	f.delete("draft")
	move := dispose()
	f.delete("wall")
	ofCopy := dispose()

	good, _ := f.export(prefix(""), 0)
	expect(t, "the trail", good.outline("key", "erased", "content"), fmt.Sprintf("draft %d\nroof the final roof\nwall %d\ndraft\nwall\n", move, ofCopy))
	if part := good.text(layout.PartFile(1)); !strings.Contains(part, `"moved":"`) || !strings.Contains(part, `,"value":"sha256:`) {
		t.Fatalf("the package lacks a move or the disposal of a copy:\n%s", part)
	}
	survivor := `"file":"` + good.trail()[1]["file"] + `"`
	for _, c := range [][2]string{
		{survivor, fmt.Sprint(`"erased":`, move)},
		{survivor, fmt.Sprint(`"erased":`, ofCopy)},
		{fmt.Sprint(`"erased":`, ofCopy), fmt.Sprint(`"erased":`, move)},
	} {
		m := maps.Clone(good)
		m.set(layout.TrailJSONL, strings.Replace(m.text(layout.TrailJSONL), c[0], c[1], 1))
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, c[1]+" for "+c[0], err, "erased the value")
	}
}
