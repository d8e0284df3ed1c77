package delta_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestDeltaForAMirrorThatLostABlock: that old values are missing does not excuse new ones.
func TestDeltaForAMirrorThatLostABlock(t *testing.T) {
	s, to := vaulttest.NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.ValueLimit = 64 }), fsx.NewMem()
	s.Group(s.Stage("big", strings.Repeat("0123456789", 25)))
	m := mirrorOn(t, to)
	take(m, t, deltaFor(t, s.Vault, m))
	end(m, t)
	for name := range vaulttest.ContentsOf(to) {
		if _, rest, is := strings.Cut(name, "blocks/sealed/"); is && strings.HasSuffix(name, ".blk") {
			if err := to.Remove("vaults/main/blocks/sealed/" + rest); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Group(vaulttest.Put("order", "pay 100"))
	m = mirrorOn(t, to)
	defer end(m, t)
	bad := bytes.Replace(deltaFor(t, s.Vault, m), []byte("pay 100"), []byte("pay 900"), 1)
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(bad)); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("%v, wanted damage", err)
	}
	take(m, t, deltaFor(t, s.Vault, m))
}
