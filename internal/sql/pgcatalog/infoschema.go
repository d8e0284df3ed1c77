package pgcatalog

import "strings"

// facts are the values of a row of information_schema by column name. A missing value is NULL.
type facts map[string]any

// arrange converts facts to rows.
func arrange(t *Table, list []facts) (rows [][]any) {
	for _, f := range list {
		row := make([]any, len(t.Columns))
		for i, column := range t.Columns {
			row[i] = f[column.Name]
		}
		rows = append(rows, row)
	}
	return rows
}

// named sets the columns prefix_catalog, prefix_schema and prefix_name for an object with a catalogue name.
func (c *Catalog) named(f facts, prefix, name string) facts {
	f[prefix+"_catalog"], f[prefix+"_schema"], f[prefix+"_name"] = c.Database(), c.schemaName(name), c.Local(name)
	return f
}

// namedRelation is named with the prefix "table", for a relation of any schema.
func (c *Catalog) namedRelation(f facts, r relation) facts {
	o := c.objectOf(r)
	f["table_catalog"], f["table_schema"], f["table_name"] = c.Database(), o.Schema, o.Local
	return f
}

func yes(b bool) string {
	if b {
		return "YES"
	}
	return "NO"
}

const (
	constraintNames = "constraint_catalog name, constraint_schema name, constraint_name name, "
	tableNames      = "table_catalog name, table_schema name, table_name name, "
)

type infoDefinition struct {
	columns string
	rows    func(*Catalog) []facts
}

func informationSchema() map[string]infoDefinition {
	return map[string]infoDefinition{
		"schemata": {"catalog_name name, schema_name name, schema_owner name, default_character_set_catalog name, default_character_set_schema name, default_character_set_name name, sql_path varchar", schemaFacts},
		"tables": {tableNames + `table_type varchar, self_referencing_column_name name, reference_generation varchar, user_defined_type_catalog name, user_defined_type_schema name,
		user_defined_type_name name, is_insertable_into varchar, is_typed varchar, commit_action varchar`, tableFacts},
		"views": {tableNames + `view_definition varchar, check_option varchar, is_updatable varchar, is_insertable_into varchar, is_trigger_updatable varchar, is_trigger_deletable varchar,
		is_trigger_insertable_into varchar`, viewFacts},
		"columns": {tableNames + `column_name name, ordinal_position integer, column_default varchar, is_nullable varchar, data_type varchar, character_maximum_length integer, character_octet_length integer,
		numeric_precision integer, numeric_precision_radix integer, numeric_scale integer, datetime_precision integer, interval_type varchar, interval_precision integer,
		character_set_catalog name, character_set_schema name, character_set_name name, collation_catalog name, collation_schema name, collation_name name,
		domain_catalog name, domain_schema name, domain_name name, udt_catalog name, udt_schema name, udt_name name, scope_catalog name, scope_schema name, scope_name name,
		maximum_cardinality integer, dtd_identifier name, is_self_referencing varchar, is_identity varchar, identity_generation varchar, identity_start varchar, identity_increment varchar,
		identity_maximum varchar, identity_minimum varchar, identity_cycle varchar, is_generated varchar, generation_expression varchar, is_updatable varchar`, columnFacts},
		"table_constraints":       {constraintNames + tableNames + "constraint_type varchar, is_deferrable varchar, initially_deferred varchar, enforced varchar, nulls_distinct varchar", tableConstraintFacts},
		"key_column_usage":        {constraintNames + tableNames + "column_name name, ordinal_position integer, position_in_unique_constraint integer", keyColumnFacts},
		"constraint_column_usage": {tableNames + "column_name name, " + strings.TrimSuffix(constraintNames, ", "), constraintColumnFacts},
		"referential_constraints": {constraintNames + `unique_constraint_catalog name, unique_constraint_schema name, unique_constraint_name name, match_option varchar, update_rule varchar, delete_rule varchar`, referenceFacts},
		"check_constraints":       {constraintNames + "check_clause varchar", checkFacts},
		"sequences": {`sequence_catalog name, sequence_schema name, sequence_name name, data_type varchar, numeric_precision integer, numeric_precision_radix integer, numeric_scale integer,
		start_value varchar, minimum_value varchar, maximum_value varchar, increment varchar, cycle_option varchar`, sequenceFacts},
		"column_domain_usage":    {`domain_catalog name, domain_schema name, domain_name name, table_catalog name, table_schema name, table_name name, column_name name`, domainColumnFacts},
		"constraint_table_usage": {`table_catalog name, table_schema name, table_name name, constraint_catalog name, constraint_schema name, constraint_name name`, constraintTableFacts},
		"domain_constraints": {`constraint_catalog name, constraint_schema name, constraint_name name, domain_catalog name, domain_schema name, domain_name name,
		is_deferrable varchar, initially_deferred varchar`, domainConstraintFacts},
		"domains": {`domain_catalog name, domain_schema name, domain_name name, data_type varchar, character_maximum_length integer, character_octet_length integer,
		character_set_catalog name, character_set_schema name, character_set_name name, collation_catalog name, collation_schema name, collation_name name, numeric_precision integer,
		numeric_precision_radix integer, numeric_scale integer, datetime_precision integer, interval_type varchar, interval_precision integer, domain_default varchar, udt_catalog
		name, udt_schema name, udt_name name, scope_catalog name, scope_schema name, scope_name name, maximum_cardinality integer, dtd_identifier name`, domainFacts},
		"view_table_usage": {`view_catalog name, view_schema name, view_name name, table_catalog name, table_schema name, table_name name`, viewTableFacts},
		"element_types": {`object_catalog name, object_schema name, object_name name, object_type varchar, collection_type_identifier name, data_type varchar,
		character_maximum_length integer, character_octet_length integer, character_set_catalog name, character_set_schema name, character_set_name name, collation_catalog name,
		collation_schema name, collation_name name, numeric_precision integer, numeric_precision_radix integer, numeric_scale integer, datetime_precision integer, interval_type
		varchar, interval_precision integer, domain_default varchar, udt_catalog name, udt_schema name, udt_name name, scope_catalog name, scope_schema name, scope_name name,
		maximum_cardinality integer, dtd_identifier name`, elementFacts},
		"collations": {"collation_catalog name, collation_schema name, collation_name name, pad_attribute varchar", collationFacts},
		"character_sets": {`character_set_catalog name, character_set_schema name, character_set_name name, character_repertoire name, form_of_use name,
		default_collate_catalog name, default_collate_schema name, default_collate_name name`, characterSetFacts},
		"column_udt_usage":                {"udt_catalog name, udt_schema name, udt_name name, " + tableNames + "column_name name", columnFacts},
		"information_schema_catalog_name": {"catalog_name name", func(c *Catalog) []facts { return []facts{{"catalog_name": c.Database()}} }},
	}
}
