package vault_test

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/testkit/vaulttest"
)

// A cluster rebuilds a replica that has diverged, which cannot help one that is too old.
func TestReplicaMeetsANewerFeature(t *testing.T) {
	for signed, want := range map[bool]error{true: base.ErrUnsupported, false: base.ErrDiverged} {
		all := vaulttest.Replicas(t, 2)
		leader, old := all[0], all[1]
		document(leader.Script, 1, strings.Replace(string(leader.Vault.View().Policy().Text), `"tx/1"`, `"tx/1","zones/1"`, 1), signed)
		size := old.Vault.View().Size()
		err := old.Vault.Apply(&leader.Log.Groups[0])
		if !errors.Is(err, want) || errors.Is(err, base.ErrDamaged) == signed || old.Vault.View().Size() != size {
			t.Errorf("signed %t: %v, expected %v and no change", signed, err, want)
		}
		if err := old.Vault.Apply(&leader.Log.Groups[0]); signed && !errors.Is(err, want) {
			t.Errorf("a second attempt gives %v", err)
		}
		leader.Close()
		old.Close()
	}
}
