package repair

import (
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// lostArtifacts stores second copies of artifacts that a salvage has lost. The copy may have them although it lacks
// their sealed block: it is older than the block, or the block was sealed with holes.
func (r *repairer) lostArtifacts(sealed []record.Block) error {
	if marked, _ := r.dir.Exists(block.MarkFile); !marked {
		return nil
	}
	defer r.closeBlocks()
	if err := r.ownBlocks(sealed); err != nil {
		return err
	}
	lost, _ := r.own.LostArtifacts() // a damaged stub has been reported with its block
	all, left := map[string]int{}, map[string]int{}
	for _, d := range lost {
		file := d.File
		if id, is := block.ParseEvictedFile(file); is {
			file = block.SealedFile(id)
		}
		all[file]++
		if b, err := r.fetch(wanted{Id: d.ID, Size: unknown}); err != nil {
			left[file]++
		} else if err := r.own.WriteHealed(d.ID, b); err != nil {
			return err
		}
		if err := r.ctx.Err(); err != nil {
			return err
		}
	}
	for _, file := range slices.Sorted(maps.Keys(all)) {
		done := Repaired{File: file, What: fmt.Sprintf("a salvage had lost %d of its artifacts", all[file])}
		if left[file] > 0 {
			done.Err = fmt.Errorf("%d of them: %w", left[file], errNotInCopy)
		} else {
			r.report.Files = slices.DeleteFunc(r.report.Files, func(f Repaired) bool { return f.File == file && f.Err != nil })
		}
		r.report.Files = append(r.report.Files, done)
	}
	return nil
}
