package check

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/util/pipeline"
)

// segmentJob writes the index segment of one run while the replay continues with the next. It merges what is due, and
// compares each new segment with the vault's own.
type segmentJob struct {
	*pipeline.Task
	seal   *ledger.Seal
	last   uint64       // the run's last record
	dir    fsx.Dir      // the vault's
	ownDir fsx.Dir      // has checkFolder
	own    *index.Index // the replay's
	files  []string     // of the vault's index, sorted

	equal    []string // the files that are the same in both indexes
	suspects []base.Finding
	sealErr  error
	err      error // of a merge or a comparison
}

// startSegment begins the job of the run that has ended with record seq.
func (s *stateChecker) startSegment(seq uint64) error {
	if s.ledger.Pages == nil {
		return nil
	}
	if err := s.finishSegment(); err != nil {
		return err
	}
	seal, err := s.ledger.BeginSeal(seq + 1)
	if err != nil {
		return s.sealFailed(seq, err)
	}
	job := &segmentJob{seal: seal, last: seq, dir: s.dir, ownDir: s.replayDir, own: s.ledger.Index, files: s.files}
	job.Task, s.segment = pipeline.Start(s.ctx, job.run), job
	return nil
}

// finishSegment waits for the job under way, if there is one.
func (s *stateChecker) finishSegment() error {
	job := s.segment
	if job == nil {
		return nil
	}
	s.segment = nil
	defer job.Stop()
	if err := job.Wait(); err != nil {
		return &outside{err}
	}
	if job.sealErr != nil {
		return s.sealFailed(job.last, job.sealErr)
	}
	job.seal.Finish()
	for _, file := range job.equal {
		s.intact[file] = true
	}
	s.suspects = append(s.suspects, job.suspects...)
	if job.err != nil {
		return &outside{job.err}
	}
	return nil
}

// sealFailed ends the replay. A run with a lost value has no segment, but a replay in memory needs none and gets further.
func (s *stateChecker) sealFailed(seq uint64, err error) error {
	if s.live == nil && s.borrowed != nil {
		s.borrowed.failure.CompareAndSwap(nil, &err)
	}
	return s.stopped(seq, err)
}

func (j *segmentJob) run(ctx context.Context) {
	first, err := j.seal.Write()
	if err != nil {
		j.sealErr = err
		return
	}
	j.err = j.compareAndMerge(ctx, []index.Made{first})
}

// compareAndMerge merges one level at a time, because a merge removes the files that it has read.
func (j *segmentJob) compareAndMerge(ctx context.Context, made []index.Made) (err error) {
	for level := uint64(1); len(made) > 0 && err == nil; level++ {
		for _, m := range made {
			for _, name := range j.own.FilesOf(m.Level, m.Number) {
				if err := j.compare(ctx, "index/"+name); err != nil {
					return err
				}
			}
		}
		made, err = j.own.MergeTo(ctx, level)
	}
	return err
}

// compare compares a file of the replay's index with the vault's, if the vault has it.
func (j *segmentJob) compare(ctx context.Context, file string) error {
	if _, inUse := slices.BinarySearch(j.files, file); !inUse {
		return nil
	}
	if equalFiles(ctx, j.dir, j.ownDir.Sub(checkFolder), file) {
		j.equal = append(j.equal, file)
		return nil
	}
	got, _, err := vaultdir.HashFile(ctx, j.dir, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // merged meanwhile
	}
	if errors.Is(err, fsx.ErrTooManyFiles) {
		return err
	}
	want, _, ownErr := vaultdir.HashFile(ctx, j.ownDir, checkFolder+"/"+file)
	if ownErr != nil {
		return ownErr
	}
	if err != nil || got != want {
		j.suspects = append(j.suspects, base.Finding{File: file, Offset: -1, What: fmt.Sprintf("the file has SHA-256 %v, but the log gives %v", got, want)})
	}
	return nil
}

// equalFiles reports whether two files could be read to their ends, and have the same bytes.
func equalFiles(ctx context.Context, first, second fsx.Dir, name string) bool {
	a, err := first.Open(name)
	if err != nil {
		return false
	}
	defer a.Close()
	b, err := second.Open(name)
	if err != nil {
		return false
	}
	defer b.Close()
	const piece = 32 << 10
	x, y := make([]byte, piece), make([]byte, piece)
	for at := int64(0); ctx.Err() == nil; at += piece {
		n, errA := a.ReadAt(x, at)
		m, errB := b.ReadAt(y, at)
		if !bytes.Equal(x[:n], y[:m]) {
			return false
		}
		if errA != nil || errB != nil {
			return errors.Is(errA, io.EOF) && errors.Is(errB, io.EOF)
		}
	}
	return false
}
