package disposal_test

import (
	"bytes"
	"fmt"
	"regexp"
	"testing"

	"github.com/cespare/xxhash/v2"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/vaulttest"
)

// Hashes, data keys and times differ in each vault, so only their places are compared with the vectors.
func TestMemoVectors(t *testing.T) {
	f := roomy(t, 1024)
	f.Class("people", "none", retention.Governance, true)
	f.Class("brief", "1s", retention.Governance, true)
	f.put("ann", []byte("a\n"), "people", "ann")
	f.put("bob", []byte("a\n"), "people", "bob")
	f.put("held", []byte("a\n"), "brief", "")
	f.hold(retention.OfKey, "held")
	f.shred("ann")
	f.Must(errorOf(f.Vault.Snapshot(ctx)))
	f.Clock.Pass(day)
	f.dispose(false)
	varying := regexp.MustCompile(`[0-9a-f]{16,64}|"now":"[^"]*"`)
	for _, job := range []string{"disposal", "expiry"} {
		got, want := vaulttest.ReadAll(f.Disk, folder+ledger.MemoFolder+"/"+job), vector(t, "memo/"+job)
		if !bytes.Equal(varying.ReplaceAll(got, []byte("…")), varying.ReplaceAll(want, []byte("…"))) {
			t.Errorf("the memo is\n%s\nbut the vector\n%s", got, want)
		}
		for _, text := range [][]byte{got, want} {
			end := bytes.LastIndex(text, []byte("\nsum ")) + 1
			if string(text[end:]) != fmt.Sprintf("sum %016x\n", xxhash.Sum64(text[:end])) {
				t.Errorf("wrong checksum in\n%s", text)
			}
		}
	}
}
