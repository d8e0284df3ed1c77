package graven

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/record"
)

// TestDeltaForAMirrorThatLostABlock: that old values are missing does not excuse new ones.
func TestDeltaForAMirrorThatLostABlock(t *testing.T) {
	s, to := newScript(t, fsx.NewMem(), func(g *record.Genesis) { g.ValueLimit = 64 }), fsx.NewMem()
	s.group(s.stage("big", strings.Repeat("0123456789", 25)))
	m := mirrorOn(t, to)
	m.take(t, deltaFor(t, s.vault, m))
	m.end(t)
	for name := range contentsOf(to) {
		if _, rest, is := strings.Cut(name, "blocks/sealed/"); is && strings.HasSuffix(name, ".blk") {
			if err := to.Remove("vaults/main/blocks/sealed/" + rest); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.group(put("order", "pay 100"))
	m = mirrorOn(t, to)
	defer m.end(t)
	bad := bytes.Replace(deltaFor(t, s.vault, m), []byte("pay 100"), []byte("pay 900"), 1)
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(bad)); !errors.Is(err, ErrDamaged) {
		t.Errorf("%v, wanted damage", err)
	}
	m.take(t, deltaFor(t, s.vault, m))
}
