package transfer_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/copy/transfer"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/evict"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// evictingPeer is a peer with an archive in memory.
type evictingPeer struct {
	*peer
	objects map[string][]byte
	fetched atomic.Int64
	down    bool
	listed  func(*transfer.Listing) // may be nil
}

// newEvictingPeer has numbered blocks and chunk blocks, before and after the end of its index segments.
func newEvictingPeer(t *testing.T) *evictingPeer {
	p := &evictingPeer{peer: &peer{disk: fsx.NewMem()}, objects: map[string][]byte{}}
	p.Script = vaulttest.NewScript(t, p.disk, func(g *record.Genesis) { g.BlockBytes, g.ValueLimit, g.ChunkSize, g.RunRecords = 8192, 2048, 2048, 16 })
	p.Close()
	p.Host.Archive = p.readAt
	p.Reopen()
	t.Cleanup(p.Close)
	for i := range 30 {
		p.Group(vaulttest.Put(fmt.Sprint("small", i), fmt.Sprintf("%2000d", i)))
		if i%10 == 9 {
			p.Group(p.Stage(fmt.Sprint("large", i), fmt.Sprintf("%-3000d%4000d", i, i)))
		}
		p.Settle()
	}
	return p
}

func (p *evictingPeer) readAt(location string, b []byte, off int64) error {
	if p.down {
		return errors.New("no credentials")
	}
	p.fetched.Add(int64(copy(b, p.objects[location][off:])))
	return nil
}

func (p *evictingPeer) evict() (blocks int) {
	e, err := evict.New(p.Vault)
	if err != nil {
		p.T.Fatal(err)
	}
	r, err := e.Run(p.T.Context(), evict.Options{Locate: func(_ context.Context, id record.ID) (c evict.Copy, err error) {
		c = evict.Copy{Location: "test://" + id.Hex(), Held: true}
		p.objects[c.Location], err = p.Vault.Ledger().Dir.ReadFile(block.SealedFile(id), 1<<20)
		return c, err
	}})
	if p.fetched.Store(0); err != nil || r.Evicted < 6 {
		p.T.Fatalf("%+v, %v", r, err)
	}
	return r.Evicted
}

func (p *evictingPeer) Listing(ctx context.Context) (*transfer.Listing, error) {
	list, err := transfer.ListEvicted(ctx, p.Vault)
	if err == nil && p.listed != nil {
		p.listed(list)
	}
	return list, err
}

// copyStubs is one run of a node with access to the archive. It returns the bytes that the copy has read from there.
func (p *evictingPeer) copyStubs(d fsx.Disk, rebuild bool) (stubs int, fetched int64, err error) {
	ctx, host, o := p.T.Context(), vaulttest.ScriptHost(d, 7), p.options()
	host.Archive, o.Evicted, o.Rebuild = p.readAt, true, rebuild
	s, err := store.Open(ctx, host, vaulttest.ScriptOptions(), nil)
	if err != nil {
		p.T.Fatal(err)
	}
	defer s.Close()
	p.fetched.Store(0)
	if _, err := transfer.Copy(ctx, s, p, o); err != nil {
		return 0, 0, err
	}
	fetched = p.fetched.Load()
	if r, err := check.Run(ctx, s, "main", check.Options{}); err != nil || len(r.Findings) > 0 {
		p.T.Fatalf("the check of the copy: %v, %+v", err, r)
	}
	if _, err := d.Stat("vaults/main/" + block.MarkFile); err != nil {
		p.T.Errorf("release 0.1.0 would open the copy: %v", err)
	}
	entries, err := d.ReadDir("vaults/main/" + block.EvictedFolder)
	return len(entries), fetched, err
}

func TestCopyTakesStubs(t *testing.T) {
	p := newEvictingPeer(t)
	blocks := p.evict()
	for _, rebuild := range []bool{false, true} {
		if stubs, fetched, err := p.copyStubs(emptyNode(t), rebuild); err != nil || stubs != blocks || fetched != int64(blocks*block.TrailerSize) {
			t.Errorf("%d of %d blocks have stubs, and %d bytes were read from the archive: %v", stubs, blocks, fetched, err)
		}
	}
}

// Release 0.2.0 asks in this way. The copy is checked without an archive.
func TestCopyOfWholeBlocks(t *testing.T) {
	p := newEvictingPeer(t)
	p.evict()
	d := emptyNode(t)
	if _, err := copyTo(d, p, p.options()); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("stubs that were not asked for give %v", err)
	}
	p.down = true
	if _, err := copyTo(d, p.peer, p.options()); !errors.Is(err, base.ErrUnavailable) || errors.Is(err, base.ErrDamaged) {
		t.Errorf("an outage gives %v", err)
	}
	p.down = false
	if _, err := copyTo(d, p.peer, p.options()); errors.Join(err, p.isCopy(d)) != nil {
		t.Error(err, p.isCopy(d))
	}
}

func TestCopyWithoutAccessToTheArchive(t *testing.T) {
	p := newEvictingPeer(t)
	p.evict()
	d := emptyNode(t)
	p.down = true
	if _, _, err := p.copyStubs(d, false); !errors.Is(err, base.ErrUnavailable) || errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "no credentials") {
		t.Errorf("the error is %v", err)
	}
	p.down = false
	if _, _, err := p.copyStubs(d, false); err != nil {
		t.Errorf("the next attempt: %v", err)
	}
}

func TestBlocksAreEvictedAfterTheListing(t *testing.T) {
	p := newEvictingPeer(t)
	blocks := 0
	p.listed = func(*transfer.Listing) { p.listed, blocks = nil, p.evict() }
	if stubs, fetched, err := p.copyStubs(emptyNode(t), false); err != nil || stubs != blocks || fetched != int64(blocks*block.TrailerSize) {
		t.Errorf("%d of %d blocks have stubs, and %d bytes were read from the archive: %v", stubs, blocks, fetched, err)
	}
}

// withOtherArtifact changes the first id in a stub's table of contents, and gives the stub the right checksums.
func withOtherArtifact(stub []byte) []byte {
	_, rest, _ := bytes.Cut(stub, []byte("\n"))
	at := bytes.Index(rest, []byte("graven-block"))
	lines, kept := rest[:at], slices.Clone(rest[at:])
	toc := bytes.LastIndex(kept, []byte("toc "))
	copy(kept[toc+bytes.IndexByte(kept[toc:], '\n')+1:], "00000000")
	lines = bytes.Replace(lines, []byte(record.IDOf(rest[at:]).String()), []byte(record.IDOf(kept).String()), 1)
	return fmt.Appendf(nil, "graven-evicted 1 %v\n%s%s", record.IDOf(lines), lines, kept)
}

func TestFalseStub(t *testing.T) {
	p := newEvictingPeer(t)
	p.evict()
	list, _ := p.Listing(t.Context())
	for _, f := range list.Evicted {
		for _, rebuild := range []bool{false, true} {
			p.send = func(part transfer.Part, b []byte) ([]byte, error) {
				if part.Name == f.Name {
					b = withOtherArtifact(b)
				}
				return b, nil
			}
			_, _, err := p.copyStubs(emptyNode(t), rebuild)
			if !errors.Is(err, base.ErrDamaged) || strings.Contains(err.Error(), "damaged stub") {
				t.Errorf("another table in %s gives %v", f.Name, err)
			}
		}
	}
	p.send = nil
	for location, object := range p.objects {
		p.objects[location] = append([]byte("x"), object...)
	}
	if _, _, err := p.copyStubs(emptyNode(t), false); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("objects of another size give %v", err)
	}
}

func TestListingVectors(t *testing.T) {
	p := newEvictingPeer(t)
	for name, want := range map[string]error{"v2.json": base.ErrDamaged, "v3-unknown.json": base.ErrUnsupported} {
		text, err := os.ReadFile("../../../testdata/format/listing/" + name)
		var vector transfer.Listing
		if err = errors.Join(err, json.Unmarshal(text, &vector)); err != nil {
			t.Fatal(err)
		}
		if again, _ := json.Marshal(vector); string(again)+"\n" != string(text) || len(vector.Evicted) != 1 {
			t.Errorf("%s is written as %s", name, again)
		}
		p.listed = func(list *transfer.Listing) { *list = vector } // a known version gets as far as the log, which is another
		if _, _, err := p.copyStubs(emptyNode(t), false); !errors.Is(err, want) {
			t.Errorf("%s gives %v, expected %v", name, err, want)
		}
	}
}
