package creator

import (
	"testing"

	"graven/internal/format/formatgate"
)

func TestOnlyNoticesUpToTheCreatorAreHidden(t *testing.T) {
	for _, c := range []struct {
		creator Release
		needed  formatgate.Release
		hidden  bool
	}{
		{"0.4.0", "0.3.0", true},
		{"0.4.0", "0.4.0", true},
		{"0.4.0", "0.5.0", false},
		{"0.4.0", "0.10.0", false},
		{"0.4.0", formatgate.Later, false},
		{"", "0.2.0", false},
		{"0.4", "0.2.0", false},
	} {
		notice := formatgate.VaultNotice("main", &formatgate.Feature{Name: "some/1", Since: c.needed})
		if hidden := c.creator.Hides(notice); hidden != c.hidden {
			t.Errorf("the creator %q hides %q: %t, expected %t", c.creator, notice, hidden, c.hidden)
		}
	}
	if Release("0.4.0").Hides("another text") {
		t.Error("a text without a release is hidden")
	}
}
