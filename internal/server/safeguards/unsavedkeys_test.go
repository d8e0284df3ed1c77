package safeguards

import (
	"testing"

	"graven/internal/wire/ledgerpb"
)

func TestUnsavedKeys(t *testing.T) {
	fails := []*ledgerpb.Safeguard{{Kind: "key_backup", State: failing}}
	for i, c := range []struct {
		report        *ledgerpb.Safeguards
		signing, data bool
	}{
		{nil, true, true},
		{&ledgerpb.Safeguards{SigningKeys: saved, DataKeys: saved}, false, false},
		{&ledgerpb.Safeguards{SigningKeys: elsewhere, DataKeys: unsaved}, false, true},
		{&ledgerpb.Safeguards{SigningKeys: unsaved, DataKeys: none, Checks: fails}, true, false},
		{&ledgerpb.Safeguards{SigningKeys: saved, DataKeys: saved, Checks: fails}, false, true},
	} {
		if signing, data := UnsavedKeys(c.report); signing != c.signing || data != c.data {
			t.Errorf("case %d: unsaved signing keys %v, data keys %v", i, signing, data)
		}
	}
}
