package retain

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"graven/internal/format/record"
)

// The facts of disposal (docs/format.md §28).
const (
	DisposePrefix = Prefix + "dispose/" // + the block's id in hex
	DisposalKey   = Prefix + "disposal" // its history lists the transactions that dispose
)

// DisposeKey returns the key of the fact that disposes of a block.
func DisposeKey(block record.ID) string { return DisposePrefix + block.Hex() }

// ParseDisposeKey reads what [DisposeKey] writes.
func ParseDisposeKey(key string) (block record.ID, ok bool) {
	block, err := record.ParseID("sha256:" + strings.TrimPrefix(key, DisposePrefix))
	return block, err == nil && DisposeKey(block) == key
}

// Disposal is the value of a fact that disposes of a block. It names the block's values by their records, so the rule
// needs only the log. They are the values of the block's class in the records From to To: for a numbered block those
// without chunks, and for a chunk block those with the chunk list List. It does not name those that it [Disposal.Spares].
type Disposal struct {
	Record   uint64 // the block's own record
	From, To uint64
	List     record.ID // zero unless the block is that of a chunked value
	Value    record.ID // zero unless the block is the copy of this value without chunks
	Table    record.ID // SHA-256 of the block without its frames, which is what its stub keeps
	Moved    Moved     // the survivors of a numbered block
}

type disposalText struct {
	V      int    `json:"v"`
	Record uint64 `json:"record"`
	From   uint64 `json:"from"`
	To     uint64 `json:"to"`
	List   string `json:"list,omitempty"`
	Value  string `json:"value,omitempty"`
	Table  string `json:"table"`
	Moved  Moved  `json:"moved,omitempty"`
}

// Encode returns the disposal as one line of JSON.
func (d Disposal) Encode() []byte {
	t := disposalText{V: d.Version(), Record: d.Record, From: d.From, To: d.To, Table: d.Table.String()}
	switch {
	case d.List != (record.ID{}):
		t.List = d.List.String()
	case d.OfCopy():
		t.Value = d.Value.String()
	default:
		t.Moved = d.Moved
	}
	text, _ := json.Marshal(t) // it has only numbers and strings
	return text
}

// ErrNewerDisposal means that a disposal has a version that this program does not know.
var ErrNewerDisposal = errors.New("its value is not a disposal of version 1 or 2, but has a newer version")

// ParseDisposal reads what [Disposal.Encode] writes, and nothing else.
func ParseDisposal(text []byte) (Disposal, error) {
	var t disposalText
	err := json.Unmarshal(text, &t)
	if t.V > 2 {
		return Disposal{}, fmt.Errorf("%w: %d", ErrNewerDisposal, t.V)
	}
	d := Disposal{Record: t.Record, From: t.From, To: t.To, Moved: t.Moved}
	d.List, _ = record.ParseID(t.List) // encoding it again shows what is wrong
	d.Value, _ = record.ParseID(t.Value)
	d.Table, _ = record.ParseID(t.Table)
	if err != nil || !bytes.Equal(d.Encode(), text) || !d.Moved.valid() {
		return d, errors.New("its value is not a disposal in the canonical form of version 1 or 2")
	}
	return d, nil
}

// Tables is a [Log] that has the blocks too. The rule then also checks that a disposal names all values of its block.
// Without that, a block that goes with values which no disposal names counts as lost.
type Tables interface {
	// Table returns the artifacts of a sealed block in order, and the hash that its stub has.
	Table(b record.Block) (artifacts []record.ID, table record.ID, err error)
}

// Target is a block, and the disposal that is proposed or recorded for it.
type Target struct {
	Disposal
	Block record.Block
}

// TargetOf reads the block record that a disposal names.
func TargetOf(log Log, block record.ID, d Disposal) (Target, error) {
	if d.From > d.To || max(d.To, d.Record) >= log.Next() {
		return Target{}, breach("the disposal of block %v names records that are not before it", block)
	}
	line, err := log.Line(d.Record)
	if err != nil {
		return Target{}, err
	}
	if rec, err := record.Parse(line); err == nil {
		if b, is := rec.Body.(*record.Block); is && b.ID == block && b.Class != record.ClassLog && d.fits(b) {
			return Target{d, *b}, nil
		}
	}
	return Target{}, breach("record %d is not that of a block %v which can be disposed of in this way", d.Record, block)
}

// fits reports whether the disposal has the form for a block of this kind.
func (d Disposal) fits(b *record.Block) bool {
	if d.OfCopy() {
		return b.Number == nil && b.Count <= 2 // a notice may precede the value
	}
	return (b.Number != nil) == (d.List == record.ID{})
}

// RecordedTarget returns what a fact under [DisposePrefix] says.
func RecordedTarget(log Log, f Fact) (Target, error) {
	text, err := log.Value(f)
	if err != nil {
		return Target{}, fmt.Errorf("the fact %q: %w", f.Key, err)
	}
	d, err := ParseDisposal(text)
	block, ok := ParseDisposeKey(f.Key)
	if err != nil || !ok {
		return Target{}, breach("the fact %q is not a valid disposal", f.Key)
	}
	return TargetOf(log, block, d)
}

// Artifact returns the artifact by which a value is found: its chunk list, or the value itself.
func (u *Use) Artifact() record.ID {
	if u.Op.Chunks != nil {
		return *u.Op.Chunks
	}
	return u.Op.Value
}

// Values yields the values of the records from to to, in order, without their pseudonyms. If classes is not nil, only
// transactions of these classes count.
func Values(log Log, defaultClass string, classes map[string]bool, from, to uint64) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for seq := from; seq <= to; seq++ {
			line, err := log.Line(seq)
			var rec *record.Record
			if err == nil && bytes.HasPrefix(line, []byte(`{"v":1,"kind":"tx",`)) { // a record has one spelling
				rec, err = record.Parse(line)
			}
			if err != nil {
				yield(Use{}, err)
				return
			}
			if rec == nil {
				continue
			}
			tx := rec.Body.(*record.Tx)
			class, ops := cmp.Or(tx.Class, defaultClass), tx.Ops
			if classes != nil && !classes[class] {
				continue
			}
			if tx.Wide != nil {
				if ops, err = log.Ops(seq); err != nil {
					yield(Use{}, err)
					return
				}
			}
			for i := range ops {
				if ops[i].HasValue() && !yield(Use{Seq: seq, Time: rec.Time, Op: &ops[i], Class: class}, nil) {
					return
				}
			}
		}
	}
}

// Names reports whether the disposal names a value.
func (t *Target) Names(u Use) bool {
	if u.Class != t.Block.Class || u.Seq < t.From || u.Seq > t.To || t.Spares(u.Op.Value) {
		return false
	}
	if u.Op.Chunks == nil {
		return t.List == record.ID{}
	}
	return t.Block.Number == nil && !t.OfCopy() && *u.Op.Chunks == t.List
}

// Values yields the values that the disposal names.
func (t *Target) Values(log Log, defaultClass string) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for u, err := range Values(log, defaultClass, map[string]bool{t.Block.Class: true}, t.From, t.To) {
			if (err != nil || t.Names(u)) && !yield(u, err) {
				return
			}
		}
	}
}

// dispose checks the form of one fact of disposal. The transaction's [DisposalKey] judges all of its blocks together.
func (j *factJudge) dispose(c change) error {
	switch _, ok := ParseDisposeKey(c.key); {
	case c.key == DisposalKey:
		return j.disposal(c)
	case !ok || !j.puts(DisposalKey):
		return c.malformed("a disposal must name a block and put " + DisposalKey)
	case c.last.Seq != 0:
		return &Breach{Text: fmt.Sprintf("record %d has disposed of the block of %q already", c.last.Seq, c.key), Stale: true}
	}
	return nil
}

func (j *factJudge) disposal(c change) error {
	n, err := j.note(c)
	if err != nil {
		return err
	}
	destroyed := j.destroyedKeys()
	if len(destroyed) > 0 && strings.TrimSpace(n.Reason) == "" {
		return breach("destroying a version requires a reason")
	}
	var targets []Target
	for i := range j.tx.Ops {
		op := &j.tx.Ops[i]
		if len(destroyed) > 0 && accompaniesDestruction(op) {
			continue
		}
		if !IsFact(op) && op.Kind != record.OpIf || IsFact(op) && i != c.op && !strings.HasPrefix(string(op.Key), DisposePrefix) {
			return c.malformed("a transaction that disposes of blocks can do nothing else")
		}
		block, ok := ParseDisposeKey(string(op.Key))
		if !ok || op.Kind != record.OpPut {
			continue
		}
		t, err := j.target(change{op: i, key: string(op.Key)}, block)
		if err != nil {
			return err
		}
		targets = append(targets, t)
	}
	return j.appraise(c, func(now time.Time) error {
		return j.reader.Appraiser(now).refusalOf(targets, destroyed, j.tx.DefaultClass)
	})
}

func (j *factJudge) target(c change, block record.ID) (Target, error) {
	if op := &j.tx.Ops[c.op]; op.Size > MaxFact || op.Chunks != nil {
		return Target{}, c.malformed("its value is too long")
	}
	text, err := j.tx.Value(c.op)
	if err != nil {
		return Target{}, err
	}
	d, err := ParseDisposal(text)
	if err != nil {
		return Target{}, c.malformed(err)
	}
	if d.Version() > 1 && !moves(j.log) {
		return Target{}, c.malformed("it needs the feature " + MoveFeature)
	}
	return TargetOf(j.log, block, d)
}
