package retain

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
)

type vectorTx struct {
	Day, After   int
	Class, Actor string
	Wide, New    bool
	Ops          []struct {
		Fact, Key, SQL, Enc, Type string
		Value                     *string
		N                         uint64
		Metadata, Custody         bool
	}
}

// memoryLog is a [Log] that keeps everything, with the classes at its end.
type memoryLog struct {
	classes Classes
	lines   [][]byte
	ops     map[uint64][]record.Op
	facts   map[string][]Fact
	values  map[record.ID][]byte
}

func (m *memoryLog) Next() uint64                        { return uint64(len(m.lines)) }
func (m *memoryLog) Value(f Fact) ([]byte, error)        { return m.values[f.Value], nil }
func (m *memoryLog) Line(seq uint64) ([]byte, error)     { return m.lines[seq], nil }
func (m *memoryLog) Ops(seq uint64) ([]record.Op, error) { return m.ops[seq], nil }

func (m *memoryLog) Fact(key string) (Fact, error) {
	for f := range m.History(key) {
		return f, nil
	}
	return Fact{Key: key}, nil
}

func (m *memoryLog) FirstFact(prefix, from string) (Fact, error) {
	for f, err := range m.Facts(prefix) {
		if err != nil || f.Key >= from {
			return f, err
		}
	}
	return Fact{}, nil
}

func (m *memoryLog) History(key string) iter.Seq2[Fact, error] {
	return func(yield func(Fact, error) bool) {
		for _, f := range slices.Backward(m.facts[key]) {
			if !yield(f, nil) {
				return
			}
		}
	}
}

func (m *memoryLog) Facts(prefix string) iter.Seq2[Fact, error] {
	return func(yield func(Fact, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(m.facts)) {
			if strings.HasPrefix(key, prefix) && !yield(m.Fact(key)) {
				return
			}
		}
	}
}

// add appends a line that has a frame and the given members.
func (m *memoryLog) add(kind string, at time.Time, members string) {
	m.lines = append(m.lines, fmt.Appendf(nil, `{"v":1,"kind":%q,"seq":%d,"time":%q%s}`, kind, m.Next(), at.Format("2006-01-02T15:04:05.000000000Z"), members))
}

func (m *memoryLog) apply(v vectorTx) (err error) {
	tx := &Tx{Actor: v.Actor, Class: cmp.Or(v.Class, "main"), DefaultClass: "main", Wide: v.Wide, New: v.New, Time: time.Date(2030, 1, 1+v.Day, 0, 0, 0, 0, time.UTC)}
	tx.Value = func(op int) ([]byte, error) { return m.values[tx.Ops[op].Value], nil }
	for range v.After {
		m.add(record.KindCommit, tx.Time, "")
	}
	members := fmt.Sprintf(`,"actor":%q`, v.Actor)
	for _, o := range v.Ops {
		op := record.Op{Kind: record.OpDelete, Key: []byte(o.Fact)}
		if o.Value != nil {
			op.Kind, op.Value, op.Size = record.OpPut, record.IDOf([]byte(*o.Value)), uint64(len(*o.Value))
			m.values[op.Value] = []byte(*o.Value)
		}
		if o.Key != "" {
			op = record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: []byte(o.Key), Size: 100, Enc: o.Enc, N: o.N, Type: o.Type}
			if o.Metadata {
				op.Space, op.Type = record.SpaceObject, record.TypeObjectMeta
			}
			if o.Custody {
				op.Kind, op.Type, op.Key = record.OpAppend, custody.RecordType(op.Key), nil
			}
			members += fmt.Sprintf(`,"enc":%q`, o.Enc)
		}
		if o.SQL != "" {
			op.Kind, op.Space, op.Key, op.Size, op.Enc = record.OpPut, record.SpaceSQL, []byte(o.SQL), cmp.Or(op.Size, 100), o.Enc
			members += fmt.Sprintf(`,"enc":%q`, o.Enc)
		}
		tx.Ops = append(tx.Ops, op)
	}
	if m.classes, err = m.classes.Judge(m, tx); err != nil {
		return err
	}
	for _, op := range tx.Ops {
		if key := string(op.Key); IsFact(&op) {
			m.facts[key] = append(m.facts[key], Fact{key, m.Next(), op.Kind == record.OpPut, op.Value})
		}
	}
	m.ops[m.Next()] = tx.Ops
	m.add(record.KindTx, tx.Time, members)
	return nil
}

func TestVectors(t *testing.T) { checkVectors(t, "retention/rules.json") }

func TestLockVectors(t *testing.T) { checkVectors(t, "s3/locks.json") }

func TestCompanionVectors(t *testing.T) { checkVectors(t, "retention/companions.json") }

func TestApprovalVectors(t *testing.T) { checkVectors(t, "retention/approvals.json") }

func TestWriteOffVectors(t *testing.T) { checkVectors(t, "retention/writeoff.json") }

func TestRecordsVectors(t *testing.T) { checkVectors(t, "retention/records.json") }

func TestMetadataVectors(t *testing.T) { checkVectors(t, "retention/metadata.json") }

func TestLimitVectors(t *testing.T) { checkVectors(t, "retention/limits.json") }

func checkVectors(t *testing.T, name string) {
	text, err := os.ReadFile("../../../testdata/format/" + name)
	if err != nil {
		t.Fatal(err)
	}
	var vectors struct {
		Setup []vectorTx
		Cases []struct {
			Name, Breach string
			Transactions []vectorTx
		}
	}
	if err := json.Unmarshal(text, &vectors); err != nil || len(vectors.Cases) == 0 {
		t.Fatalf("%d cases, %v", len(vectors.Cases), err)
	}
	for _, c := range vectors.Cases {
		log := &memoryLog{lines: [][]byte{nil}, ops: map[uint64][]record.Op{}, facts: map[string][]Fact{}, values: map[record.ID][]byte{}}
		all := slices.Concat(vectors.Setup, c.Transactions)
		for i, tx := range all {
			err := log.apply(tx)
			if i == len(all)-1 && c.Breach != "" {
				if !errors.As(err, new(*Breach)) || !strings.Contains(err.Error(), c.Breach) {
					t.Errorf("%s: %v, expected a breach with %q", c.Name, err, c.Breach)
				}
			} else if err != nil {
				t.Errorf("%s: transaction %d: %v", c.Name, i, err)
				break
			}
		}
	}
}

// FuzzFacts checks that the keys and values of facts have one spelling.
func FuzzFacts(f *testing.F) {
	id := strings.Repeat("ab", 16)
	for _, seed := range []string{`{"v":1,"reason":"r"}`, MarkerPrefix + id + "/c/none", SubjectPrefix + id + "/c/000000000001/" + id, HoldPrefix + "m/prefix:a/b", VersionHolds + "a@1", LostPrefix + "key/" + id, DestroyPrefix + "7/version:a@1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		again := text
		if b, err := ParseMarker(text); err == nil && strings.HasPrefix(text, MarkerPrefix) {
			again = b.Marker()
		} else if b, at, err := ParseListing(text); err == nil && strings.HasPrefix(text, SubjectPrefix) {
			again = b.Listing(at)
		} else if matter, s, err := ParseHoldKey(text); err == nil && strings.HasPrefix(text, HoldPrefix) {
			again = HoldKey(matter, s)
		} else if loss, id, err := ParseLostKey(text); err == nil {
			again = GoneKey(loss, id.String())
		} else if seq, version, ok := ParseDestroyKey(text); ok {
			again = fmt.Sprintf("%s%d/%s", DestroyPrefix, seq, ScopeText(version))
		} else if n, err := ParseNote([]byte(text)); err == nil {
			encoded, _ := n.Encode()
			again = string(encoded)
		}
		if again != text {
			t.Errorf("%q is written again as %q", text, again)
		}
	})
}
