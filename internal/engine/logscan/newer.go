package logscan

import (
	"io"
	"math"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// NewerCommits returns an error that matches [base.ErrUnsupported] if the published checkpoint ends with a commit line
// of an unknown version, and the lines up to it have the signed root. To a [Scanner], such a log looks unfinished.
// For any other log it returns nil, usually after reading one file.
func NewerCommits(dir fsx.Dir) error {
	head, _, err := vaultdir.ReadCheckpoint(dir)
	if err != nil {
		return nil
	}
	entries, _ := dir.ReadDir("log")
	var firsts []uint64
	for _, e := range entries {
		if first, ok := journal.ParseName(e.Name); ok && first < head.Size {
			firsts = append(firsts, first)
		}
	}
	if len(firsts) == 0 {
		return nil
	}
	var last []byte
	readLines(dir, firsts[len(firsts)-1], head.Size, func(line []byte) { last = append(last[:0], line...) })
	f, err := record.ParseFrame(last)
	if err != nil || f.Kind != record.KindCommit || f.V == record.Version {
		return nil
	}
	var tree merkle.Tree
	for _, first := range firsts {
		readLines(dir, first, head.Size, func(line []byte) { tree.Append(merkle.LeafHash(line)) })
	}
	if tree.Root() != head.Root {
		return nil
	}
	return base.Newer("record %d as %s", f.Seq, record.Feature(f.Kind, f.V))
}

// readLines passes on the lines of a log file before record end, as far as they can be read.
func readLines(dir fsx.Dir, first, end uint64, use func(line []byte)) {
	f, err := dir.Open(vaultdir.LogName(first))
	if err != nil {
		return
	}
	defer f.Close()
	lines := NewLineReader(io.NewSectionReader(f, 0, math.MaxInt64))
	for range end - first {
		line, err := lines.Next()
		if err != nil {
			return
		}
		use(line[:len(line)-1])
	}
}
