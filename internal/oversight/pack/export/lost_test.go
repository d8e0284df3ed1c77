package export

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
)

func TestLostValues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	f.Class("people", "none", retention.Governance, true)
	f.Put("a", []byte("kept"), "people", "ann")
	restore := f.Lose(func() { f.Put("b", []byte("back"), "people", "bob") })
	by := f.WriteOff().Records[0]
	m, _ := f.export(pack.Selection{}, 0)
	expect(t, "the trail", m.outline("key", "content", "erased", "lost"), fmt.Sprintf("a kept\nb %d\n", by))
	vkey, err := os.ReadFile(filepath.Join(vectors, "lost", "log.vkey"))
	f.Must(err)
	v, err := proof.NewVerifier(string(vkey))
	f.Must(err)
	if r, err := verify.Package(ctx, os.DirFS(filepath.Join(vectors, "lost", "whole")), v, verify.Options{}); err != nil || r.Report.Lost != 1 {
		t.Errorf("the vector gives %+v, %v", r, err)
	}

	for forged, words := range map[string]string{fmt.Sprint(`"lost":`, by+1): "wrote off", fmt.Sprint(`"erased":`, by): "erased the value"} {
		m, _ := f.export(pack.Selection{}, 0)
		m.set(layout.TrailJSONL, strings.Replace(m.text(layout.TrailJSONL), fmt.Sprint(`"lost":`, by), forged, 1))
		f.reseal(m, nil)
		_, err := f.verify(m, verify.Options{})
		refused(t, forged, err, words)
	}
	f.reseal(m, func(r *pack.Report) { r.Lost = 0 })
	_, err = f.verify(m, verify.Options{})
	refused(t, "a report that hides the loss", err, "")

	restore()
	m, _ = f.export(pack.Selection{}, 0)
	expect(t, "the trail with the key", m.outline("key", "content", "lost"), "a kept\nb back\n")
}
