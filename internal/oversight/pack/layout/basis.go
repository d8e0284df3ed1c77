package layout

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// Version is a version of a hold, a table's definition, a binding, a table's marker, a stream's declaration or a pointer.
type Version struct {
	Seq   uint64
	Op    record.Op
	Line  []byte // the op line
	Value []byte // of a definition or a binding that is put
}

// Basis is the entries of the kinds hold and table, by ascending record. They decide what else is selected, so a
// verifier needs them before the trail. The trail then proves them. Version 2 adds the ops in [RuleRanges], and
// version 5 those in [DeclarationRange] and some pointers. Version 6 has only the rules and definitions that it needs.
type Basis []Version

const basisHeader = "graven-basis 1\n"

// HasValue reports whether the basis has the version's value.
func (v *Version) HasValue() bool {
	return v.Op.HasValue() && (v.Op.Space == record.SpaceSQL || isFact(&v.Op, retain.BindPrefix))
}

// Sort puts the versions in the order of their records.
func (b Basis) Sort() {
	slices.SortStableFunc(b, func(x, y Version) int { return cmp.Compare(x.Seq, y.Seq) })
}

// Encode returns the file.
func (b Basis) Encode() []byte {
	file := []byte(basisHeader)
	for _, v := range b {
		if file = fmt.Appendf(file, "version %d %s\n", v.Seq, v.Line); v.HasValue() {
			file = fmt.Appendf(file, "value %s\n", v.Value)
		}
	}
	return file
}

// ParseBasis reads what [Basis.Encode] writes, and checks each value against its op.
func ParseBasis(file []byte) (b Basis, err error) {
	l := lines(bytes.TrimPrefix(file, []byte(basisHeader)))
	for {
		op, found, err := l.takeOp("version")
		if err != nil {
			return nil, err
		}
		if !found {
			break
		}
		v := Version{Seq: op.Number, Op: op.Op, Line: op.Line}
		if len(b) > 0 && v.Seq < b[len(b)-1].Seq {
			return nil, fmt.Errorf("record %d is out of order", v.Seq)
		}
		if v.HasValue() {
			if v.Value, _ = l.take("value"); record.IDOf(v.Value) != v.Op.Value {
				return nil, fmt.Errorf("the definition is not the one that record %d names", v.Seq)
			}
		}
		b = append(b, v)
	}
	if !bytes.Equal(b.Encode(), file) {
		return nil, errors.New("it is not in canonical form")
	}
	return b, nil
}
