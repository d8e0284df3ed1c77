package sql

import (
	"maps"
	"strings"

	"graven/sql/internal/tables"
	"graven/sql/types"
)

// facts are what a row of information_schema tells, by the names of the columns. What is not told is null.
type facts map[string]any

// infoTable is a table of information_schema. In its rows, catalog and schema are names of columns that hold the
// vault's name, and "public".
type infoTable struct {
	columns         string
	catalog, schema []string
	rows            func(s *Session, c *tables.Catalog, of columnsOf) []facts
}

// withSchema adds the tables of information_schema to those of pg_catalog.
func withSchema(info map[string]infoTable, all map[string]*systemTable) map[string]*systemTable {
	for name, t := range info {
		all[name] = &systemTable{"information_schema", t.columns, func(s *Session, c *tables.Catalog, of columnsOf) (rows [][]any) {
			for _, f := range t.rows(s, c, of) {
				for _, column := range t.catalog {
					f[column] = s.db.opts.Name
				}
				for _, column := range t.schema {
					f[column] = "public"
				}
				var row []any
				for _, def := range strings.Split(t.columns, ",") {
					column, _, _ := strings.Cut(strings.TrimSpace(def), " ")
					row = append(row, f[column])
				}
				rows = append(rows, row)
			}
			return rows
		}}
	}
	return all
}

var (
	yes         = map[bool]string{true: "YES", false: "NO"}
	ofTable     = []string{"table_catalog", "constraint_catalog"}
	inPublic    = []string{"table_schema", "constraint_schema"}
	constraints = "constraint_catalog name, constraint_schema name, constraint_name name, "
	tableNames  = "table_catalog name, table_schema name, table_name name, "
)

var informationSchema = map[string]infoTable{
	"schemata": {
		"catalog_name name, schema_name name, schema_owner name, default_character_set_catalog name, default_character_set_schema name, default_character_set_name name, sql_path varchar",
		[]string{"catalog_name"},
		nil,
		func(s *Session, _ *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, name := range []string{"information_schema", "pg_catalog", "public"} {
				rows = append(rows, facts{"schema_name": name, "schema_owner": s.actor})
			}
			return rows
		},
	},
	"tables": {
		tableNames + `table_type varchar, self_referencing_column_name name, reference_generation varchar, user_defined_type_catalog name, user_defined_type_schema name,
		user_defined_type_name name, is_insertable_into varchar, is_typed varchar, commit_action varchar`,
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, t := range sorted(c.Tables) {
				rows = append(rows, facts{"table_name": t.Name, "table_type": "BASE TABLE", "is_insertable_into": "YES", "is_typed": "NO"})
			}
			for _, v := range sorted(c.Views) {
				rows = append(rows, facts{"table_name": v.Name, "table_type": "VIEW", "is_insertable_into": "NO", "is_typed": "NO"})
			}
			return rows
		},
	},
	"views": {
		tableNames + `view_definition varchar, check_option varchar, is_updatable varchar, is_insertable_into varchar, is_trigger_updatable varchar, is_trigger_deletable varchar,
		is_trigger_insertable_into varchar`,
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, v := range sorted(c.Views) {
				rows = append(rows, facts{
					"table_name": v.Name, "view_definition": v.Query + ";", "check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO",
					"is_trigger_updatable": "NO", "is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO",
				})
			}
			return rows
		},
	},
	"columns": {
		tableNames + `column_name name, ordinal_position integer, column_default varchar, is_nullable varchar, data_type varchar, character_maximum_length integer, character_octet_length integer,
		numeric_precision integer, numeric_precision_radix integer, numeric_scale integer, datetime_precision integer, interval_type varchar, interval_precision integer,
		character_set_catalog name, character_set_schema name, character_set_name name, collation_catalog name, collation_schema name, collation_name name,
		domain_catalog name, domain_schema name, domain_name name, udt_catalog name, udt_schema name, udt_name name, scope_catalog name, scope_schema name, scope_name name,
		maximum_cardinality integer, dtd_identifier name, is_self_referencing varchar, is_identity varchar, identity_generation varchar, identity_start varchar, identity_increment varchar,
		identity_maximum varchar, identity_minimum varchar, identity_cycle varchar, is_generated varchar, generation_expression varchar, is_updatable varchar`,
		[]string{"table_catalog", "udt_catalog"},
		inPublic, columnFacts,
	},
	"table_constraints": {
		constraints + tableNames + "constraint_type varchar, is_deferrable varchar, initially_deferred varchar, enforced varchar, nulls_distinct varchar",
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, k := range constraintsOf(c) {
				f := facts{"constraint_name": k.name, "table_name": k.table.Name, "constraint_type": k.kind, "is_deferrable": yes[k.deferrable != ""], "initially_deferred": yes[k.deferrable == "deferred"], "enforced": "YES"}
				if k.kind == "UNIQUE" {
					f["nulls_distinct"] = "YES"
				}
				rows = append(rows, f)
			}
			return rows
		},
	},
	"key_column_usage": {
		constraints + tableNames + "column_name name, ordinal_position integer, position_in_unique_constraint integer",
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, k := range constraintsOf(c) {
				for i, column := range k.table.ColumnNames(k.columns) {
					f := facts{"constraint_name": k.name, "table_name": k.table.Name, "column_name": column, "ordinal_position": int64(i + 1)}
					if k.refs != nil {
						f["position_in_unique_constraint"] = int64(i + 1)
					}
					rows = append(rows, f)
				}
			}
			return rows
		},
	},
	"constraint_column_usage": {
		tableNames + "column_name name, " + strings.TrimSuffix(constraints, ", "),
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, k := range constraintsOf(c) {
				t, columns := k.table, k.columns
				if k.refs != nil {
					t, columns = k.refs.table, k.refs.columns
				}
				for _, column := range t.ColumnNames(columns) {
					rows = append(rows, facts{"constraint_name": k.name, "table_name": t.Name, "column_name": column})
				}
			}
			return rows
		},
	},
	"referential_constraints": {
		constraints + `unique_constraint_catalog name, unique_constraint_schema name, unique_constraint_name name, match_option varchar, update_rule varchar, delete_rule varchar`,
		[]string{"constraint_catalog", "unique_constraint_catalog"},
		[]string{"constraint_schema", "unique_constraint_schema"},
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, k := range constraintsOf(c) {
				if k.refs != nil {
					rows = append(rows, facts{
						"constraint_name": k.name, "unique_constraint_name": k.refs.name, "match_option": map[string]string{"": "NONE", "full": "FULL"}[k.match],
						"update_rule": k.onUpdate, "delete_rule": k.onDelete,
					})
				}
			}
			return rows
		},
	},
	"check_constraints": {
		constraints + "check_clause varchar",
		ofTable, inPublic,
		func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, k := range constraintsOf(c) {
				if k.kind == "CHECK" {
					rows = append(rows, facts{"constraint_name": k.name, "check_clause": k.check})
				}
			}
			return rows
		},
	},
	"sequences": {
		`sequence_catalog name, sequence_schema name, sequence_name name, data_type varchar, numeric_precision integer, numeric_precision_radix integer, numeric_scale integer,
		start_value varchar, minimum_value varchar, maximum_value varchar, increment varchar, cycle_option varchar`,
		nil, nil, func(_ *Session, c *tables.Catalog, _ columnsOf) (rows []facts) {
			for _, q := range sorted(c.Sequences) {
				f := sequenceFacts(q)
				f["sequence_name"], f["data_type"], f["cycle_option"] = q.Name, q.Type, "NO"
				f["numeric_precision"], f["numeric_precision_radix"], f["numeric_scale"] = int64(8*q.Typ().Size()), int64(2), int64(0)
				rows = append(rows, f)
			}
			return rows
		},
	},
}

// constraint is a rule of a table that has a name.
type constraint struct {
	name     string
	kind     string // as the standard calls it
	table    *tables.Table
	columns  []int
	index    int // its number, of a key
	check    string
	refs     *constraint // of a foreign key: what it refers to
	onUpdate string
	onDelete string
	// Of a foreign key: what it has in the catalogue.
	deferrable, match string
	notValid          bool
}

// constraintsOf are those of all tables.
func constraintsOf(c *tables.Catalog) (list []constraint) {
	rule := func(action string) string {
		if action == "" {
			return "NO ACTION"
		}
		return strings.ToUpper(action)
	}
	for _, t := range sorted(c.Tables) {
		for _, x := range t.AllIndexes() {
			if x.Rule {
				list = append(list, constraint{name: x.Name, kind: map[bool]string{true: "PRIMARY KEY", false: "UNIQUE"}[x.Number == 0], table: t, columns: x.Columns, index: x.Number})
			}
		}
		for _, k := range t.Checks {
			list = append(list, constraint{name: k.Name, kind: "CHECK", table: t, check: k.Expr, notValid: k.NotValid})
		}
		for _, f := range t.Foreign {
			p := c.Tables[f.Table]
			refs := &constraint{table: p, columns: f.Refs}
			for _, x := range p.AllIndexes() {
				if x.Unique && tables.SameSet(x.Columns, f.Refs) {
					refs.name, refs.index = x.Name, x.Number
					break
				}
			}
			list = append(list, constraint{name: f.Name, kind: "FOREIGN KEY", table: t, columns: f.Columns, refs: refs, onUpdate: rule(f.OnUpdate), onDelete: rule(f.OnDelete), deferrable: f.Deferrable, match: f.Match, notValid: f.NotValid})
		}
	}
	return list
}

// columnFacts are the rows of information_schema.columns.
func columnFacts(_ *Session, c *tables.Catalog, of columnsOf) (rows []facts) {
	add := func(table string, i int, name string, t types.Type) facts {
		f := facts{
			"table_name": table, "column_name": name, "ordinal_position": int64(i + 1), "dtd_identifier": itoa(i + 1), "is_nullable": "YES",
			"data_type": t.Plain().String(), "udt_schema": "pg_catalog", "udt_name": typeLabel(t),
			"is_self_referencing": "NO", "is_identity": "NO", "identity_cycle": "NO", "is_generated": "NEVER", "is_updatable": "YES",
		}
		if t.Array {
			f["data_type"] = "ARRAY"
		} else {
			maps.Copy(f, sizes(t))
		}
		rows = append(rows, f)
		return f
	}
	for _, t := range sorted(c.Tables) {
		for i, a := range t.Columns {
			f := add(t.Name, i, a.Name, a.Typ)
			f["is_nullable"] = yes[!a.NotNull]
			if a.Default != "" {
				f["column_default"] = defaultText(&a)
			}
			if a.Computed != "" {
				f["is_generated"], f["generation_expression"] = "ALWAYS", a.Computed
			}
			if a.Identity != "" {
				f["is_identity"], f["identity_generation"] = "YES", strings.ToUpper(a.Identity)
				for name, value := range sequenceFacts(c.SequenceOf(t, a.Number)) {
					f["identity_"+strings.TrimSuffix(name, "_value")] = value
				}
			}
		}
	}
	for _, v := range sorted(c.Views) {
		for i, a := range of(v) {
			add(v.Name, i, a.name, a.typ)["is_updatable"] = "NO"
		}
	}
	return rows
}

// sizes are what information_schema tells of how much a type holds.
func sizes(t types.Type) facts {
	number := func(precision, radix int64, scale any) facts {
		return facts{"numeric_precision": precision, "numeric_precision_radix": radix, "numeric_scale": scale}
	}
	switch t.Kind {
	case types.Int2:
		return number(16, 2, int64(0))
	case types.Int4:
		return number(32, 2, int64(0))
	case types.Int8:
		return number(64, 2, int64(0))
	case types.Float4:
		return number(24, 2, nil)
	case types.Float8:
		return number(53, 2, nil)
	case types.Numeric:
		if t.Mod > 0 {
			return number(int64(t.Mod-1)>>16, 10, int64(t.Mod-1)&0xffff)
		}
		return facts{"numeric_precision_radix": int64(10)}
	case types.Varchar, types.Padded:
		if t.Mod > 0 {
			return facts{"character_maximum_length": int64(t.Mod - 1), "character_octet_length": 4 * int64(t.Mod-1)}
		}
		return facts{"character_octet_length": int64(1 << 30)}
	case types.Text:
		return facts{"character_octet_length": int64(1 << 30)}
	case types.Date:
		return facts{"datetime_precision": int64(0)}
	case types.Time64, types.Timestamp, types.TimestampTZ, types.IntervalKind:
		if t.Mod > 0 {
			return facts{"datetime_precision": int64(t.Mod - 1)}
		}
		return facts{"datetime_precision": int64(6)}
	}
	return nil
}
