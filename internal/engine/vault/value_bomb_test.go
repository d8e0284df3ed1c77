package vault_test

import (
	"errors"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestValueOfAnInventedSize: whoever signs a log can say in two lines that a value has a terabyte. A server
// that keeps a mirror of it reads rows and anchors whole.
func TestValueOfAnInventedSize(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), func(*record.Genesis) {})
	list := block.AppendList(nil, block.List{Size: 1 << 40, Chunk: 1 << 40, Chunks: make([]record.ID, 1)})
	s.Group(vaulttest.Put("list", string(list)))
	id := record.IDOf(list)
	value, err := s.Vault.View().ValueOf(&record.Op{Kind: record.OpPut, Size: 1 << 40, Chunks: &id})
	if err == nil {
		_, err = value.Bytes()
	}
	if !errors.Is(err, base.ErrLimit) {
		t.Errorf("%v, wanted a limit", err)
	}
}
