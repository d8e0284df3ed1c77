package interop

import (
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// policy wants the origin and both signatures of a vault: its log's, and its cosigner's, which
// is ML-DSA-44.
func policy(t *testing.T, s *serving) torchwood.Policy {
	t.Helper()
	signer, err := note.NewVerifier(s.vkeys[0])
	if err != nil {
		t.Fatal(err)
	}
	cosigner, err := torchwood.NewCosignatureVerifier(s.vkeys[1])
	if err != nil {
		t.Fatal(err)
	}
	return torchwood.ThresholdPolicy(3, torchwood.OriginPolicy(s.origin), torchwood.SingleVerifierPolicy(signer), torchwood.SingleVerifierPolicy(cosigner))
}

// TestTorchwood has a client of logs read and verify all entries, and some alone.
func TestTorchwood(t *testing.T) {
	signed, err := shared.get("checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	head, _, err := torchwood.VerifyCheckpoint(signed, policy(t, shared))
	if err != nil {
		t.Fatal(err)
	}
	fetcher, err := torchwood.NewTileFetcher(shared.url+"/log/main", torchwood.WithHTTPClient(shared.client()))
	if err != nil {
		t.Fatal(err)
	}
	client, err := torchwood.NewClient(fetcher)
	if err != nil {
		t.Fatal(err)
	}
	n, bytes := int64(0), 0
	for i, entry := range client.AllEntries(t.Context(), head.Tree, 0) {
		if i != n {
			t.Fatalf("record %d came where %d was due", i, n)
		}
		n++
		bytes += len(entry)
	}
	if client.Err() != nil || n != head.N || n < transactions {
		t.Errorf("%d of %d records: %v", n, head.N, client.Err())
	}
	for _, i := range []int64{0, 255, 256, 65536, head.N - 1} {
		entry, p, err := client.Entry(t.Context(), head.Tree, i)
		if err != nil {
			t.Fatal(err)
		}
		if err := tlog.CheckRecord(p, head.N, head.Hash, i, tlog.RecordHash(entry)); err != nil {
			t.Errorf("record %d: %v", i, err)
		}
	}
	t.Logf("%d records, %d bytes", n, bytes)
}
