package check_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

const mainFolder = "vaults/main/"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expectFinding requires that a report has findings, and that each is about a file and contains a text.
func expectFinding(t *testing.T, r *check.Report, file, text string) {
	t.Helper()
	unexpected := func(f base.Finding) bool { return f.File != file || !strings.Contains(f.What, text) }
	if len(r.Findings) == 0 || slices.ContainsFunc(r.Findings, unexpected) {
		t.Errorf("the check finds %v, expected only %q about the file %q", r.Findings, text, file)
	}
}

// An open block is first verified with all its frames. The replay then shows that no record names the last one.
func TestCheckVerifiesAnOpenBlockUpToItsLastRecord(t *testing.T) {
	mem, file := fsx.NewMem(), block.OpenFile("main", 0)
	s := vaulttest.NewScript(t, mem, nil)
	s.Group(vaulttest.Put("key", "a committed value"))
	s.Close()
	surplus := []byte("a surplus value")
	vaulttest.Extend(t, mem, file, block.AppendFrame(nil, block.Artifact{ID: record.IDOf(surplus), Bytes: surplus}))

	for value, matters := range map[string]bool{"a committed value": true, "a surplus value": false} {
		t.Run(value, func(t *testing.T) {
			disk := mem.Clone()
			at := bytes.Index(vaulttest.ReadAll(disk, mainFolder+file), []byte(value))
			vaulttest.HurtAt(t, disk, mainFolder+file, int64(at))
			for _, workers := range []int{1, 2} {
				r := checkWith(t, disk, workers, vaulttest.ReadingOptions())
				if matters {
					expectFinding(t, r, file, record.IDOf([]byte(value)).Hex())
				} else if r.Damaged() {
					t.Errorf("the check finds %v, expected nothing", r.Findings)
				}
			}
		})
	}
}

const forgedChunkSize = 128 << 10

// withForgedValue returns an open vault with a value whose chunks are intact, but do not have the value's hash. It repeats
// one chunk, so that a large value takes little space.
func withForgedValue(t *testing.T, disk fsx.Disk, chunks int) *vaulttest.Script {
	s := vaulttest.NewScript(t, disk, func(g *record.Genesis) {
		g.ChunkSize = forgedChunkSize
		g.ValueLimit = forgedChunkSize / 2 // the forged list is stored as an ordinary value
	})
	chunk := strings.Repeat("x", forgedChunkSize)
	s.Group(s.Stage("honest", chunk))
	list := block.List{
		Whole:  record.IDOf([]byte("another value")),
		Size:   uint64(chunks) * forgedChunkSize,
		Chunk:  forgedChunkSize,
		Chunks: slices.Repeat([]record.ID{record.IDOf([]byte(chunk))}, chunks),
	}
	text := block.AppendList(nil, list)
	s.Group(vaulttest.Put("list", string(text)))
	forged := vaulttest.Put("forged", string(text)) // these bytes are stored already
	op := &forged.Ops()[0]
	op.Value = list.Whole
	op.Size = list.Size
	op.Chunks = new(record.IDOf(text))
	s.Group(forged)
	return s
}

func TestCheckHashesAValueTooLargeForAWorker(t *testing.T) {
	const largestForAWorker = 64 << 20
	mem := fsx.NewMem()
	withForgedValue(t, mem, largestForAWorker/forgedChunkSize+1).Close()
	expectFinding(t, vaulttest.CheckAll(t, mem, true), "", "the chunks hash to")
}

func TestCheckHashesAValueNextToAnEvictedBlock(t *testing.T) {
	mem := fsx.NewMem()
	s := withForgedValue(t, mem, 2)
	other := s.Stage("other", strings.Repeat("y", forgedChunkSize))
	rec := other.Contents()[0].Upload().Block
	s.Group(other)
	s.Close()
	archived := vaulttest.ReadAll(mem, mainFolder+block.SealedFile(rec.ID))
	s.Host.Archive = func(_ string, p []byte, off int64) error {
		copy(p, archived[off:])
		return nil
	}
	s.Reopen()
	defer s.Close()
	never := func(int64) bool { return false }
	_, err := s.Vault.Ledger().Blocks.Evict(rec, "test://other", never, never)
	must(t, err)

	r, err := check.Run(t.Context(), s.Store, "main", check.Options{})
	must(t, err)
	expectFinding(t, r, "", "the chunks hash to")
}

func TestResumedCheckReadsADamagedBlockAgain(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	defer s.Close()
	first := s.Stage("first", strings.Repeat("x", 100))
	file := block.SealedFile(first.Contents()[0].Upload().Block.ID)
	s.Group(first, s.Stage("second", strings.Repeat("y", 100)))
	s.Settle()
	at := bytes.Index(vaulttest.ReadAll(mem, mainFolder+file), []byte("xxx"))
	vaulttest.HurtAt(t, mem, mainFolder+file, int64(at))

	// Each check is cancelled later, until one has saved its progress.
	for stop := 1; len(vaulttest.ReadAll(mem, mainFolder+check.CheckFile)) == 0; stop++ {
		ctx, cancel := context.WithCancel(t.Context())
		calls := 0
		_, err := check.Run(ctx, s.Store, "main", check.Options{Progress: func(int64, int64) {
			if calls++; calls == stop {
				cancel()
			}
		}})
		cancel()
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("the check ends with %v before it has saved any progress", err)
		}
	}
	r, err := check.Run(t.Context(), s.Store, "main", check.Options{Resume: true})
	must(t, err)
	if !slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.File == file }) {
		t.Errorf("the resumed check finds %v, expected damage in %s", r.Findings, file)
	}
}
