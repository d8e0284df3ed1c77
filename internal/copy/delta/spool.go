package delta

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// spool is where the frames of a delta wait until their part is whole: a file in the store. What a
// broken line or a killed process leaves there is not sent again.
//
// It is never synced, and nothing relies on it. The source compares its checksum with what it
// would send, and everything in it is verified as if it had come just now.
type spool struct {
	file fsx.File
	in   *bufio.Reader // the frames behind those in the file
	size int64         // of the file
	at   int64         // where the next frame begins; at most size
}

// brokeOff is the error of a delta that cannot be read to its end.
func brokeOff(err error) error {
	return fmt.Errorf("%w: the delta ended early: %v", base.ErrInterrupted, err)
}

// maxHeaderLine bounds the lines that stand between the bytes of a delta.
const maxHeaderLine = 128

// headerLine reads up to and with a newline, or as much as such a line may have.
func headerLine(r io.ByteReader) (line []byte, err error) {
	for len(line) < maxHeaderLine && !bytes.HasSuffix(line, []byte{'\n'}) {
		c, err := r.ReadByte()
		if err != nil {
			return line, err
		}
		line = append(line, c)
	}
	return line, nil
}

// keep appends to the file.
func (s *spool) keep(p []byte) error {
	n, err := s.file.WriteAt(p, s.size)
	s.size += int64(n)
	return err
}

// header reads the first line of the next frame.
func (s *spool) header() (string, error) {
	line, err := headerLine(bufio.NewReaderSize(io.NewSectionReader(s.file, s.at, s.size-s.at), maxHeaderLine))
	if errors.Is(err, io.EOF) {
		rest, cut := headerLine(s.in)
		if err = s.keep(rest); err == nil && cut != nil {
			err = brokeOff(cut)
		}
		line = append(line, rest...)
	}
	s.at += int64(len(line))
	return string(line), err
}

// frame waits for the next frame, which must be of a kind. It can be read until clear is called.
func (s *spool) frame(k frameKind) (*io.SectionReader, error) {
	line, err := s.header()
	if err != nil {
		return nil, err
	}
	length := int64(decimal(strings.TrimSpace(strings.TrimPrefix(line, k.name))))
	if line != k.header(length) || length > k.most {
		return nil, fmt.Errorf("%w: the delta has %.40q, expected `%s` and a length of at most %d", base.ErrDamaged, line, k.name, k.most)
	}
	for end := s.at + length; s.size < end; {
		if _, err := s.in.Peek(1); err != nil {
			return nil, brokeOff(err)
		}
		come, _ := s.in.Peek(int(min(int64(s.in.Buffered()), end-s.size)))
		if err := s.keep(come); err != nil {
			return nil, err
		}
		_, _ = s.in.Discard(len(come)) // it is in the buffer
	}
	s.at += length
	return io.NewSectionReader(s.file, s.at-length, length), nil
}

// bytes is frame, in memory.
func (s *spool) bytes(k frameKind) ([]byte, error) {
	f, err := s.frame(k)
	if err != nil {
		return nil, err
	}
	b := make([]byte, f.Size())
	_, err = io.ReadFull(f, b)
	return b, err
}

// path is a frame of hashes.
func (s *spool) path() ([]merkle.Hash, error) {
	b, err := s.bytes(pathFrame)
	if err != nil || len(b) == 0 {
		return nil, err
	}
	path, err := merkle.ParseTileBytes(b, len(b)/merkle.HashSize)
	if err != nil {
		return nil, fmt.Errorf("%w: a path in the delta: %w", base.ErrDamaged, err)
	}
	return path, nil
}

// clear lets go of a part that was applied.
func (s *spool) clear() error {
	s.at, s.size = 0, 0
	return s.file.Truncate(0)
}

// stretch is some groups of a delta with all that they need. It is their [origin].
type stretch struct {
	groups    []*logscan.Group
	ended     map[vault.BlockNumber]uint64
	artifacts artifactReader
	prepared  map[*logscan.Group][]*ledger.Prepared
	blocks    map[record.ID]*io.SectionReader
	mirror    *vault.Vault // nil until offerStubs
}

// rest waits for the frames behind the path of a stretch, whose records were verified: they say how
// long chunk blocks may be.
func (s *spool) rest(groups []*logscan.Group, stubs bool) (*stretch, error) {
	text, err := s.bytes(endedFrame)
	if err != nil {
		return nil, err
	}
	t := &stretch{groups: groups, blocks: map[record.ID]*io.SectionReader{}}
	if t.ended, err = parseEnded(text); err != nil {
		return nil, err
	}
	artifacts, err := s.frame(artifactsFrame)
	if err != nil {
		return nil, err
	}
	t.artifacts = artifactReader{in: bufio.NewReaderSize(artifacts, int(min(artifacts.Size(), 64<<10))), left: artifacts.Size()}
	for _, g := range groups {
		for _, rec := range g.Blocks {
			kind := blockFrame(rec)
			if rec.Number != nil {
				t.ended[vault.BlockNumber{Class: rec.Class, Number: *rec.Number}] = rec.Count
				if kind = stubFrame; !stubs {
					continue
				}
			}
			if t.blocks[rec.ID], err = s.frame(kind); err != nil {
				return nil, err
			}
		}
	}
	return t, nil
}

// Artifact passes over those that the mirror does not ask for: it has them.
func (t *stretch) Artifact(id record.ID) ([]byte, error) {
	for {
		a, err := t.artifacts.next()
		switch {
		case errors.Is(err, errNoArtifact):
			return nil, fmt.Errorf("%w: no artifact in the delta has the hash %v", base.ErrDamaged, id)
		case err != nil:
			return nil, err
		case a.disposed:
			if b, is, err := t.placeholder(a.bytes, id); is {
				return b, err
			}
		case a.id == id:
			return a.bytes, nil
		}
	}
}

func (t *stretch) ChunkBlock(rec record.Block) (fsx.File, error) {
	return fsx.Reading(t.blocks[rec.ID], t.blocks[rec.ID].Size()), nil
}

func (t *stretch) BlockEnded(class string, number, count uint64) bool {
	n, ok := t.ended[vault.BlockNumber{Class: class, Number: number}]
	return ok && n == count
}

func (t *stretch) Place(uint64) (journal.Pos, error) { return journal.Pos{}, nil }
