package pgcatalog

import (
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"

	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

const heapOID = int64(2)

// method is an index access method. classes lists its operator classes as name:identifier:type, with a star after
// the default for that type.
type method struct {
	name         string
	oid, handler int64
	classes      string
}

var methods = []method{
	{"btree", 403, 330, `int4_ops:1978:23* int2_ops:1979:21* oid_ops:1981:26* date_ops:3122:1082* float8_ops:3123:701* int8_ops:3124:20*
		numeric_ops:3125:1700* text_ops:3126:25* timestamptz_ops:3127:1184* timestamp_ops:3128:1114* text_pattern_ops:4217:25 varchar_pattern_ops:4218:25
		bpchar_pattern_ops:4219:1042 array_ops:10000:2277* bool_ops:10003:16* bpchar_ops:10004:1042* bytea_ops:10006:17* char_ops:10007:18* cidr_ops:10009:869
		float4_ops:10012:700* inet_ops:10015:869* interval_ops:10022:1186* name_ops:10028:19* time_ops:10038:1083* varchar_ops:10044:25 uuid_ops:10065:2950*
		enum_ops:10069:3500* jsonb_ops:10088:3802*`},
	{"hash", 405, 331, `array_ops:10001:2277* bpchar_ops:10005:1042* char_ops:10008:18* cidr_ops:10010:869 date_ops:10011:1082* float4_ops:10013:700*
		float8_ops:10014:701* inet_ops:10016:869* int2_ops:10019:21* int4_ops:10020:23* int8_ops:10021:20* interval_ops:10023:1186* name_ops:10029:19*
		numeric_ops:10030:1700* oid_ops:10031:26* text_ops:10037:25* time_ops:10039:1083* timestamptz_ops:10040:1184* varchar_ops:10045:25 timestamp_ops:10046:1114*
		bool_ops:10048:16* bytea_ops:10049:17* text_pattern_ops:10056:25 varchar_pattern_ops:10057:25 bpchar_pattern_ops:10058:1042 uuid_ops:10066:2950*
		enum_ops:10070:3500* jsonb_ops:10089:3802*`},
	{"gist", 783, 332, `inet_ops:10017:869`},
	{"gin", 2742, 333, `array_ops:10064:2277* jsonb_ops:10090:3802* jsonb_path_ops:10091:3802`},
	{"spgist", 4000, 334, `inet_ops:10018:869* text_ops:10086:25*`},
	{"brin", 3580, 335, `bytea_minmax_ops:10092:17* char_minmax_ops:10094:18* name_minmax_ops:10096:19* int8_minmax_ops:10098:20* int2_minmax_ops:10101:21*
		int4_minmax_ops:10104:23* text_minmax_ops:10107:25* oid_minmax_ops:10109:26* float4_minmax_ops:10115:700* float8_minmax_ops:10118:701* inet_minmax_ops:10127:869
		inet_inclusion_ops:10130:869* bpchar_minmax_ops:10131:1042* time_minmax_ops:10133:1083* date_minmax_ops:10136:1082* timestamp_minmax_ops:10139:1114*
		timestamptz_minmax_ops:10142:1184* interval_minmax_ops:10145:1186* numeric_minmax_ops:10153:1700* uuid_minmax_ops:10156:2950*`},
}

type operatorClass struct {
	name             string
	oid, method, typ int64
	isDefault        bool
	extension        string // that provides it, if any
}

var operatorClasses = sync.OnceValue(func() []operatorClass {
	var list []operatorClass
	for _, m := range methods {
		for _, entry := range strings.Fields(m.classes) {
			entry, isDefault := strings.CutSuffix(entry, "*")
			parts := strings.Split(entry, ":")
			list = append(list, operatorClass{name: parts[0], oid: number(parts[1]), method: m.oid, typ: number(parts[2]), isDefault: isDefault})
		}
	}
	return append(list,
		operatorClass{name: "gist_trgm_ops", oid: 16380, method: 783, typ: 25, extension: "pg_trgm"},
		operatorClass{name: "gin_trgm_ops", oid: 16381, method: 2742, typ: 25, extension: "pg_trgm"})
})

// number reads a number in one of this package's lists.
func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func methodOf(x *tables.Index) method {
	return methods[max(slices.IndexFunc(methods, func(m method) bool { return m.name == x.Method }), 0)]
}

func methodNames() map[int64]string {
	names := map[int64]string{}
	for _, m := range methods {
		names[m.oid] = m.name
	}
	return names
}

// classOf returns the operator class with a name, or without a name the default one for a type.
func classOf(x *tables.Index, name string, t types.Type) operatorClass {
	const anyArray, anyEnum, text, inet, cidr = 2277, 3500, 25, 869, 650
	typ := int64(t.Plain().OID())
	switch {
	case t.Array:
		typ = anyArray
	case t.Kind == types.Enum:
		typ = anyEnum
	case t.Kind == types.Varchar:
		typ = text
	case typ == cidr:
		typ = inet
	}
	m := methodOf(x).oid
	for _, k := range operatorClasses() {
		if k.method == m && (k.name == name || name == "" && k.isDefault && k.typ == typ) {
			return k
		}
	}
	return operatorClass{}
}

// className spells an operator class, with the schema of its extension if that is not in the search path.
func (c *Catalog) className(x *tables.Index, name string) string {
	return c.extensionPrefix(classOf(x, name, types.Type{}).extension) + builtin.QuoteName(name)
}

func methodRows(*Catalog) [][]any {
	rows := [][]any{{heapOID, "heap", int64(3), "t"}}
	for _, m := range methods {
		rows = append(rows, []any{m.oid, m.name, m.handler, "i"})
	}
	return rows
}

// installedClasses returns the operator classes that exist, with the schema of each.
func (c *Catalog) installedClasses() iter.Seq2[operatorClass, int64] {
	return func(yield func(operatorClass, int64) bool) {
		for _, k := range operatorClasses() {
			x := c.Extensions.Get(k.extension)
			if k.extension == "" && !yield(k, catalogOID) || x != nil && !yield(k, c.schemaOID(x.Schema)) {
				return
			}
		}
	}
}

// Each operator class is alone in a family, which has its name and its number.
func operatorClassRows(c *Catalog) (rows [][]any) {
	for k, schema := range c.installedClasses() {
		rows = append(rows, []any{k.oid, k.method, k.name, schema, UserOID, k.oid, k.typ, k.isDefault && k.extension == "", int64(0)})
	}
	return rows
}

func operatorFamilyRows(c *Catalog) (rows [][]any) {
	for k, schema := range c.installedClasses() {
		rows = append(rows, []any{k.oid, k.method, k.name, schema, UserOID})
	}
	return rows
}
