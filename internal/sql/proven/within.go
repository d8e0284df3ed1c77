package proven

import (
	"bytes"
	"fmt"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// MagicWithin begins a file with rows as they were inside a group, before later records of that group changed them
// or their table. The list of rows is that of a later commit. The definition, and each key that was written again
// before that commit, have a proof of the past (docs/format.md, section 19.10).
const MagicWithin = "graven-rows 3\n"

// MakeWithin is [Make] for a position inside a group. schema proves the table's key at that position, and list the
// range at the group's commit. earlier has a proof at the position for each key of the range that was written both up
// to the position and after it, in key order. keys is as in [MakeEncrypted], or nil if the table is not encrypted.
func MakeWithin(table []byte, rows [][]byte, keys []*encryption.ValueKey, schema, list []byte, earlier [][]byte) []byte {
	if keys != nil {
		rows = withKeys(rows, keys)
	}
	file := append([]byte(MagicWithin), Make(table, rows, schema, list)[len(Magic):]...)
	for _, p := range earlier {
		file = fmt.Appendf(file, "rows %d\n%s", len(p), p)
	}
	return file
}

// past verifies the next proof, which must be that of a key at a position. live is empty if the key had no value.
func (f *file) past(word string) (p proof.Past, live []proof.Present, err error) {
	r, err := f.proof(word)
	if err != nil {
		return p, nil, err
	}
	p, ok := r.Claim().(proof.Past)
	if !ok || p.Space != record.SpaceSQL || !p.Time.IsZero() {
		return p, nil, wrong("the proof of %s has the unexpected subject %s", word, r.Subject())
	}
	if v := p.Version; v.Live {
		live = []proof.Present{{Key: p.Key, Value: v.Value, Size: v.Size, Enc: v.Enc}}
	}
	return p, live, nil
}

// within verifies the proofs of version 3. The list it returns is taken back to the position.
func (f *file) within() (schema []proof.Present, list proof.Listed, commit proof.Commit, err error) {
	table, schema, err := f.past("schema")
	if err == nil {
		list, commit, err = f.listed("rows")
	}
	if err == nil && commit.Seq <= table.At {
		err = wrong("the rows were listed at commit %d, expected one after record %d", commit.Seq, table.At)
	}
	if err == nil {
		list.At = table.At
		list.Entries, err = f.takeBack(list)
	}
	return schema, list, commit, err
}

// takeBack returns the entries that the range had after record list.At. The state keeps a leaf for a deleted key, so
// the later list knows every key that had a value then.
func (f *file) takeBack(list proof.Listed) (entries []proof.Present, err error) {
	later := list.Entries
	for _, leaf := range list.Leaves {
		var live []proof.Present
		if leaf.Live {
			live, later = later[:1], later[1:]
		}
		if leaf.Created > list.At {
			continue
		}
		if leaf.Seq > list.At {
			var p proof.Past
			if p, live, err = f.past("rows"); err != nil {
				return nil, err
			}
			if p.At != list.At || !bytes.Equal(p.Key, leaf.Key[1:]) {
				return nil, wrong("a proof is about key %q after record %d, expected key %q after record %d", p.Key, p.At, leaf.Key[1:], list.At)
			}
		}
		entries = append(entries, live...)
	}
	return entries, nil
}
