package tables

import (
	"math"
	"strings"

	"graven/internal/sql/types"
)

// Vector holds one column of consecutive rows in a few arrays without pointers. It does not
// change once it is built.
type Vector struct {
	form  vectorForm
	nulls []bool   // may be shorter than the vector: the remaining rows are not NULL
	words []uint64 // of a vector of numbers
	text  string   // of any other: the stored texts, one after the other
	ends  []int

	// In a vector of the keys of an index, the rows with key i are rows[starts[i]:starts[i+1]].
	rows, starts []int32
}

type vectorForm uint8

const (
	asText vectorForm = iota
	asInt
	asFloat
)

func formOf(t types.Type) vectorForm {
	switch {
	case t.Array:
		return asText
	case t.IsInteger(), t.Kind == types.Date, t.Kind == types.Timestamp, t.Kind == types.TimestampTZ:
		return asInt
	case t.Kind == types.Float4, t.Kind == types.Float8:
		return asFloat
	}
	return asText
}

// At returns the value of row i. An int64 or a float64 is returned as number. Any other value is
// returned as its member, which is the zero Member for NULL.
func (v *Vector) At(i int) (number any, m Member) {
	switch {
	case i < len(v.nulls) && v.nulls[i]:
		return nil, Member{}
	case v.form == asInt:
		return int64(v.words[i]), Member{}
	case v.form == asFloat:
		return math.Float64frombits(v.words[i]), Member{}
	}
	return nil, Member{Text: v.text[v.ends[i]:v.ends[i+1]], There: true}
}

// size is about the memory that it takes, in bytes.
func (v *Vector) size() int {
	return 160 + cap(v.nulls) + 8*cap(v.words) + len(v.text) + 8*cap(v.ends) + 4*cap(v.rows) + 4*cap(v.starts)
}

// builder builds a Vector from rows, which come in order.
type builder interface {
	add(i int, row []Member) error
	finish() *Vector
}

// vectorBuilder builds the Vector of a column for a known number of rows.
type vectorBuilder struct {
	vector Vector
	place  int
	typ    types.Type
	digits int // see safeDigits
	texts  strings.Builder
}

func newVectorBuilder(t types.Type, place, rows int) *vectorBuilder {
	b := &vectorBuilder{vector: Vector{form: formOf(t)}, place: place, typ: t, digits: safeDigits(t)}
	if b.vector.form == asText {
		b.vector.ends = make([]int, rows+1)
	} else {
		b.vector.words = make([]uint64, rows)
	}
	return b
}

func (b *vectorBuilder) add(i int, row []Member) error {
	v, m := &b.vector, row[b.place]
	if !m.There {
		v.nulls = append(append(v.nulls, make([]bool, i-len(v.nulls))...), true)
	}
	if v.form == asText {
		b.texts.WriteString(m.Text)
		v.ends[i+1] = b.texts.Len()
		return nil
	}
	if !m.There {
		return nil
	}
	if n, ok := quickNatural(m.Text, b.digits); ok {
		v.words[i] = n
		return nil
	}
	value, err := types.Parse(b.typ, m.Text)
	switch {
	case err != nil:
		return err
	case v.form == asInt:
		v.words[i] = uint64(value.(int64))
	default:
		v.words[i] = math.Float64bits(value.(float64))
	}
	return nil
}

func (b *vectorBuilder) finish() *Vector {
	v := b.vector
	v.text = strings.Clone(b.texts.String()) // without the builder's spare capacity
	return &v
}
