package pgcatalog

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// shortNames are what pg_type calls the types that have longer names in SQL.
var shortNames = map[types.Kind]string{
	types.Bool: "bool", types.Int2: "int2", types.Int4: "int4", types.Int8: "int8", types.Float4: "float4", types.Float8: "float8", types.Varchar: "varchar",
	types.Padded: "bpchar", types.Char: "char", types.Timestamp: "timestamp", types.TimestampTZ: "timestamptz", types.Time64: "time",
}

// TypeLabel returns the name of a type in pg_type.typname.
func TypeLabel(t types.Type) string {
	name := shortNames[t.Kind]
	switch {
	case t == types.Int2Vector || t == types.OIDVector:
		return t.String()
	case t.Def != nil:
		name = t.Def.Name
	case name == "":
		name = types.Of(t.Kind).String()
	}
	return when(t.Array, "_") + name
}

// builtinTypes are the types of pg_catalog, with their arrays.
func builtinTypes() []types.Type {
	list := []types.Type{types.Int2Vector, types.OIDVector}
	for _, t := range types.All() {
		list = append(list, t)
		if types.ArrayOf(t).OID() != 0 {
			list = append(list, types.ArrayOf(t))
		}
	}
	return list
}

// BuiltinType returns the type of pg_catalog with a name of pg_type.typname.
func BuiltinType(label string) (types.Type, bool) {
	for _, t := range builtinTypes() {
		if TypeLabel(t) == label {
			return t, true
		}
	}
	return types.Type{}, false
}

// TypeName spells a type as the session would write it.
func (c *Catalog) TypeName(t types.Type) string {
	if t.Kind != types.Enum {
		return t.Declared()
	}
	return c.UserTypeName(tables.Join(t.Def.Schema, t.Def.Name)) + when(t.Array, "[]")
}

// UserTypeName spells the enum or domain with a catalogue name.
func (c *Catalog) UserTypeName(name string) string { return c.spelled(name, c.TypeVisible(name)) }

// UserTypeOID returns the identifier of the enum or domain with a catalogue name. That of its array is one more.
func (c *Catalog) UserTypeOID(name string) (int64, bool) {
	if e := c.Enums.Get(name); e != nil {
		return tables.OID(e.Number), true
	}
	if d := c.Domains.Get(name); d != nil {
		return tables.OID(d.Number), true
	}
	return 0, false
}

func (c *Catalog) domainWith(oid int64) *tables.Domain { return definitionWith[*tables.Domain](c, oid) }

// userType returns the catalogue name and the comment of the enum or domain with an identifier, or of its array.
func (c *Catalog) userType(oid int64) (name, comment string, found bool) {
	if oid-ownerOf(oid) > 1 {
		return "", "", false
	}
	if d := c.domainWith(ownerOf(oid)); d != nil {
		return d.Name, d.Comment, true
	}
	if e := definitionWith[*tables.Enum](c, ownerOf(oid)); e != nil {
		return e.Name, e.Comment, true
	}
	return "", "", false
}

func builtinWith(oid int64) (types.Type, bool) {
	for _, t := range []types.Type{types.Int2Vector, types.OIDVector} {
		if int64(t.OID()) == oid {
			return t, true
		}
	}
	return types.ByOID(uint32(oid))
}

// TriggerOID is that of the pseudo-type trigger. Nothing has that type, but pgcli names it when it lists functions.
const TriggerOID int64 = 2279

// FormatType is format_type. modifier is an int64, or nil if none is given.
func (c *Catalog) FormatType(oid int64, modifier any) (string, bool) {
	if oid == TriggerOID {
		return "trigger", true
	}
	if t, ok := builtinWith(oid); ok {
		if n, given := modifier.(int64); given && t.Mod == 0 {
			return t.WithModifier(n).Declared(), true
		}
		return t.String(), true
	}
	name, _, found := c.userType(oid)
	if !found {
		return "", false
	}
	return c.UserTypeName(name) + when(oid != ownerOf(oid), "[]"), true
}

// IsTypeVisible is pg_type_is_visible.
func (c *Catalog) IsTypeVisible(oid int64) (visible, found bool) {
	if _, ok := builtinWith(oid); ok {
		return true, true
	}
	name, _, found := c.userType(oid)
	return found && c.TypeVisible(name), found
}

// typeOfColumn returns atttypid and atttypmod.
func (c *Catalog) typeOfColumn(a *tables.Column) (oid, modifier int64) {
	if d := c.Domains.Get(a.Domain); d != nil {
		return tables.OID(d.Number), -1
	}
	return int64(a.Typ.OID()), int64(a.Typ.Modifier())
}

// The next functions tell how PostgreSQL would store values of a type.

func size(t types.Type) int64 {
	if t.Kind == types.Enum && !t.Array {
		return 4
	}
	return int64(t.Size())
}

func byValue(t types.Type) bool { return size(t) > 0 && size(t) <= 8 }

func storage(t types.Type) string {
	switch {
	case size(t) > 0, t == types.Int2Vector, t == types.OIDVector, t == types.Of(types.Unknown):
		return "p"
	case !t.Array && (t.Kind == types.Numeric || t.Category() == 'I'):
		return "m"
	}
	return "x"
}

func alignment(t types.Type) string {
	switch n := size(t.Elem()); {
	case n == 8 || t.Kind == types.IntervalKind || t.Kind == types.Record:
		return "d"
	case t.Array:
		return "i"
	case n == 1, t.Kind == types.Name, t.Kind == types.UUIDs, t.Kind == types.Unknown:
		return "c"
	case n == 2:
		return "s"
	}
	return "i"
}

// collation returns the identifier of the collation that values of a type are compared with, or 0.
func collation(t types.Type) int64 {
	switch t.Kind {
	case types.Text, types.Varchar, types.Padded:
		return 100
	case types.Name:
		return 950
	}
	return 0
}

// ioFunctions lists PostgreSQL's input, output, receive and send functions of each type, as the common start of their
// names and four identifiers. They cannot be called, but drivers choose a decoder by them.
var ioFunctions = sync.OnceValue(func() map[string][4]int64 {
	m := map[string][4]int64{}
	for _, entry := range strings.Fields(`bool:1242:1243:2436:2437 bytea:1244:31:2412:2413 char:1245:33:2434:2435 name:34:35:2422:2423 int8:460:461:2408:2409
		int2:38:39:2404:2405 int2vector:40:41:2410:2411 int4:42:43:2406:2407 regproc:44:45:2444:2445 text:46:47:2414:2415 oid:1798:1799:2418:2419
		oidvector:54:55:2420:2421 json_:321:322:323:324 cidr_:1267:1427:2498:2499 float4:200:201:2424:2425 float8:214:215:2426:2427 unknown:109:110:2416:2417
		inet_:910:911:2496:2497 array_:750:751:2400:2401 bpchar:1044:1045:2430:2431 varchar:1046:1047:2432:2433 date_:1084:1085:2468:2469 time_:1143:1144:2470:2471
		timestamp_:1312:1313:2474:2475 timestamptz_:1150:1151:2476:2477 interval_:1160:1161:2478:2479 numeric_:1701:1702:2460:2461 regclass:2218:2219:2452:2453
		regtype:2220:2221:2454:2455 record_:2290:2291:2402:2403 void_:2298:2299:3120:3121 uuid_:2952:2953:2961:2962 jsonb_:3806:3804:3805:3803
		regnamespace:4084:4085:4087:4088 regrole:4098:4092:4094:4095 enum_:3506:3507:3532:3533 domain_:2597:0:2598:0`) {
		parts := strings.Split(entry, ":")
		m[parts[0]] = [4]int64{number(parts[1]), number(parts[2]), number(parts[3]), number(parts[4])}
	}
	return m
})

const arraySubscripts = int64(6179)

// procedures are the names of the functions that have an identifier.
var procedures = sync.OnceValue(func() map[int64]string {
	m := map[int64]string{arraySubscripts: "array_subscript_handler", 3: "heap_tableam_handler", 330: "bthandler", 331: "hashhandler", 332: "gisthandler", 333: "ginhandler", 334: "spghandler", 335: "brinhandler"}
	for prefix, oids := range ioFunctions() {
		for i, suffix := range []string{"in", "out", "recv", "send"} {
			m[oids[i]] = prefix + suffix
		}
	}
	delete(m, 0)
	return m
})

// FunctionName returns the name of the function with an identifier, or "".
func FunctionName(oid int64) string { return procedures()[oid] }

// FunctionOID returns the identifier of a function. Only functions that the catalogues refer to have one.
func FunctionOID(name string) (int64, bool) {
	for oid, known := range procedures() {
		if known == name {
			return oid, true
		}
	}
	return 0, false
}

func procedureRows(*Catalog) (rows [][]any) {
	for _, oid := range slices.Sorted(maps.Keys(procedures())) {
		rows = append(rows, []any{oid, procedures()[oid], catalogOID, UserOID, int64(12), 1.0, 0.0, int64(0), int64(0), "f", false, false, true, false})
	}
	return rows
}

// typeRow is a row of pg_type.
type typeRow struct {
	typ                         types.Type // what values are stored as
	name, kind                  string
	oid, namespace, elem, array int64
	io                          [4]int64
	domain                      *tables.Domain
}

func (c *Catalog) typeValues(r typeRow) []any {
	const zero = int64(0)
	t, subscripts := r.typ, zero
	if r.elem != 0 && t.Array {
		subscripts = arraySubscripts
	}
	base, modifier, dimensions, notNull := zero, int64(-1), zero, false
	var shownDefault, storedDefault any
	if d := r.domain; d != nil {
		base, modifier, notNull = int64(t.OID()), int64(t.Modifier()), d.NotNull
		if t.Array {
			dimensions = 1
		}
		if d.Default != "" {
			shownDefault, storedDefault = c.Spell(withType(d.Default, t), nil, false), withType(d.Default, t)
		}
	}
	preferred := r.namespace == catalogOID && slices.Contains([]string{"bool", "text", "oid", "float8", "inet", "timestamptz", "interval"}, r.name)
	return []any{
		r.oid, r.name, r.namespace, UserOID, size(t), byValue(t), r.kind, string(t.Category()), preferred, true,
		",", zero, r.elem, r.array, r.io[0], notNull, base, modifier, dimensions, collation(t), shownDefault, alignment(t), storage(t),
		subscripts, r.io[1], r.io[2], r.io[3], zero, zero, zero, storedDefault,
	}
}

func ioOf(t types.Type) [4]int64 {
	name := TypeLabel(t)
	switch {
	case strings.HasPrefix(name, "_") && t.Array:
		name = "array"
	case t.Kind == types.Enum:
		name = "enum"
	}
	if io, ok := ioFunctions()[name]; ok {
		return io
	}
	return ioFunctions()[name+"_"]
}

func builtinTypeRows(c *Catalog) (rows [][]any) {
	for _, t := range builtinTypes() {
		r := typeRow{typ: t, name: TypeLabel(t), kind: "b", oid: int64(t.OID()), namespace: catalogOID, io: ioOf(t)}
		if t.Kind == types.Record || t.Kind == types.Void || t.Kind == types.Unknown {
			r.kind = "p"
		}
		if t.Array {
			r.elem = int64(types.Of(t.Kind).OID())
		} else {
			r.array = int64(types.ArrayOf(t).OID())
		}
		if t == types.Of(types.Name) {
			r.elem = int64(types.Of(types.Char).OID())
		}
		rows = append(rows, c.typeValues(r))
	}
	return rows
}

func typeRows(c *Catalog) (rows [][]any) {
	if c.lists(otherParts) {
		rows = builtinTypeRows(c)
	}
	add := func(name string, number int64, r typeRow) {
		r.name, r.oid, r.namespace, r.array = c.Local(name), tables.OID(number), c.namespaceOf(name), tables.OID(number)+1
		list := typeRow{typ: types.ArrayOf(r.typ), name: "_" + r.name, kind: "b", oid: r.array, namespace: r.namespace, elem: r.oid, io: ioFunctions()["array_"]}
		rows = append(rows, c.typeValues(r), c.typeValues(list))
	}
	for _, e := range listed(c, c.Enums) {
		add(e.Name, e.Number, typeRow{typ: e.Typ, kind: "e", io: ioOf(e.Typ)})
	}
	for _, d := range listed(c, c.Domains) {
		io, own := ioOf(d.Typ), ioFunctions()["domain_"]
		add(d.Name, d.Number, typeRow{typ: d.Typ, kind: "d", io: [4]int64{own[0], io[1], own[2], io[3]}, domain: d})
	}
	return rows
}

func enumRows(c *Catalog) (rows [][]any) {
	for _, e := range listed(c, c.Enums) {
		for i, label := range e.Labels {
			rows = append(rows, []any{partOID(tables.OID(e.Number), i), tables.OID(e.Number), float64(i + 1), label})
		}
	}
	return rows
}
