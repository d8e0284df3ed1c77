package layout

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/util/slicex"
)

// Op is an op of a transaction, with its number and its line.
type Op struct {
	record.Op
	Number uint64
	Line   []byte
	Digest merkle.Hash // of Line; only [OpenPart] sets it
}

// Record is a record of the log. Ops are all ops of an inline transaction, and the disclosed ones of a wide one.
type Record struct {
	Seq      uint64
	Line     []byte
	Parsed   *record.Record
	Ops      []Op
	Siblings []merkle.Hash // lead from Ops to the root of a wide transaction
}

// ParseRecord reads a line of the log, with the ops that it has inline.
func ParseRecord(line []byte) (*Record, error) {
	parsed, err := record.Parse(line)
	if err != nil {
		return nil, err
	}
	r := &Record{Seq: parsed.Seq, Line: line, Parsed: parsed}
	tx := r.Tx()
	if tx == nil && parsed.Kind == record.KindTx {
		return nil, fmt.Errorf("%w: %w", proof.ErrUnknownVersion, record.Unsupported(parsed))
	}
	if tx == nil || tx.Wide != nil {
		return r, nil
	}
	lines, err := record.InlineOps(line)
	for i := range lines {
		r.Ops = append(r.Ops, Op{Op: tx.Ops[i], Number: uint64(i), Line: lines[i]})
	}
	return r, err
}

// Tx returns the record's transaction, or nil if it is of another kind.
func (r *Record) Tx() *record.Tx {
	tx, _ := r.Parsed.Body.(*record.Tx)
	return tx
}

// Wide returns what stands for the ops of a wide transaction, or nil.
func (r *Record) Wide() *record.Wide {
	if tx := r.Tx(); tx != nil {
		return tx.Wide
	}
	return nil
}

// Use returns a value of the record as a disposal sees it.
func (r *Record) Use(op *Op, defaultClass string) retain.Use {
	return retain.Use{Seq: r.Seq, Op: &op.Op, Class: cmp.Or(r.Tx().Class, defaultClass)}
}

// Set is some records in ascending order, with the hashes that lead from them to the root of the log.
type Set struct {
	Records []*Record
	Hashes  []merkle.Hash
}

// Seqs returns the numbers of the records.
func (s *Set) Seqs() []uint64 {
	return slicex.Map(s.Records, func(r *Record) uint64 { return r.Seq })
}

// Part is the proof of a part of the trail.
type Part struct {
	Main Set // the records with the entries
	// Support has the other records that the entries depend on: genesis, markers, shreds and disposals.
	Support   Set
	Disposals [][]byte   // the values of the disposals in Support
	Lines     []LineKeys // the values of the facts of shared batches in Support
}

const partHeader = "graven-records 1\n"

// Encode returns the file.
func (p *Part) Encode() []byte {
	file := append(make([]byte, 0, p.Main.size()+p.Support.size()), partHeader...)
	file = p.Support.append(p.Main.append(file, "record"), "support")
	for _, value := range p.Disposals {
		file = fmt.Appendf(file, "value %s\n", value)
	}
	for _, keys := range p.Lines {
		file = keys.append(append(file, "lines "...), " ")
	}
	return file
}

// size estimates the bytes that the set takes in a file.
func (s *Set) size() int {
	const perLine, perHash = 24, 44
	size := 2*perLine + perHash*len(s.Hashes)
	for _, r := range s.Records {
		size += perLine + len(r.Line) + perHash*len(r.Siblings)
		for i := 0; r.Wide() != nil && i < len(r.Ops); i++ {
			size += perLine + len(r.Ops[i].Line)
		}
	}
	return size
}

func (s *Set) append(file []byte, word string) []byte {
	for _, r := range s.Records {
		file = fmt.Appendf(file, "%s %s\n", word, r.Line)
		if r.Wide() == nil {
			continue
		}
		for _, op := range r.Ops {
			file = strconv.AppendUint(append(file, "op "...), op.Number, 10)
			file = append(append(append(file, ' '), op.Line...), '\n')
		}
		file = appendHashes(file, "siblings ", r.Siblings)
	}
	return appendHashes(file, "hashes ", s.Hashes)
}

func appendHashes(file []byte, word string, hashes []merkle.Hash) []byte {
	return append(base64.StdEncoding.AppendEncode(append(file, word...), merkle.TileBytes(hashes)), '\n')
}

// lines is what is left of a file.
type lines []byte

// take removes the next line if it begins with a word, and returns the rest of that line.
func (l *lines) take(word string) ([]byte, bool) {
	rest, is := bytes.CutPrefix(*l, []byte(word+" "))
	if !is {
		return nil, false
	}
	line, after, ended := bytes.Cut(rest, []byte("\n"))
	if ended {
		*l = after
	}
	return line, ended
}

// countOps returns how many ops follow, up to the usual number in a part.
func (l *lines) countOps() (n int) {
	for rest := *l; n < 1000; n++ {
		if _, found := rest.take("op"); !found {
			break
		}
	}
	return n
}

// takeOp removes a line with a word, a number and an op line.
func (l *lines) takeOp(word string) (op Op, found bool, err error) {
	line, found := l.take(word)
	if !found {
		return op, false, nil
	}
	digits, line, _ := bytes.Cut(line, []byte(" "))
	if op.Number, err = strconv.ParseUint(string(digits), 10, 53); err != nil {
		return op, false, err
	}
	op.Line = line
	op.Op, err = record.ParseOp(line)
	return op, err == nil, err
}

func (l *lines) takeHashes(word string) (hashes []merkle.Hash, err error) {
	line, found := l.take(word)
	raw, err := base64.StdEncoding.AppendDecode(nil, line)
	if !found || err != nil || len(raw)%merkle.HashSize != 0 {
		return nil, fmt.Errorf("expected a line %q with hashes in base64", word)
	}
	for ; len(raw) > 0; raw = raw[merkle.HashSize:] {
		hashes = append(hashes, merkle.Hash(raw))
	}
	return hashes, nil
}

func (l *lines) takeSet(word string) (s Set, err error) {
	for {
		line, found := l.take(word)
		if !found {
			s.Hashes, err = l.takeHashes("hashes")
			return s, err
		}
		r, err := ParseRecord(line)
		if err != nil {
			return s, err
		}
		if s.Records = append(s.Records, r); r.Wide() == nil {
			continue
		}
		r.Ops = make([]Op, 0, l.countOps())
		for {
			op, found, err := l.takeOp("op")
			if err != nil {
				return s, err
			}
			if !found {
				break
			}
			r.Ops = append(r.Ops, op)
		}
		if r.Siblings, err = l.takeHashes("siblings"); err != nil {
			return s, err
		}
	}
}

// OpenPart reads the proof of a part, and verifies that all its records and ops are under a checkpoint.
func OpenPart(file []byte, head proof.Checkpoint) (*Part, error) {
	p, err := parsePart(file)
	if errors.Is(err, proof.ErrUnknownVersion) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w proof file: %v", proof.ErrFormat, err)
	}
	for _, s := range []*Set{&p.Main, &p.Support} {
		if err := s.verify(head); err != nil {
			return nil, fmt.Errorf("%w: %v", proof.ErrProof, err)
		}
	}
	return p, nil
}

func parsePart(file []byte) (p *Part, err error) {
	rest, ok := bytes.CutPrefix(file, []byte(partHeader))
	if !ok {
		return nil, fmt.Errorf("it does not begin with %q", partHeader)
	}
	p, l := &Part{}, lines(rest)
	if p.Main, err = l.takeSet("record"); err != nil {
		return nil, err
	}
	if p.Support, err = l.takeSet("support"); err != nil {
		return nil, err
	}
	for value, found := l.take("value"); found; value, found = l.take("value") {
		p.Disposals = append(p.Disposals, value)
	}
	for text, found := l.take("lines"); found; text, found = l.take("lines") {
		keys, err := ParseLineKeys(text, " ")
		if err != nil {
			return nil, err
		}
		p.Lines = append(p.Lines, keys)
	}
	if !bytes.Equal(p.Encode(), file) {
		return nil, errors.New("it is not in canonical form")
	}
	return p, nil
}

func (s *Set) verify(head proof.Checkpoint) error {
	leaves := make([]merkle.Hash, len(s.Records))
	for i, r := range s.Records {
		for j := range r.Ops {
			r.Ops[j].Digest = record.OpDigest(r.Ops[j].Line)
		}
		if leaves[i] = merkle.LeafHash(r.Line); r.Wide() == nil {
			continue
		}
		numbers, digests := make([]uint64, len(r.Ops)), make([]merkle.Hash, len(r.Ops))
		for j := range r.Ops {
			numbers[j], digests[j] = r.Ops[j].Number, r.Ops[j].Digest
		}
		if root, _, err := merkle.MultiRoot(numbers, r.Wide().Count, digests, r.Siblings); err != nil || root != r.Wide().Root {
			return fmt.Errorf("the ops of record %d are not those that the record names", r.Seq)
		}
	}
	if root, _, err := merkle.MultiRoot(s.Seqs(), head.Size, leaves, s.Hashes); err != nil || root != head.Root {
		return errors.New("its records do not lead to the root of the checkpoint, so one was changed, added or removed")
	}
	return nil
}
