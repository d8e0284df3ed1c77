package builtin

import (
	"slices"
	"strings"
)

// missingFunctions are functions in PostgreSQL's manual, and in pgcrypto, that Graven does not have.
var missingFunctions = strings.Fields(`acos acosd acosh armor array_to_tsvector asin asind asinh atan2 atan2d atand atanh bit_count bit_length cbrt convert convert_from
	convert_to cosd cosh cot cotd crypt dearmor decrypt digest encrypt factorial gen_random_bytes gen_salt get_bit get_byte hmac json_object json_populate_record
	json_populate_recordset json_strip_nulls json_to_tsvector jsonb_concat jsonb_contained jsonb_contains jsonb_delete jsonb_delete_path jsonb_exists jsonb_exists_all
	jsonb_exists_any jsonb_object jsonb_path_exists jsonb_path_match jsonb_path_query jsonb_path_query_array jsonb_path_query_first jsonb_populate_record
	jsonb_populate_recordset jsonb_set_lax jsonb_to_tsvector normalize pg_column_size pgp_sym_decrypt pgp_sym_encrypt phraseto_tsquery
	plainto_tsquery regexp_count regexp_instr regexp_substr set_bit set_byte setseed setweight sind sinh tand tanh timeofday to_ascii to_tsquery to_tsvector
	ts_headline ts_rank ts_rank_cd unistr websearch_to_tsquery width_bucket`)

// IsMissing reports whether a name is that of a function which PostgreSQL has and Graven does not.
func IsMissing(name string) bool { return slices.Contains(missingFunctions, name) }
