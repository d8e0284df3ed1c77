package retain

// A shared batch has the events of several data subjects, each under its subject's data key (docs/format.md §58). A fact names
// those keys. The rules apply to each key's share of the batch as if that were a value of its own.

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// SharedPrefix is followed by the record of a shared batch and the id of its value. The fact has a line for each event, with
// the id of its data key.
const SharedPrefix = Prefix + "shared/"

const sharedLine = 2*len(encryption.KeyID{}) + 1

// IsShared reports whether an op puts a shared batch, or will once it is encrypted.
func IsShared(op *record.Op) bool {
	return events.IsShared(op.Type) && op.Kind == record.OpPut && op.Space == record.SpaceUser
}

func sharedFrom(seq uint64) string { return fmt.Sprintf("%s%016d/", SharedPrefix, seq) }

// SharedFact returns the fact that must be put directly before record seq, which has a shared batch with these lines.
func SharedFact(seq uint64, value record.ID, lines []DataKey) (key string, text []byte) {
	for _, b := range lines {
		text = append(append(text, b.ID.String()...), '\n')
	}
	return fmt.Sprintf("%s%x", sharedFrom(seq), value[:]), text
}

func parseSharedKey(key string) (seq uint64, value record.ID, err error) {
	number, id, _ := strings.Cut(strings.TrimPrefix(key, SharedPrefix), "/")
	seq, _ = strconv.ParseUint(number, 10, 64) // spelling the key again shows what is wrong
	value, _ = record.ParseID("sha256:" + id)
	if again, _ := SharedFact(seq, value, nil); again != key {
		return 0, value, breach("the fact %q must name a record and a value", key)
	}
	return seq, value, nil
}

// Share says how much of a shared batch a [Use] stands for. It is zero for a whole value.
type Share struct {
	Lines, Of int
	Whole     *record.Op // as its record has it
}

// share returns the use of some lines of u by a data key. Its op names that key.
func (u Use) share(b DataKey, lines, of int) Use {
	op := *u.Op
	op.Enc = b.ID.Name()
	return Use{Seq: u.Seq, Time: u.Time, Op: &op, Class: b.Class, Pseudonym: b.Pseudonym, Share: Share{lines, of, u.Op}}
}

// Bytes returns the size of the value, or about that of its share.
func (u *Use) Bytes() uint64 {
	if u.Share.Of == 0 {
		return u.Op.Size
	}
	return u.Op.Size * uint64(u.Share.Lines) / uint64(u.Share.Of)
}

// SharesOf returns one for each data key of a shared batch's lines. Any other value has none.
func SharesOf(log Log, u Use) ([]Use, error) {
	return sharesOf(log, u, func(id encryption.KeyID) (DataKey, error) {
		b, _, err := MarkerOf(log, id)
		return b, err
	})
}

func sharesOf(log Log, u Use, marker func(encryption.KeyID) (DataKey, error)) (shares []Use, err error) {
	if u.Share.Of > 0 || u.Op.Enc == "" || !IsShared(u.Op) {
		return nil, nil
	}
	key, _ := SharedFact(u.Seq, u.Op.Value, nil)
	f, err := log.Fact(key)
	if err != nil || !f.Live {
		return nil, err
	}
	text, err := log.Value(f)
	if err != nil {
		return nil, fmt.Errorf("the fact %q: %w", f.Key, err)
	}
	ids, err := parseLineKeys(text)
	if err != nil {
		return nil, breach("the fact %q: %v", f.Key, err)
	}
	places := map[encryption.KeyID]int{}
	for _, id := range ids {
		if _, known := places[id]; !known {
			b, err := marker(id)
			if err != nil {
				return nil, err
			}
			places[id], shares = len(shares), append(shares, u.share(b, 0, len(ids)))
		}
		shares[places[id]].Share.Lines++
	}
	return shares, nil
}

// WithShares yields each value, and after a shared batch its shares.
func WithShares(log Log, values iter.Seq2[Use, error]) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for u, err := range values {
			var shares []Use
			if err == nil {
				shares, err = SharesOf(log, u)
			}
			if !yield(u, err) || err != nil || slices.ContainsFunc(shares, func(share Use) bool { return !yield(share, nil) }) {
				return
			}
		}
	}
}

func parseLineKeys(text []byte) (ids []encryption.KeyID, err error) {
	if len(text) == 0 || len(text) > encryption.MaxLines*sharedLine || text[len(text)-1] != '\n' {
		return nil, fmt.Errorf("its value must have 1 to %d lines", encryption.MaxLines)
	}
	for line := range bytes.Lines(text) {
		id, err := encryption.ParseKeyID(string(line[:len(line)-1]))
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// sharesUnder returns the shares of a data key in the records from first to last, in their order. It leaves out those of a batch
// whose own data key is shredded.
func sharesUnder(log Log, b DataKey, first, last uint64) (shares []Use, err error) {
	line := []byte(b.ID.String() + "\n")
	for from, end := sharedFrom(first), sharedFrom(last+1); ; {
		f, err := log.FirstFact(SharedPrefix, from)
		if err != nil || f.Seq == 0 || f.Key >= end {
			return shares, err
		}
		from = f.Key + "\x00"
		text, err := log.Value(f)
		if err != nil {
			return nil, fmt.Errorf("the fact %q: %w", f.Key, err)
		}
		lines := bytes.Count(text, line)
		if lines == 0 {
			continue
		}
		whole, err := sharedBatch(log, f)
		if err != nil {
			return nil, err
		}
		if whole.Op != nil {
			shares = append(shares, whole.share(b, lines, len(text)/sharedLine))
		}
	}
}

// sharedBatch returns the value that a fact is about. Its Op is nil if the record has no such value, or if that is shredded.
func sharedBatch(log Log, f Fact) (Use, error) {
	seq, value, err := parseSharedKey(f.Key)
	if err != nil {
		return Use{}, err
	}
	line, err := log.Line(seq)
	at, ops, err := opsIn(log, seq, line, err)
	i := slices.IndexFunc(ops, func(op record.Op) bool { return op.Value == value && op.Enc != "" && IsShared(&op) })
	if err != nil || i < 0 {
		return Use{}, err
	}
	id, _ := encryption.ParseName(ops[i].Enc) // the rule has checked it
	if _, marker, err := MarkerOf(log, id); err != nil || !marker.Live {
		return Use{}, err
	}
	return Use{Seq: seq, Time: at, Op: &ops[i]}, nil
}

// sharedRules returns what keeps the shares of a batch that are not shredded. Nothing else keeps the batch. Of the rules that
// differ only in their end, it returns the one that ends last.
func (r *Reader) sharedRules(u Use) (rules []retention.Rule, isShared bool, err error) {
	shares, err := sharesOf(r.log, u, func(id encryption.KeyID) (DataKey, error) {
		key, err := r.dataKey(id.Name())
		return key.DataKey, err
	})
	for _, share := range shares {
		p, err := r.Protection(share)
		if err != nil {
			return nil, false, err
		}
		rules = inherit(rules, p.Rules)
	}
	return rules, len(shares) > 0, err
}

// shared judges the fact of a shared batch.
func (j *factJudge) shared(c change) error {
	seq, _, err := parseSharedKey(c.key)
	if op := &j.tx.Ops[c.op]; err != nil || seq != j.log.Next()+1 || op.Size > MaxFact || op.Chunks != nil {
		return c.malformed("it must be about a value of the next record")
	}
	text, err := j.tx.Value(c.op)
	if err != nil {
		return err
	}
	ids, err := parseLineKeys(text)
	if err != nil {
		return c.malformed(err)
	}
	for _, id := range ids {
		b, marker, err := MarkerOf(j.log, id)
		switch {
		case err != nil:
			return err
		case marker.Seq == 0 && j.marked[id] != (DataKey{}): // its first marker precedes this op
			b = j.marked[id]
		case j.written[b.Marker()] == record.OpDelete || !marker.Live || !j.puts(b.Marker()) && !licenses(marker, seq, false):
			return c.malformed(fmt.Sprintf("data key %v has no marker before it", id))
		}
		if b.Pseudonym == NoSubject {
			return c.malformed(fmt.Sprintf("data key %v has no data subject", id))
		}
	}
	return nil
}
