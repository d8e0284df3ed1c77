package vaultdir

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
)

// manifest says what a snapshot is. Everything in it follows from the log up to its
// position, so that the same log gives the same bytes on every machine:
//
//	graven-snapshot: 1
//	vault: "0123…"
//	number: 3
//	position: 120                  seq of a commit line
//	size: 121                      of the tree right behind it
//	time: "2026-01-01T00:00:00.001000000Z"   of that line
//	height: 40                     of that commit
//	root: "…"                      of the tree of that size, base64
//	state: "…"                     the state root that the line holds
//	blocks:                        all that hold artifacts of records up to the position
//	  count: 4
//	  bytes: 4711                  of their files
//	  list: "sha256:…"             of pinned-blocks.txt
//	  classes:
//	    - class: "log"
//	      sealed: 1                blocks 0 to sealed-1
//	      artifacts: 2             in them, up to the position
//	  chunk_blocks: 0              the first that the log admits
//	index:                         the runs that end at or before size
//	  format: 1
//	  runs: 12
//	  records: 96                  in them
//	  segments: ["0-00000000"]     that cover them when all merges are done
//
// It is YAML, and only what this program would write itself is read.
type SnapshotManifest struct {
	Vault            record.VaultID
	Number, Position uint64
	Time             time.Time
	Height           uint64
	Root, State      merkle.Hash

	Blocks, Bytes uint64
	List          record.ID
	Mark          block.Mark // of each class Number is that of the last block, Total the artifacts; Count is not written

	Format, Runs, Records uint64
}

const (
	manifestVersion  = 1
	snapshotTimeForm = "2006-01-02T15:04:05.000000000Z"
)

// size is that of the tree right behind the position.
func (m *SnapshotManifest) size() uint64 { return m.Position + 1 }

// Text is the manifest as it is written.
func (m *SnapshotManifest) Text() []byte {
	b := fmt.Appendf(nil, "graven-snapshot: %d\nvault: %q\nnumber: %d\nposition: %d\nsize: %d\n", manifestVersion, m.Vault, m.Number, m.Position, m.size())
	b = fmt.Appendf(b, "time: %q\nheight: %d\nroot: %q\nstate: %q\n", m.Time.UTC().Format(snapshotTimeForm), m.Height, m.Root, m.State)
	b = fmt.Appendf(b, "blocks:\n  count: %d\n  bytes: %d\n  list: %q\n  classes:\n", m.Blocks, m.Bytes, m.List)
	for _, c := range m.Mark.Classes {
		b = fmt.Appendf(b, "    - class: %q\n      sealed: %d\n      artifacts: %d\n", c.Class, c.Number+1, c.Total)
	}
	b = fmt.Appendf(b, "  chunk_blocks: %d\nindex:\n  format: %d\n  runs: %d\n  records: %d\n  segments: [", m.Mark.Chunks, m.Format, m.Runs, m.Records)
	for i, name := range index.Cover(m.Runs) {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = strconv.AppendQuote(b, name)
	}
	return append(b, "]\n"...)
}

// ParseSnapshotManifest reads what text wrote.
func ParseSnapshotManifest(b []byte) (*SnapshotManifest, error) {
	if line, _, _ := strings.Cut(string(b), "\n"); line != fmt.Sprintf("graven-snapshot: %d", manifestVersion) {
		return nil, fmt.Errorf("%w: the manifest begins with %q, expected version %d", base.ErrUnsupported, line, manifestVersion)
	}
	m := &SnapshotManifest{}
	for line := range strings.Lines(string(b)) {
		key, value, _ := strings.Cut(strings.TrimLeft(strings.TrimSuffix(line, "\n"), " -"), ":")
		if err := m.parseLine(key, strings.TrimPrefix(value, " ")); err != nil {
			return nil, fmt.Errorf("line %q: %w", line, err)
		}
	}
	const most = 100_000_000 // runs: their numbers have eight digits
	if m.Runs > most {
		return nil, fmt.Errorf("the manifest lists %d index runs, but at most %d are possible", m.Runs, most)
	}
	if string(m.Text()) != string(b) {
		return nil, errors.New("the text is not in canonical form")
	}
	return m, nil
}

// parseLine reads one line. What it does not refuse, parseSnapshotManifest does.
func (m *SnapshotManifest) parseLine(key, value string) (err error) {
	numbers := map[string]*uint64{
		"number": &m.Number, "position": &m.Position, "height": &m.Height, "count": &m.Blocks, "bytes": &m.Bytes,
		"chunk_blocks": &m.Mark.Chunks, "format": &m.Format, "runs": &m.Runs, "records": &m.Records,
	}
	last := &block.ClassMark{}
	if n := len(m.Mark.Classes); n > 0 {
		last = &m.Mark.Classes[n-1]
	}
	text := value
	if strings.HasPrefix(value, `"`) {
		if text, err = strconv.Unquote(value); err != nil {
			return err
		}
	}
	switch key {
	case "vault":
		m.Vault, err = record.ParseVaultID(text)
	case "time":
		m.Time, err = time.Parse(snapshotTimeForm, text)
	case "root":
		m.Root, err = merkle.ParseHash(text)
	case "state":
		m.State, err = merkle.ParseHash(text)
	case "list":
		m.List, err = record.ParseID(text)
	case "class":
		m.Mark.Classes = append(m.Mark.Classes, block.ClassMark{Class: text})
	case "sealed":
		if last.Number, err = strconv.ParseUint(text, 10, 64); err == nil {
			last.Number--
		}
	case "artifacts":
		last.Total, err = strconv.ParseUint(text, 10, 64)
	default:
		if to := numbers[key]; to != nil {
			*to, err = strconv.ParseUint(text, 10, 64)
		}
	}
	return err
}
