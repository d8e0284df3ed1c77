package verify

// Tasks read and hash files on any core. Each then leaves the comparison with SHA256SUMS to the caller's goroutine, so
// that finding precedes all that the task concludes from the file.

import (
	"bytes"
	"io"
	"io/fs"

	"graven/internal/format/proof"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record"
	"graven/internal/oversight/pack/batch"
)

type (
	queue = batch.Queue[scratch]
	step  = batch.Step[scratch]
)

// The bytes that tasks may hold.
const (
	proofMemory = 16 << 20
	entryMemory = 24 << 20
)

// scratch is what the tasks of a step share. Each field is made when it is first needed.
type scratch struct {
	buffer     []byte
	csv, jsonl []byte
	evidence   *evidence.Verifier
}

// proofBytes estimates the memory for verifying a proof. The task reports a file that cannot be read.
func (f *files) proofBytes(name string) int64 {
	const least = 4 << 10
	info, err := fs.Lstat(f.dir, name)
	if err != nil {
		return proofMemory
	}
	return 5 * min(max(info.Size(), least), proof.MaxFile)
}

// readIn is [files.read] for a task.
func (f *files) readIn(s *step, name string) ([]byte, error) {
	content, listed, err := f.readAhead(name)
	if err == nil {
		s.Then(listed)
	}
	return content, err
}

// readAhead reads a proof, and returns the function to call when it is next in SHA256SUMS.
func (f *files) readAhead(name string) (content []byte, listed func() error, err error) {
	content, err = f.unlisted(name, proof.MaxFile)
	id, size := record.IDOf(content), int64(len(content))
	return content, func() error { return f.listed(name, id, size) }, err
}

// copyIn is [files.copy] for a task.
func (f *files) copyIn(s *step, name string, w io.Writer) (record.ID, uint64, error) {
	if s.Scratch.buffer == nil {
		s.Scratch.buffer = make([]byte, 64<<10)
	}
	id, size, err := f.digest(s.Ctx, name, w, s.Scratch.buffer)
	if err == nil {
		s.Then(func() error { return f.listed(name, id, size) })
	}
	return id, uint64(size), err
}

// comparison is a writer that compares a file with what it should be.
type comparison struct {
	rest    []byte
	differs bool
}

func (c *comparison) Write(p []byte) (int, error) {
	rest, same := bytes.CutPrefix(c.rest, p)
	c.rest, c.differs = rest, c.differs || !same
	return len(p), nil
}

func (c *comparison) result(name string) error {
	if c.differs || len(c.rest) > 0 {
		return wrong(name, "it is not what the proofs give")
	}
	return nil
}
