\d
\d accounts
\d+ books.entries
\d "Odd Name".*
\d by_pattern
\d by_sum
\d books.numbers
\dt *.accounts
\di books.*
\ds *.*
\dT *side
\dT books.*
\dD+ *.c[eo]*
\dn
\dd books.*
\dx p*crypto
\dx uuid*
SET search_path = books, public \; SELECT current_schema(), current_schemas(true), 'accounts'::regclass, 'public.accounts'::regclass, 'state'::regtype, '"Odd Name"."Mixed Case"'::regclass
SET search_path = '' \; SELECT current_schema(), current_schemas(false), to_regclass('accounts'), to_regtype('side'), 'public.side[]'::regtype, 'public._cents'::regtype
CREATE TEMP TABLE accounts (a serial PRIMARY KEY) \; SELECT oid::regclass, relkind, relpersistence, pg_table_is_visible(oid), relnamespace = pg_my_temp_schema() AS temp FROM pg_class WHERE relname ~ '^accounts' ORDER BY relname, 3
SELECT '"pg_catalog"."int4"'::regtype, 'CHAR'::regtype, '"char"'::regtype, 'varchar(3)[]'::regtype, '_int4'::regtype, 'timestamp(3) with time zone'::regtype, '{int,books.code}'::regtype[], 0::regtype
SELECT to_regclass('nothing.here'), to_regtype('nothing.here'), to_regnamespace('"Odd Name"'), to_regclass('books.entries_pkey'), ARRAY['accounts']::text[]::regclass[]::text[], 'in ' || 'accounts'::regclass
SELECT format_type(1042, -1), format_type(1042, NULL), format_type(1014, 7), format_type(0, NULL), format_type(99999999, NULL), format_type('books.code'::regtype, -1), format_type(NULL, 1)
SELECT typname, typtype, typcategory, typlen, typbyval, typalign, typstorage, typinput, typoutput, typreceive, typsend, typelem::regtype, typarray::regtype, typbasetype::regtype, typtypmod, typnotnull, typdefault, typcollation, pg_type_is_visible(oid) FROM pg_type WHERE typname ~ '^_?(side|state|cents|code|a_side|int8|text|numeric|uuid|jsonb|inet|interval|name|bool)$' ORDER BY 1
SELECT enumtypid::regtype::text AS type, enumlabel, enumsortorder FROM pg_enum ORDER BY 1, 3
SELECT oid::regclass::text AS name, relkind, relnatts, relchecks, relhasindex, relhastriggers, reloptions, relam, obj_description(oid, 'pg_class') FROM pg_class WHERE relnamespace IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'books', 'Odd Name')) ORDER BY 1
SELECT attrelid::regclass::text AS name, attnum, attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity, attgenerated, col_description(attrelid, attnum) FROM pg_attribute WHERE attnum > 0 AND attrelid IN (SELECT oid FROM pg_class WHERE relnamespace IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'books', 'Odd Name'))) AND attrelid::regclass::text !~ 'by_(doc|tags|words)' ORDER BY 1, 2
SELECT adrelid::regclass::text AS name, adnum, pg_get_expr(adbin, adrelid), pg_get_expr(adbin, adrelid, true) FROM pg_attrdef ORDER BY 1, 2
SELECT indexrelid::regclass::text AS name, indnatts, indnkeyatts, indkey, indoption, indcollation, indclass, pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid), pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, false), pg_get_indexdef(indexrelid, 6, true) FROM pg_index WHERE indexrelid <> 'books.by_words'::regclass AND indrelid IN (SELECT oid FROM pg_class WHERE relnamespace IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'books', 'Odd Name'))) ORDER BY 1
SELECT conname, connamespace::regnamespace, contype, conrelid::regclass, contypid::regtype, conindid::regclass, confrelid::regclass, confdeltype, confmatchtype, connoinherit, conkey, confkey, pg_get_constraintdef(oid), pg_get_constraintdef(oid, true), obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE connamespace IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'books', 'Odd Name')) ORDER BY 1
SELECT obj_description('side'::regtype, 'pg_type'), obj_description('books'::regnamespace), obj_description('accounts'::regclass, 'pg_type'), pg_get_serial_sequence('books.entries', 'id')
SELECT schemaname, sequencename, data_type, start_value, last_value FROM pg_sequences ORDER BY 1, 2
SELECT schemaname, tablename, hasindexes, hastriggers FROM pg_tables WHERE schemaname IN ('public', 'books', 'Odd Name') ORDER BY 1, 2
SELECT * FROM pg_indexes WHERE schemaname IN ('public', 'books', 'Odd Name') ORDER BY 1, 2, 3
SELECT relid::regclass, schemaname, relname FROM pg_statio_all_tables WHERE schemaname IN ('public', 'books', 'Odd Name') ORDER BY 2, 3
SELECT name, default_version, installed_version FROM pg_available_extensions WHERE name IN ('pgcrypto', 'uuid-ossp') ORDER BY 1
SELECT has_table_privilege('books.entries', 'select'), has_column_privilege('accounts', 'id', 'update'), has_schema_privilege('books', 'usage'), has_table_privilege(1, 'select')
SELECT * FROM information_schema.schemata WHERE schema_name IN ('public', 'books', 'Odd Name') ORDER BY 2
SELECT * FROM information_schema.tables WHERE table_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3
SELECT * FROM information_schema.columns WHERE table_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3, 5
SELECT * FROM information_schema.domains WHERE domain_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3
SELECT * FROM information_schema.domain_constraints WHERE domain_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3
SELECT * FROM information_schema.column_domain_usage WHERE domain_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3
SELECT * FROM information_schema.element_types WHERE object_schema IN ('public', 'books', 'Odd Name') AND object_type = 'TABLE' ORDER BY 2, 3, 5
SELECT * FROM information_schema.sequences ORDER BY 2, 3
SELECT * FROM information_schema.table_constraints WHERE table_schema IN ('public', 'books', 'Odd Name') AND constraint_name !~ 'not_null$' ORDER BY 2, 3
SELECT constraint_schema, check_clause FROM information_schema.check_constraints WHERE constraint_schema IN ('public', 'books', 'Odd Name') ORDER BY 1, 2
SELECT * FROM information_schema.key_column_usage WHERE table_schema IN ('public', 'books', 'Odd Name') ORDER BY 2, 3, 8
SELECT * FROM information_schema.constraint_column_usage WHERE table_schema IN ('public', 'books', 'Odd Name') ORDER BY 6, 7, 4
SELECT * FROM information_schema.constraint_table_usage WHERE table_schema IN ('public', 'books', 'Odd Name') ORDER BY 5, 6
SELECT * FROM information_schema.referential_constraints ORDER BY 2, 3
SELECT attname FROM pg_attribute WHERE attrelid = 'pg_enum'::regclass AND attnum > 0 ORDER BY attnum
SELECT table_schema, table_name, data_type FROM information_schema.columns JOIN information_schema.tables USING (table_schema, table_name) WHERE column_name = 'attgenerated'
SELECT pg_options_to_table.* FROM pg_class, pg_options_to_table(reloptions) WHERE relname = 'by_sum'
SELECT n, p, pg_index_column_has_property('by_pattern'::regclass, n, p), pg_index_column_has_property('by_doc'::regclass, n, p) FROM generate_series(0, 7) AS n, unnest('{asc,desc,nulls_first,nulls_last}'::text[]) AS p ORDER BY 1, 2
SELECT pg_sequence_last_value('accounts_id_seq'), pg_sequence_last_value('"Odd Name"."Mixed Case_user_seq"'), pg_get_userbyid(5), format('%s', 'books.entries'::regclass)
SELECT information_schema._pg_char_max_length(atttypid, atttypmod), information_schema._pg_numeric_scale(atttypid, atttypmod), information_schema._pg_datetime_precision(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'accounts'::regclass AND attnum > 0 ORDER BY attnum
SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend WHERE refobjid IN ('books.numbers'::regclass, 'cents'::regtype, '"Odd Name"'::regnamespace) AND classid <> 'pg_constraint'::regclass ORDER BY 1
SELECT a.attname FROM (SELECT indrelid, indkey, generate_subscripts(indkey, 1) AS n FROM pg_index WHERE indexrelid = 'named_once'::regclass) i JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = i.indkey[i.n] ORDER BY i.n
SELECT * FROM pg_timezone_names WHERE name IN ('Asia/Kolkata', 'Europe/Berlin', 'UTC') ORDER BY 1
SELECT n, pg_encoding_to_char(n), pg_char_to_encoding(pg_encoding_to_char(n)) FROM generate_series(-1, 42) AS n
SELECT pg_function_is_visible(1), pg_collation_is_visible(100), pg_operator_is_visible(1), pg_tablespace_location(1663) = '', acldefault('r', 'admin'::regrole), (SELECT count(*) FROM pg_partition_ancestors('accounts'))
