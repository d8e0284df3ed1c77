package cluster

import (
	"encoding/binary"
	"errors"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// TestNotHereYet asks a node for a vault that it does not have: peers must come again, for it may
// have just started.
func TestNotHereYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, "")
		l.start()
		l.found("main", "")
		if _, _, err := l.node(0).replicaOf(record.VaultID{1}.String()); !tryAgain(err) {
			t.Errorf("asked for a vault that is not here: %v", err)
		}
		l.stop()
	})
}

// TestPeersAskTooMuch asks for more than a peer ever needs: what it costs has a bound.
func TestPeersAskTooMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 48, nil, "", "")
		l.put(l.node(0), "main", "k", "v")
		v, err := l.node(0).Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		twice := []record.ID{{1}, {1}}
		if _, err := (&elder{l.node(1), 1, v.ID()}).Artifacts(t.Context(), twice); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("one artifact is asked for twice: %v", err)
		}
		for i := range maxKeys + 1 {
			var id record.VaultID
			binary.BigEndian.PutUint32(id[:], uint32(i))
			if err := l.node(0).keepKeys(id, []byte("keys")); (err != nil) != (i == maxKeys) || err != nil && !errors.Is(err, base.ErrBusy) {
				t.Fatalf("keys of vault %d that is not there: %v", i, err)
			}
		}
		l.stop()
	})
}
