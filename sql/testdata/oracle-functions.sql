SELECT gcd(12, -18), lcm(4, 6), lcm(0, 0), scale(1.50), min_scale(1.50), trim_scale(1.500), degrees(1), radians(180), quote_ident('left');
SELECT gcd(-2147483648, 0);
SELECT lcm(9223372036854775807, 2);
SELECT (date '2026-01-01', date '2026-02-01') OVERLAPS (date '2026-01-31', interval '1 day'), (time '10:00', time '11:00') OVERLAPS (time '11:00', time '12:00');
SELECT a, b, c, d, (a, b) OVERLAPS (c, d) FROM unnest('{2026-01-01,2026-01-03,NULL}'::timestamp[]) AS a, unnest('{2026-01-01,2026-01-03,NULL}'::timestamp[]) AS b, unnest('{2026-01-01,2026-01-02,NULL}'::timestamp[]) AS c, unnest('{2026-01-02,2026-01-04,NULL}'::timestamp[]) AS d;
CREATE TABLE pair (a int, b int, PRIMARY KEY (a, b));
SELECT generate_subscripts(indkey, 1), array_lower(indkey, 1), array_upper(indkey, 1), array_position(indkey, 2::int2), indkey[0:0], (indkey::int2[])[0] FROM pg_index WHERE indrelid = 'pair'::regclass;
SELECT generate_subscripts('{5,6}'::int2[], 1), array_lower('{5}'::int2[], 1), array_position('{5}'::oid[], 5::oid);
SELECT num_nonnulls(1, NULL, 'a'), num_nulls(NULL), num_nulls(ARRAY[1], NULL::date);
