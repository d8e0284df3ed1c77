// Package types has the values of SQL as PostgreSQL 15 has them, with C collation: how they are read and
// written as text, how they compare, how exact numbers are reckoned with, and how they stand in keys.
//
// A value is nil (NULL) or, by the [Kind] of its type:
//
//	Bool                          bool
//	Int2, Int4, Int8, OID         int64
//	Float4, Float8                float64
//	Numeric                       Decimal
//	Text, Varchar, Name, JSONB…   string
//	Bytea                         []byte
//	UUID                          UUID
//	Date                          int64, days since 2000-01-01
//	Timestamp, TimestampTZ        int64, microseconds since 2000-01-01 00:00 UTC
//	Interval                      Interval
//	Inet, CIDR                    netip.Prefix
//	an array of any of these      []any; with several dimensions, of []any
//
// Floats and numerics include NaN and the infinities. Dates, timestamps and intervals can be infinite: see [IsFinite].
//
// Whoever has a value knows its type: from the table, or because the statement was checked before it ran.
// All functions are pure and may be called from any number of goroutines.
package types

import (
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Kind is what a type is, but for its length or scale.
type Kind uint8

// The kinds. Unknown is that of a quoted literal, or of a parameter, whose type follows from where it stands.
const (
	Unknown Kind = iota
	Bool
	Int2
	Int4
	Int8
	Float4
	Float8
	Numeric
	Text
	Varchar
	Padded // character(n): spaces at the end mean nothing, and are only shown
	Name
	Char // the one of a byte, in quotes, which catalogues use
	Bytea
	UUIDs
	Date
	Timestamp
	TimestampTZ
	Time64
	IntervalKind
	JSON
	JSONB
	OID
	Regclass
	Regtype
	Regproc
	Regnamespace
	Regrole
	Void
	Record
	Enum       // a type of a user, with a [Definition]
	Unresolved // a name in a statement that is no built-in type; the catalogue says what it means
	Inet
	CIDR
)

// Type is a kind with its modifier. Types compare with ==.
type Type struct {
	Kind  Kind
	Array bool
	// Mod is the length of a Varchar, precision<<16|scale of a Numeric, or how many digits stand behind the seconds of a
	// time, plus 1; 0: none is given. Of an array it is that of the elements. A Padded parameter may have -1: its values
	// keep their trailing spaces, which comparisons ignore.
	Mod int32
	// Def is the definition of an Enum, or the name of an Unresolved type. Other kinds have none.
	Def *Definition
}

// Lists of numbers as catalogues have them: arrays that are shown without braces.
var (
	Int2Vector = Type{Kind: Int2, Array: true, Mod: 1}
	OIDVector  = Type{Kind: OID, Array: true, Mod: 1}
)

// Of makes a type without a modifier.
func Of(k Kind) Type { return Type{Kind: k} }

// Plain is the type without its modifier.
func (t Type) Plain() Type { return Type{Kind: t.Kind, Array: t.Array, Def: t.Def} }

// Elem is the type of an array's elements.
func (t Type) Elem() Type { return Type{Kind: t.Kind, Mod: t.Mod, Def: t.Def} }

// ArrayOf is the type of arrays of t.
func ArrayOf(t Type) Type { return Type{Kind: t.Kind, Array: true, Mod: t.Mod, Def: t.Def} }

// kinds say how PostgreSQL numbers and names them.
var kinds = [...]struct {
	name       string
	oid, array uint32
	size       int16
	category   byte
}{
	Unknown:      {"unknown", 705, 0, -2, 'X'},
	Bool:         {"boolean", 16, 1000, 1, 'B'},
	Int2:         {"smallint", 21, 1005, 2, 'N'},
	Int4:         {"integer", 23, 1007, 4, 'N'},
	Int8:         {"bigint", 20, 1016, 8, 'N'},
	Float4:       {"real", 700, 1021, 4, 'N'},
	Float8:       {"double precision", 701, 1022, 8, 'N'},
	Numeric:      {"numeric", 1700, 1231, -1, 'N'},
	Text:         {"text", 25, 1009, -1, 'S'},
	Varchar:      {"character varying", 1043, 1015, -1, 'S'},
	Padded:       {"character", 1042, 1014, -1, 'S'},
	Name:         {"name", 19, 1003, 64, 'S'},
	Char:         {`"char"`, 18, 1002, 1, 'Z'},
	Bytea:        {"bytea", 17, 1001, -1, 'U'},
	UUIDs:        {"uuid", 2950, 2951, 16, 'U'},
	Date:         {"date", 1082, 1182, 4, 'D'},
	Timestamp:    {"timestamp without time zone", 1114, 1115, 8, 'D'},
	TimestampTZ:  {"timestamp with time zone", 1184, 1185, 8, 'D'},
	Time64:       {"time without time zone", 1083, 1183, 8, 'D'},
	IntervalKind: {"interval", 1186, 1187, 16, 'T'},
	JSON:         {"json", 114, 199, -1, 'U'},
	JSONB:        {"jsonb", 3802, 3807, -1, 'U'},
	OID:          {"oid", 26, 1028, 4, 'N'},
	Regclass:     {"regclass", 2205, 2210, 4, 'N'},
	Regtype:      {"regtype", 2206, 2211, 4, 'N'},
	Regproc:      {"regproc", 24, 1008, 4, 'N'},
	Regnamespace: {"regnamespace", 4089, 4090, 4, 'N'},
	Regrole:      {"regrole", 4096, 4097, 4, 'N'},
	Void:         {"void", 2278, 0, 4, 'P'},
	Record:       {"record", 2249, 2287, -1, 'P'},
	Enum:         {"anyenum", 3500, 0, -1, 'E'},
	Unresolved:   {"unknown", 705, 0, -2, 'X'},
	Inet:         {"inet", 869, 1041, -1, 'I'},
	CIDR:         {"cidr", 650, 651, -1, 'I'},
}

// shorter names, as they may stand in statements.
var names = map[string]Kind{
	"bool": Bool, "int2": Int2, "int4": Int4, "int": Int4, "int8": Int8, "float8": Float8, "float4": Float4, "float": Float8,
	"decimal": Numeric, "dec": Numeric, "varchar": Varchar, "char": Padded, "bpchar": Padded, "timestamptz": TimestampTZ, "timestamp": Timestamp, "time": Time64,
	"regprocedure": Regproc, "regoperator": Regproc, "regoper": Regproc,
}

// Named finds a type by one of its names, in lower case.
func Named(name string) (Type, bool) {
	if k, ok := names[name]; ok {
		return Of(k), true
	}
	for k, x := range kinds {
		if x.name == name && Kind(k) != Unknown && !Kind(k).defined() {
			return Of(Kind(k)), true
		}
	}
	return Type{}, false
}

// ByOID finds a type by its number; false: this program does not have it.
func ByOID(oid uint32) (Type, bool) {
	for k, x := range kinds {
		if Kind(k).defined() {
			continue
		}
		switch oid {
		case x.oid:
			return Of(Kind(k)), true
		case x.array:
			if oid != 0 {
				return ArrayOf(Of(Kind(k))), true
			}
		}
	}
	return Type{}, false
}

// All lists the types that this program has, arrays left out.
func All() (list []Type) {
	for k := range kinds {
		if !Kind(k).defined() {
			list = append(list, Of(Kind(k)))
		}
	}
	return list
}

// OID is PostgreSQL's number for the type.
func (t Type) OID() uint32 {
	switch t {
	case Int2Vector:
		return 22
	case OIDVector:
		return 30
	}
	switch {
	case t.Kind == Enum && t.Array:
		return t.Def.OID + 1
	case t.Kind == Enum:
		return t.Def.OID
	case t.Array:
		return kinds[t.Kind].array
	}
	return kinds[t.Kind].oid
}

// Size is the length of a value in bytes as PostgreSQL has it; -1: it varies.
func (t Type) Size() int16 {
	if t.Array {
		return -1
	}
	return kinds[t.Kind].size
}

// Category is PostgreSQL's letter for types that behave alike: N are numbers, S are strings.
func (t Type) Category() byte {
	if t.Array {
		return 'A'
	}
	return kinds[t.Kind].category
}

// Modifier is the type's modifier as PostgreSQL has it; -1: none.
func (t Type) Modifier() int32 {
	switch {
	case t.Mod <= 0:
		return -1
	case t.hasDigits():
		return t.Mod - 1
	}
	return t.Mod - 1 + 4
}

// WithModifier is the way back.
func (t Type) WithModifier(n int64) Type {
	if !t.hasDigits() {
		n -= 4
	}
	if n >= 0 {
		t.Mod = int32(n) + 1
	}
	return t
}

// hasDigits reports whether the modifier says how many digits stand behind seconds.
func (t Type) hasDigits() bool {
	return t.Kind == Timestamp || t.Kind == TimestampTZ || t.Kind == Time64 || t.Kind == IntervalKind
}

// String is the type's full name, with its modifier.
func (t Type) String() string {
	switch t {
	case Int2Vector:
		return "int2vector"
	case OIDVector:
		return "oidvector"
	}
	text := kinds[t.Kind].name
	if t.Def != nil {
		text = t.Def.String()
	}
	if t.Mod > 0 {
		switch t.Kind {
		case Varchar, Padded:
			text += "(" + strconv.Itoa(int(t.Mod-1)) + ")"
		case Numeric:
			text += "(" + strconv.Itoa(int(t.Mod-1)>>16) + "," + strconv.Itoa(int(t.Mod-1)&0xffff) + ")"
		case IntervalKind:
			text += t.intervalSuffix()
		case Timestamp, TimestampTZ, Time64:
			word, zone, _ := strings.Cut(text, " ")
			text = word + "(" + strconv.Itoa(int(t.Mod-1)) + ") " + zone
		}
	}
	if t.Array {
		text += "[]"
	}
	return text
}

// Declared is the type as a column definition must spell it. It differs from String for character without a length,
// which would mean character(1) there.
func (t Type) Declared() string {
	if t.Kind == Padded && t.Mod <= 0 {
		return strings.Replace(t.String(), "character", "bpchar", 1)
	}
	return t.String()
}

// IsText reports whether values are strings that compare as such.
func (t Type) IsText() bool {
	return !t.Array && (t.Kind == Text || t.Kind == Varchar || t.Kind == Padded || t.Kind == Name || t.Kind == Char)
}

// IsInteger reports whether values are whole numbers.
func (t Type) IsInteger() bool {
	return !t.Array && (t.Kind == Int2 || t.Kind == Int4 || t.Kind == Int8 || t.isOID())
}

func (t Type) isOID() bool { return !t.Array && (t.Kind == OID || t.IsRegistered()) }

// IsRegistered reports whether values are numbers of things that have names, by which they are shown. Who shows them
// makes a [Registered] of each.
func (t Type) IsRegistered() bool { return !t.Array && t.Kind >= Regclass && t.Kind <= Regrole }

// Registered is a number with the name that it has.
type Registered struct {
	Number int64
	Name   string
}

// IsNumber reports whether one can reckon with the values.
func (t Type) IsNumber() bool {
	return !t.Array && (t.IsInteger() || t.Kind == Float4 || t.Kind == Float8 || t.Kind == Numeric)
}

// bad is the error for text that is no value of a type.
func bad(t Type, text string) error {
	return sqlstate.New(sqlstate.BadText, "invalid input syntax for type %s: %.200q", t.Plain(), text)
}
