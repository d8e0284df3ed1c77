package check_test

import (
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// Every artifact is intact, and the record agrees with its list of chunks. Only the hash of the entire value differs.
func TestCheckHashesALargeValue(t *testing.T) {
	const valueLimit = 1000 // so that the forged list can be stored as an ordinary value
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { g.ValueLimit = valueLimit })
	honest := s.Stage("large", strings.Repeat("x", valueLimit+1))
	listID := *honest.Ops()[0].Chunks
	s.Group(honest)
	list, err := s.Vault.Ledger().Blocks.ReadList(listID)
	if err != nil {
		t.Fatal(err)
	}
	list.Whole = record.IDOf([]byte("another value"))
	text := block.AppendList(nil, list)
	s.Group(vaulttest.Put("list", string(text)))
	forged := vaulttest.Put("forged", "")
	op := &forged.Ops()[0]
	op.Value, op.Size, op.Chunks = list.Whole, list.Size, new(record.IDOf(text))
	s.Group(forged)
	s.Close()

	findings := vaulttest.CheckAll(t, mem, true).Findings
	if len(findings) != 1 || !strings.Contains(findings[0].What, "the chunks hash to") {
		t.Errorf("check finds %v, expected that the chunks have another hash", findings)
	}
}
