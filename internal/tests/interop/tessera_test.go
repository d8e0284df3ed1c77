package interop

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"github.com/transparency-dev/tessera/api"
	"github.com/transparency-dev/tessera/api/layout"
	"github.com/transparency-dev/tessera/client"
	"github.com/transparency-dev/tessera/fsck"
	"golang.org/x/mod/sumdb/note"
)

// tessera makes Tessera's own fetcher for the log at an address.
func tessera(t *testing.T, address string) (*client.HTTPFetcher, note.Verifier) {
	t.Helper()
	u, err := url.Parse(address + "/log/main/")
	if err != nil {
		t.Fatal(err)
	}
	f, err := client.NewHTTPFetcher(u, nil)
	if err != nil {
		t.Fatal(err)
	}
	f.SetAuthorizationHeader("Bearer " + shared.token)
	verifier, err := note.NewVerifier(shared.vkeys[0])
	if err != nil {
		t.Fatal(err)
	}
	return f, verifier
}

// leafHashes are those of the entries in a bundle.
func leafHashes(bundle []byte) ([][]byte, error) {
	var b api.EntryBundle
	if err := b.UnmarshalText(bundle); err != nil {
		return nil, err
	}
	hashes := make([][]byte, len(b.Entries))
	for i, entry := range b.Entries {
		hashes[i] = rfc6962.DefaultHasher.HashLeaf(entry)
	}
	return hashes, nil
}

// TestTessera has Tessera's client read the log, prove records, and follow it as it grows.
func TestTessera(t *testing.T) {
	ctx := t.Context()
	f, verifier := tessera(t, shared.url)
	head, raw, _, err := client.FetchCheckpoint(ctx, f.ReadCheckpoint, verifier, shared.origin)
	if err != nil || head.Size < transactions {
		t.Fatalf("%+v, %v", head, err)
	}
	size := func(context.Context) (uint64, error) { return head.Size, nil }
	var leaves [][]byte
	for e, err := range client.Entries(client.EntryBundles(ctx, 4, size, f.ReadEntryBundle, 0, head.Size), leafHashes) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Index != uint64(len(leaves)) {
			t.Fatalf("record %d came where %d was due", e.Index, len(leaves))
		}
		leaves = append(leaves, e.Entry)
	}
	if uint64(len(leaves)) != head.Size {
		t.Fatalf("%d of %d records", len(leaves), head.Size)
	}
	builder, err := client.NewProofBuilder(ctx, head.Size, f.ReadTile)
	if err != nil {
		t.Fatal(err)
	}
	proofs := 0
	for i := uint64(0); i < head.Size; i += 71 {
		p, err := builder.InclusionProof(ctx, i)
		if err != nil {
			t.Fatal(err)
		}
		if err := proof.VerifyInclusion(rfc6962.DefaultHasher, i, head.Size, leaves[i], p, head.Hash); err != nil {
			t.Errorf("record %d: %v", i, err)
		}
		proofs++
	}

	tracker, err := client.NewLogStateTracker(ctx, f.ReadTile, raw, verifier, shared.origin, client.UnilateralConsensus(f.ReadCheckpoint))
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		put(t, shared, "tessera")
		before := tracker.Latest().Size
		if _, p, _, err := tracker.Update(ctx); err != nil || len(p) == 0 || tracker.Latest().Size <= before {
			t.Errorf("from %d to %d records, a proof of %d hashes: %v", before, tracker.Latest().Size, len(p), err)
		}
	}
	t.Logf("%d records, %d proofs", len(leaves), proofs)
}

// put sets a key to a new value.
func put(t *testing.T, s *serving, key string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.url+"/values/main/"+key, strings.NewReader(time.Now().String()))
	if err != nil {
		t.Fatal(err)
	}
	a, err := s.client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	if text, _ := io.ReadAll(a.Body); a.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", a.Status, text)
	}
}

// TestFsck has Tessera's check of whole logs find nothing, but the one bit that is wrong.
func TestFsck(t *testing.T) {
	head := checkpoint(t, shared)
	// What these paths begin is there in a log of 65,536 records or more.
	for name, damaged := range map[string]string{
		"the log as it is":   "",
		"a tile":             layout.TilePath(0, 100, 0),
		"a tile of level 1":  layout.TilePath(1, 0, 0),
		"a tile of level 2":  layout.TilePath(2, 0, 0),
		"a bundle":           layout.EntriesPath(200, 0),
		"the newest entries": layout.EntriesPath(uint64(head.N-1)/256, 0),
	} {
		t.Run(name, func(t *testing.T) {
			var flipped atomic.Int64
			path := damaged
			if path != "" {
				path = "/log/main/" + path
			}
			proxy := httptest.NewServer(flipping(t, shared.url, path, &flipped))
			defer proxy.Close()
			f, verifier := tessera(t, proxy.URL)
			// With one worker it hangs on what is damaged, and it does not look at its context.
			check := fsck.New(shared.origin, verifier, f, leafHashes, fsck.Opts{N: 4})
			done := make(chan error, 1)
			go func() { done <- check.Check(t.Context()) }()
			select {
			case err := <-done:
				if (err != nil) != (damaged != "") || flipped.Load() == 0 && damaged != "" {
					t.Errorf("%d answers had a wrong bit, and it says: %v", flipped.Load(), err)
				}
				text := "nothing is wrong"
				if err != nil {
					text, _, _ = strings.Cut(err.Error(), "\n")
				}
				t.Logf("%d records, %d files: %.200s", head.N, check.Status().ResourcesFetched, text)
			case <-time.After(time.Minute):
				t.Fatal("no answer within a minute")
			}
		})
	}
}

// flipping is a proxy that changes one bit in the middle of a file whose path begins with
// this: behind it may stand how much of it there is.
func flipping(t *testing.T, address, path string, flipped *atomic.Int64) http.Handler {
	t.Helper()
	to, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Header.Del("Accept-Encoding") // the transport asks for gzip itself, and unpacks it
		},
		ModifyResponse: func(a *http.Response) error {
			if path == "" || !strings.HasPrefix(a.Request.URL.Path, path) {
				return nil
			}
			b, err := io.ReadAll(a.Body)
			if err != nil {
				return err
			}
			b[len(b)/2] ^= 1
			flipped.Add(1)
			a.Body = io.NopCloser(bytes.NewReader(b))
			return nil
		},
	}
}
