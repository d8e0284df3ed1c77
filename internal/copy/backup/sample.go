package backup

import (
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"
	"sort"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
)

// One run verifies a 32nd of a backup's old bytes, within these bounds.
const (
	sampleShare          = 32
	minSample, maxSample = 32 << 20, 1 << 30
)

// sampleFile holds the [samplePosition] of a backup that is too large for one run. Without it, the next run begins at
// the first file.
const sampleFile = ".sampled"

type samplePosition struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	State  []byte `json:"state"` // of the hash at that offset
}

// budgetFunc returns how many of a backup's bytes one run verifies.
type budgetFunc func(total int64) int64

func sampleBudget(total int64) int64 { return min(max(total/sampleShare, minSample), maxSample) }

// sampleIsDamaged hashes the next share of those files of a backup that an update would not read. If it reports true,
// the update must have [Options.Verify], which finds and repairs the damage. m may be nil.
func sampleIsDamaged(ctx context.Context, target fsx.Disk, m *Manifest, budgetOf budgetFunc) bool {
	if m == nil {
		return false
	}
	dir := fsx.NewDir(target, fsx.Rules{{Pattern: sampleFile, Verbs: fsx.Replace | fsx.Discard}})
	files := slices.DeleteFunc(slices.Clone(m.Files), func(f backedUp) bool { return f.Name != "" && !isAppended(f.Name) && !isStub(f.Name) })
	var total int64
	for _, f := range files {
		total += f.Size
	}
	var at samplePosition
	budget := budgetOf(total)
	rotates := total > budget
	if text, err := dir.ReadFile(sampleFile, 4096); rotates && err == nil && json.Unmarshal(text, &at) != nil {
		at = samplePosition{}
	}
	first := sort.Search(len(files), func(i int) bool { return files[i].Path() >= at.File })
	for i := range files {
		f := files[(first+i)%len(files)]
		if at.File != f.Path() || at.Offset > f.Size {
			at = samplePosition{File: f.Path()}
		}
		length := min(f.Size-at.Offset, budget)
		sum, err := at.advance(ctx, dir, length)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) { // the update finds a missing or short file by itself
			continue
		}
		if err != nil || at.Offset == f.Size && sum != f.Hash {
			_ = dir.Discard(sampleFile) // its state may include the damage
			return ctx.Err() == nil
		}
		if budget -= length; at.Offset < f.Size {
			break
		}
	}
	if text, err := json.Marshal(at); rotates && err == nil {
		_ = dir.Replace(sampleFile, text) // on a full disk, the next run verifies the same share
	}
	return false
}

// advance hashes the next bytes of the file, and returns the hash of all up to there.
func (p *samplePosition) advance(ctx context.Context, dir fsx.Dir, length int64) (_ record.ID, err error) {
	sum := sha256.New()
	if p.Offset > 0 {
		if err := sum.(encoding.BinaryUnmarshaler).UnmarshalBinary(p.State); err != nil {
			return record.ID{}, err
		}
	}
	f, err := dir.Open(p.File)
	if err != nil {
		return record.ID{}, err
	}
	defer f.Close()
	if _, err := io.CopyN(iox.ContextWriter(ctx, sum), io.NewSectionReader(f, p.Offset, length), length); err != nil {
		return record.ID{}, err
	}
	p.Offset += length
	p.State, err = sum.(encoding.BinaryMarshaler).MarshalBinary()
	return record.ID(sum.Sum(nil)), err
}
