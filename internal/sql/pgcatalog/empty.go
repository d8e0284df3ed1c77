package pgcatalog

// emptyTables are tables of PostgreSQL's catalogues that programs ask, and that have no rows here, with their columns.
// What begins with blanks belongs to the line before. Types that this program has not stand as text or as oid.
const emptyTables = `information_schema.attributes: udt_catalog name, udt_schema name, udt_name name, attribute_name name, ordinal_position integer, attribute_default varchar, is_nullable varchar,
  data_type varchar, character_maximum_length integer, character_octet_length integer, character_set_catalog name, character_set_schema name, character_set_name name,
  collation_catalog name, collation_schema name, collation_name name, numeric_precision integer, numeric_precision_radix integer, numeric_scale integer, datetime_precision
  integer, interval_type varchar, interval_precision integer, attribute_udt_catalog name, attribute_udt_schema name, attribute_udt_name name, scope_catalog name, scope_schema
  name, scope_name name, maximum_cardinality integer, dtd_identifier name, is_derived_reference_attribute varchar
information_schema.foreign_tables: foreign_table_catalog name, foreign_table_schema name, foreign_table_name name, foreign_server_catalog name, foreign_server_name name
information_schema.parameters: specific_catalog name, specific_schema name, specific_name name, ordinal_position integer, parameter_mode varchar, is_result varchar, as_locator
  varchar, parameter_name name, data_type varchar, character_maximum_length integer, character_octet_length integer, character_set_catalog name, character_set_schema name,
  character_set_name name, collation_catalog name, collation_schema name, collation_name name, numeric_precision integer, numeric_precision_radix integer, numeric_scale
  integer, datetime_precision integer, interval_type varchar, interval_precision integer, udt_catalog name, udt_schema name, udt_name name, scope_catalog name, scope_schema
  name, scope_name name, maximum_cardinality integer, dtd_identifier name, parameter_default varchar
information_schema.routines: specific_catalog name, specific_schema name, specific_name name, routine_catalog name, routine_schema name, routine_name name, routine_type
  varchar, module_catalog name, module_schema name, module_name name, udt_catalog name, udt_schema name, udt_name name, data_type varchar, character_maximum_length integer,
  character_octet_length integer, character_set_catalog name, character_set_schema name, character_set_name name, collation_catalog name, collation_schema name, collation_name
  name, numeric_precision integer, numeric_precision_radix integer, numeric_scale integer, datetime_precision integer, interval_type varchar, interval_precision integer,
  type_udt_catalog name, type_udt_schema name, type_udt_name name, scope_catalog name, scope_schema name, scope_name name, maximum_cardinality integer, dtd_identifier name,
  routine_body varchar, routine_definition varchar, external_name varchar, external_language varchar, parameter_style varchar, is_deterministic varchar, sql_data_access
  varchar, is_null_call varchar, sql_path varchar, schema_level_routine varchar, max_dynamic_result_sets integer, is_user_defined_cast varchar, is_implicitly_invocable varchar,
  security_type varchar, to_sql_specific_catalog name, to_sql_specific_schema name, to_sql_specific_name name, as_locator varchar, created timestamptz, last_altered
  timestamptz, new_savepoint_level varchar, is_udt_dependent varchar, result_cast_from_data_type varchar, result_cast_as_locator varchar, result_cast_char_max_length integer,
  result_cast_char_octet_length integer, result_cast_char_set_catalog name, result_cast_char_set_schema name, result_cast_char_set_name name, result_cast_collation_catalog
  name, result_cast_collation_schema name, result_cast_collation_name name, result_cast_numeric_precision integer, result_cast_numeric_precision_radix integer,
  result_cast_numeric_scale integer, result_cast_datetime_precision integer, result_cast_interval_type varchar, result_cast_interval_precision integer,
  result_cast_type_udt_catalog name, result_cast_type_udt_schema name, result_cast_type_udt_name name, result_cast_scope_catalog name, result_cast_scope_schema name,
  result_cast_scope_name name, result_cast_maximum_cardinality integer, result_cast_dtd_identifier name
information_schema.triggers: trigger_catalog name, trigger_schema name, trigger_name name, event_manipulation varchar, event_object_catalog name, event_object_schema name,
  event_object_table name, action_order integer, action_condition varchar, action_statement varchar, action_orientation varchar, action_timing varchar,
  action_reference_old_table name, action_reference_new_table name, action_reference_old_row name, action_reference_new_row name, created timestamptz
pg_catalog.pg_aggregate: aggfnoid regproc, aggkind "char", aggnumdirectargs smallint, aggtransfn regproc, aggfinalfn regproc, aggcombinefn regproc, aggserialfn regproc,
  aggdeserialfn regproc, aggmtransfn regproc, aggminvtransfn regproc, aggmfinalfn regproc, aggfinalextra boolean, aggmfinalextra boolean, aggfinalmodify "char", aggmfinalmodify
  "char", aggsortop oid, aggtranstype oid, aggtransspace integer, aggmtranstype oid, aggmtransspace integer, agginitval text, aggminitval text
pg_catalog.pg_cast: oid oid, castsource oid, casttarget oid, castfunc oid, castcontext "char", castmethod "char"
pg_catalog.pg_conversion: oid oid, conname name, connamespace oid, conowner oid, conforencoding integer, contoencoding integer, conproc regproc, condefault boolean
pg_catalog.pg_db_role_setting: setdatabase oid, setrole oid, setconfig text[]
pg_catalog.pg_default_acl: oid oid, defaclrole oid, defaclnamespace oid, defaclobjtype "char", defaclacl text[]
pg_catalog.pg_event_trigger: oid oid, evtname name, evtevent name, evtowner oid, evtfoid oid, evtenabled "char", evttags text[]
pg_catalog.pg_foreign_data_wrapper: oid oid, fdwname name, fdwowner oid, fdwhandler oid, fdwvalidator oid, fdwacl text[], fdwoptions text[]
pg_catalog.pg_foreign_server: oid oid, srvname name, srvowner oid, srvfdw oid, srvtype text, srvversion text, srvacl text[], srvoptions text[]
pg_catalog.pg_foreign_table: ftrelid oid, ftserver oid, ftoptions text[]
pg_catalog.pg_inherits: inhrelid oid, inhparent oid, inhseqno integer, inhdetachpending boolean
pg_catalog.pg_matviews: schemaname name, matviewname name, matviewowner name, tablespace name, hasindexes boolean, ispopulated boolean, definition text
pg_catalog.pg_operator: oid oid, oprname name, oprnamespace oid, oprowner oid, oprkind "char", oprcanmerge boolean, oprcanhash boolean, oprleft oid, oprright oid, oprresult
  oid, oprcom oid, oprnegate oid, oprcode regproc, oprrest regproc, oprjoin regproc
pg_catalog.pg_init_privs: objoid oid, classoid oid, objsubid integer, privtype "char", initprivs text[]
pg_catalog.pg_transform: oid oid, trftype oid, trflang oid, trffromsql regproc, trftosql regproc
pg_catalog.pg_amop: oid oid, amopfamily oid, amoplefttype oid, amoprighttype oid, amopstrategy smallint, amoppurpose "char", amopopr oid, amopmethod oid, amopsortfamily oid
pg_catalog.pg_amproc: oid oid, amprocfamily oid, amproclefttype oid, amprocrighttype oid, amprocnum smallint, amproc regproc
pg_catalog.pg_largeobject: loid oid, pageno integer, data bytea
pg_catalog.pg_largeobject_metadata: oid oid, lomowner oid, lomacl text[]
pg_catalog.pg_parameter_acl: oid oid, parname text, paracl text[]
pg_catalog.pg_partitioned_table: partrelid oid, partstrat "char", partnatts smallint, partdefid oid, partattrs int2vector, partclass oidvector, partcollation oidvector,
  partexprs text
pg_catalog.pg_policies: schemaname name, tablename name, policyname name, permissive text, roles name[], cmd text, qual text, with_check text
pg_catalog.pg_policy: oid oid, polname name, polrelid oid, polcmd "char", polpermissive boolean, polroles oid[], polqual text, polwithcheck text
pg_catalog.pg_prepared_xacts: transaction oid, gid text, prepared timestamptz, owner name, database name
pg_catalog.pg_publication: oid oid, pubname name, pubowner oid, puballtables boolean, pubinsert boolean, pubupdate boolean, pubdelete boolean, pubtruncate boolean, pubviaroot
  boolean
pg_catalog.pg_publication_namespace: oid oid, pnpubid oid, pnnspid oid
pg_catalog.pg_publication_rel: oid oid, prpubid oid, prrelid oid, prqual text, prattrs int2vector
pg_catalog.pg_publication_tables: pubname name, schemaname name, tablename name, attnames name[], rowfilter text
pg_catalog.pg_range: rngtypid oid, rngsubtype oid, rngmultitypid oid, rngcollation oid, rngsubopc oid, rngcanonical regproc, rngsubdiff regproc
pg_catalog.pg_replication_slots: slot_name name, plugin name, slot_type text, datoid oid, database name, temporary boolean, active boolean, active_pid integer, xmin oid,
  catalog_xmin oid, restart_lsn text, confirmed_flush_lsn text, wal_status text, safe_wal_size bigint, two_phase boolean
pg_catalog.pg_rules: schemaname name, tablename name, rulename name, definition text
pg_catalog.pg_seclabels: objoid oid, classoid oid, objsubid integer, objtype text, objnamespace oid, objname text, provider text, label text
pg_catalog.pg_seclabel: objoid oid, classoid oid, objsubid integer, provider text, label text
pg_catalog.pg_shseclabel: objoid oid, classoid oid, provider text, label text
pg_catalog.pg_shdescription: objoid oid, classoid oid, description text
pg_catalog.pg_stat_replication: pid integer, usesysid oid, usename name, application_name text, client_addr text, client_hostname text, client_port integer, backend_start
  timestamptz, backend_xmin oid, state text, sent_lsn text, write_lsn text, flush_lsn text, replay_lsn text, write_lag interval, flush_lag interval, replay_lag interval,
  sync_priority integer, sync_state text, reply_time timestamptz
pg_catalog.pg_statistic_ext: oid oid, stxrelid oid, stxname name, stxnamespace oid, stxowner oid, stxstattarget integer, stxkeys int2vector, stxkind text[], stxexprs text
pg_catalog.pg_stats: schemaname name, tablename name, attname name, inherited boolean, null_frac real, avg_width integer, n_distinct real, most_common_vals text,
  most_common_freqs real[], histogram_bounds text, correlation real, most_common_elems text, most_common_elem_freqs real[], elem_count_histogram real[]
pg_catalog.pg_subscription: oid oid, subdbid oid, subskiplsn text, subname name, subowner oid, subenabled boolean, subbinary boolean, substream boolean, subtwophasestate
  "char", subdisableonerr boolean, subconninfo text, subslotname name, subsynccommit text, subpublications text[]
pg_catalog.pg_trigger: oid oid, tgrelid oid, tgparentid oid, tgname name, tgfoid oid, tgtype smallint, tgenabled "char", tgisinternal boolean, tgconstrrelid oid, tgconstrindid
  oid, tgconstraint oid, tgdeferrable boolean, tginitdeferred boolean, tgnargs smallint, tgattr int2vector, tgargs text, tgqual text, tgoldtable name, tgnewtable name
pg_catalog.pg_ts_config: oid oid, cfgname name, cfgnamespace oid, cfgowner oid, cfgparser oid
pg_catalog.pg_ts_dict: oid oid, dictname name, dictnamespace oid, dictowner oid, dicttemplate oid, dictinitoption text
pg_catalog.pg_ts_parser: oid oid, prsname name, prsnamespace oid, prsstart regproc, prstoken regproc, prsend regproc, prsheadline regproc, prslextype regproc
pg_catalog.pg_ts_template: oid oid, tmplname name, tmplnamespace oid, tmplinit regproc, tmpllexize regproc
pg_catalog.pg_user_mapping: oid oid, umuser oid, umserver oid, umoptions text[]
pg_catalog.pg_user_mappings: umid oid, srvid oid, srvname name, umuser oid, usename name, umoptions text[]
pg_catalog.pg_shdepend: dbid oid, classid oid, objid oid, objsubid integer, refclassid oid, refobjid oid, deptype "char"
pg_catalog.pg_statistic_ext_data: stxoid oid, stxdinherit boolean, stxdndistinct text, stxddependencies text, stxdmcv text, stxdexpr text
pg_catalog.pg_stats_ext: schemaname name, tablename name, statistics_schemaname name, statistics_name name, statistics_owner name, attnames name[], exprs text[], kinds
  text, inherited boolean, n_distinct text, dependencies text, most_common_vals text[], most_common_val_nulls text, most_common_freqs text, most_common_base_freqs text
pg_catalog.pg_subscription_rel: srsubid oid, srrelid oid, srsubstate "char", srsublsn text
pg_catalog.pg_ts_config_map: mapcfg oid, maptokentype integer, mapseqno integer, mapdict oid
pg_catalog.pg_replication_origin: roident oid, roname text
pg_catalog.pg_stat_user_functions: funcid oid, schemaname name, funcname name, calls bigint, total_time text, self_time text
pg_catalog.pg_stat_subscription: subid oid, subname name, pid integer, relid oid, received_lsn text, last_msg_send_time timestamptz, last_msg_receipt_time timestamptz,
  latest_end_lsn text, latest_end_time timestamptz
pg_catalog.pg_stat_wal_receiver: pid integer, status text, receive_start_lsn text, receive_start_tli integer, written_lsn text, flushed_lsn text, received_tli integer,
  last_msg_send_time timestamptz, last_msg_receipt_time timestamptz, latest_end_lsn text, latest_end_time timestamptz, slot_name text, sender_host text, sender_port
  integer, conninfo text
pg_catalog.pg_stat_progress_vacuum: pid integer, datid oid, datname name, relid oid, phase text, heap_blks_total bigint, heap_blks_scanned bigint, heap_blks_vacuumed
  bigint, index_vacuum_count bigint, max_dead_tuples bigint, num_dead_tuples bigint
pg_catalog.pg_stat_progress_analyze: pid integer, datid oid, datname name, relid oid, phase text, sample_blks_total bigint, sample_blks_scanned bigint, ext_stats_total
  bigint, ext_stats_computed bigint, child_tables_total bigint, child_tables_done bigint, current_child_table_relid oid
information_schema.column_options: table_catalog name, table_schema name, table_name name, column_name name, option_name name, option_value varchar
information_schema.foreign_data_wrappers: foreign_data_wrapper_catalog name, foreign_data_wrapper_name name, authorization_identifier name, library_name varchar,
  foreign_data_wrapper_language varchar
information_schema.foreign_servers: foreign_server_catalog name, foreign_server_name name, foreign_data_wrapper_catalog name, foreign_data_wrapper_name name,
  foreign_server_type varchar, foreign_server_version varchar, authorization_identifier name
information_schema.user_mappings: authorization_identifier name, foreign_server_catalog name, foreign_server_name name
information_schema.user_defined_types: user_defined_type_catalog name, user_defined_type_schema name, user_defined_type_name name, user_defined_type_category varchar,
  is_instantiable varchar, is_final varchar, ordering_form varchar, ordering_category varchar, ordering_routine_catalog name, ordering_routine_schema name,
  ordering_routine_name name, reference_type varchar, data_type varchar, character_maximum_length integer, character_octet_length integer, character_set_catalog name,
  character_set_schema name, character_set_name name, collation_catalog name, collation_schema name, collation_name name, numeric_precision integer, numeric_precision_radix
  integer, numeric_scale integer, datetime_precision integer, interval_type varchar, interval_precision integer, source_dtd_identifier name, ref_dtd_identifier name
information_schema.triggered_update_columns: trigger_catalog name, trigger_schema name, trigger_name name, event_object_catalog name, event_object_schema name,
  event_object_table name, event_object_column name
information_schema.routine_privileges: grantor name, grantee name, specific_catalog name, specific_schema name, specific_name name, routine_catalog name, routine_schema
  name, routine_name name, privilege_type varchar, is_grantable varchar
information_schema.view_routine_usage: table_catalog name, table_schema name, table_name name, specific_catalog name, specific_schema name, specific_name name`

// liveTables are written like emptyTables. Their rows come from [Session.Rows].
const liveTables = `pg_catalog.pg_auth_members: roleid oid, member oid, grantor oid, admin_option boolean
pg_catalog.pg_group: groname name, grosysid oid, grolist oid[]
pg_catalog.pg_locks: locktype text, database oid, relation oid, page integer, tuple smallint, virtualxid text, transactionid oid, classid oid, objid oid, objsubid smallint,
  virtualtransaction text, pid integer, mode text, granted boolean, fastpath boolean, waitstart timestamptz
pg_catalog.pg_stat_activity: datid oid, datname name, pid integer, leader_pid integer, usesysid oid, usename name, application_name text, client_addr inet, client_hostname
  text, client_port integer, backend_start timestamptz, xact_start timestamptz, query_start timestamptz, state_change timestamptz, wait_event_type text, wait_event text, state
  text, backend_xid oid, backend_xmin oid, query_id bigint, query text, backend_type text
pg_catalog.pg_stat_database: datid oid, datname name, numbackends integer, xact_commit bigint, xact_rollback bigint, blks_read bigint, blks_hit bigint, tup_returned bigint,
  tup_fetched bigint, tup_inserted bigint, tup_updated bigint, tup_deleted bigint, conflicts bigint, temp_files bigint, temp_bytes bigint, deadlocks bigint, checksum_failures
  bigint, checksum_last_failure timestamptz, blk_read_time float8, blk_write_time float8, session_time float8, active_time float8, idle_in_transaction_time float8, sessions
  bigint, sessions_abandoned bigint, sessions_fatal bigint, sessions_killed bigint, stats_reset timestamptz
pg_catalog.pg_stat_ssl: pid integer, ssl boolean, version text, cipher text, bits integer, client_dn text, client_serial numeric, issuer_dn text
information_schema.table_privileges: grantor name, grantee name, table_catalog name, table_schema name, table_name name, privilege_type varchar, is_grantable varchar,
  with_hierarchy varchar
information_schema.column_privileges: grantor name, grantee name, table_catalog name, table_schema name, table_name name, column_name name, privilege_type varchar,
  is_grantable varchar
information_schema.role_table_grants: grantor name, grantee name, table_catalog name, table_schema name, table_name name, privilege_type varchar, is_grantable varchar,
  with_hierarchy varchar
information_schema.usage_privileges: grantor name, grantee name, object_catalog name, object_schema name, object_name name, object_type varchar, privilege_type varchar,
  is_grantable varchar`
