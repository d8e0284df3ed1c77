package relay

import (
	"bytes"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/archivetest"
)

func keyOf(block []byte) (key, hash string) {
	hash = record.IDOf(block).Hex()
	return prefix + "blocks/sealed/" + hash[:2] + "/" + hash + ".blk", hash
}

func TestPermitNeedsAProtectedCopy(t *testing.T) {
	t.Parallel()
	ctx, block := t.Context(), bytes.Repeat([]byte("0123456789\n"), 10_000)
	key, hash := keyOf(block)
	locked, whole := archive.Lock{Mode: retention.Governance, Until: time.Now().Add(time.Hour)}, [][2]int{{0, 50_000}, {50_000, len(block)}}
	for name, c := range map[string]struct {
		stored   []byte
		lock     archive.Lock
		reads    [][2]int
		unlocked bool
		want     error
	}{
		"locked":            {block, locked, whole, false, nil},
		"held":              {block, archive.Lock{Hold: true}, whole, false, nil},
		"unlocked, allowed": {block, archive.Lock{}, whole, true, nil},
		"unlocked":          {block, archive.Lock{}, whole, false, base.ErrDenied},
		"not read":          {block, locked, nil, true, base.ErrDenied},
		"read in part":      {block, locked, [][2]int{{0, 50_000}, {50_001, len(block)}}, true, base.ErrDenied},
		"with other bytes":  {append([]byte("a"), block[1:]...), locked, whole, true, base.ErrDenied},
	} {
		t.Run(name, func(t *testing.T) {
			b := archivetest.New(time.Now)
			o, err := b.Put(ctx, key, bytes.NewReader(c.stored), archive.PutOptions{Size: int64(len(c.stored)), Lock: c.lock})
			expect(t, err, nil)
			s := NewServer(b, prefix, nil)
			s.GuardEviction(Eviction{Unlocked: c.unlocked, Now: time.Now, Permit: func(hash string) string { return "for " + hash }})
			dial, _ := connectTo(t, s)
			e := NewEvicted(dial, archive.Place{Bucket: "records", Prefix: prefix})
			for _, r := range c.reads {
				expect(t, e.ReadAt(ctx, archive.Location{Bucket: "records", Object: o}.String(), make([]byte, r[1]-r[0]), int64(r[0])), nil)
			}
			permit, err := e.Permit(ctx, hash)
			if expect(t, err, c.want); (permit == "for "+hash) != (c.want == nil) {
				t.Errorf("the permit is %q", permit)
			}
			for _, outside := range []string{"s3://others/" + key, "s3://records/all/other/blocks/sealed/00/" + hash + ".blk"} {
				expect(t, e.ReadAt(ctx, outside, make([]byte, 1), 0), base.ErrDenied)
			}
		})
	}
}

func TestWorkerCannotDestroyAnEvictedBlock(t *testing.T) {
	t.Parallel()
	ctx, block := t.Context(), []byte("a block")
	key, hash := keyOf(block)
	for name, c := range map[string]struct {
		Eviction
		overwrite, delete error
	}{
		"while evicting":  {Eviction{Permit: func(string) string { return "" }}, base.ErrDamaged, base.ErrDenied},
		"evicted earlier": {Eviction{HasStub: func(h string) bool { return h == hash }}, base.ErrDamaged, base.ErrDenied},
		"never evicted":   {Eviction{HasStub: func(string) bool { return false }}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			plain := archivetest.New(time.Now)
			plain.Plain = true
			s := NewServer(plain, prefix, nil)
			s.GuardEviction(c.Eviction)
			dial, _ := connectTo(t, s)
			b := NewBucket(dial)
			o, err := b.Put(ctx, key, bytes.NewReader(block), archive.PutOptions{Size: int64(len(block))})
			expect(t, err, nil)
			expect(t, errOf(b.Put(ctx, key, bytes.NewReader(block[1:]), archive.PutOptions{Size: int64(len(block) - 1)})), c.overwrite)
			expect(t, b.Delete(ctx, o), c.delete)
			if got := plain.Download()[key]; c.delete != nil && (got == nil || !bytes.Equal(got.Data, block)) {
				t.Errorf("the bucket has %v", got)
			}
		})
	}
}
