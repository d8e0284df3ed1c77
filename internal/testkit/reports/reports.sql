-- join on lower()
SELECT count(*), sum(p.id) FROM orders o JOIN payments p ON lower(p.ref) = lower(o.ref);
-- join on a JSON field
SELECT count(*), sum(o.total) FROM orders o JOIN payments p ON p.doc->>'ref' = o.doc->>'ref';
-- join on date_trunc
SELECT count(*), sum(p.amount) FROM orders o JOIN payments p ON date_trunc('minute', p.at) = date_trunc('minute', o.at);
-- join on arithmetic
SELECT count(*), sum(b.total - a.total) FROM orders a JOIN orders b ON a.id + 1 = b.id - 1;
-- join on coalesce and CASE
SELECT count(*) FROM orders o JOIN payments p ON coalesce(p.note, p.ref) = CASE WHEN o.id % 2 = 0 THEN lower(o.ref) ELSE o.ref END;
-- join of an integer and a numeric
SELECT count(*), sum(p.amount) FROM orders o LEFT JOIN payments p ON p.id = o.id * 1.0;
-- join on two expressions
SELECT count(*) FROM orders o JOIN payments p ON p.id % 1000 = o.id % 1000 AND p.id / 1000 = o.id / 1000;
-- join on a cast that a filter guards
SELECT count(*) FROM orders o LEFT JOIN payments p ON p.id % 2 = 0 AND p.code::int = o.id + 0;
-- join on IS NOT DISTINCT FROM
SELECT count(*) FROM orders o JOIN payments p ON upper(p.ref) IS NOT DISTINCT FROM upper(o.ref)
-- in PostgreSQL
SELECT count(*) FROM orders o JOIN payments p ON upper(p.ref) = upper(o.ref);
-- three tables joined on expressions
SELECT count(*) FROM payments p JOIN orders o ON lower(o.ref) = lower(p.ref) JOIN customer c ON lower(c.email) = lower(o.email);
-- left join on an expression
SELECT count(*), count(p.id) FROM orders o LEFT JOIN payments p ON lower(p.ref) = lower(o.ref) AND p.amount > 100;
-- right join on an expression
SELECT count(*), count(o.id) FROM orders o RIGHT JOIN payments p ON lower(p.ref) = lower(o.ref) AND o.total > 100;
-- full join on columns
SELECT count(*), count(o.id), count(p.id) FROM orders o FULL JOIN payments p ON p.order_id = o.id;
-- full join on expressions
SELECT count(*), count(o.id), count(p.id) FROM orders o FULL JOIN payments p ON lower(p.ref) = lower(o.ref);
-- full join of groups
SELECT count(*), sum(a.n), sum(b.n) FROM (SELECT id / 2 AS k, count(*) AS n FROM orders GROUP BY 1) a
FULL JOIN (SELECT order_id / 2 AS k, count(*) AS n FROM payments GROUP BY 1) b USING (k);
-- equality and a range
SELECT count(*) FROM orders a JOIN orders b ON b.email = a.email AND b.id < a.id;
-- unselective equality and a narrow range
SELECT count(*) FROM orders a JOIN orders b ON b.status = a.status AND b.id BETWEEN a.id - 3 AND a.id + 3
-- in PostgreSQL
SELECT count(*) FROM orders a, LATERAL (SELECT status FROM orders WHERE id BETWEEN a.id - 3 AND a.id + 3 OFFSET 0) b WHERE b.status = a.status;
-- unselective index and an expression
SELECT count(*) FROM orders a JOIN orders b ON b.status = a.status AND lower(b.ref) = lower(a.ref);
-- subqueries joined on computed columns
SELECT count(*) FROM (SELECT id, lower(ref) AS r FROM orders) a JOIN (SELECT id, lower(ref) AS r FROM payments) b ON a.r = b.r;
-- groups joined on expressions
SELECT count(*) FROM (SELECT ref, sum(total) AS s FROM orders GROUP BY ref) a
JOIN (SELECT ref, sum(amount) AS s FROM payments GROUP BY ref) b ON lower(a.ref) = lower(b.ref) WHERE a.s > b.s;
-- WITH query joined to itself
WITH t AS (SELECT id, total, row_number() OVER (ORDER BY at, id) AS n FROM orders)
SELECT count(*), sum(b.total - a.total) FROM t a LEFT JOIN t b ON b.n - 1 = a.n;
-- view on the right of a left join
SELECT count(*), count(v.id) FROM orders o LEFT JOIN paid v ON v.key = lower(o.ref);
-- union joined on an expression
SELECT count(*) FROM orders o LEFT JOIN (SELECT ref FROM orders UNION ALL SELECT ref FROM payments) u ON upper(u.ref) = upper(o.ref);
-- series joined on an expression
SELECT count(*), count(g) FROM orders o LEFT JOIN generate_series(1, {orders}) g ON g * 2 = o.id + 0;
-- recursive query on the right of a left join
WITH RECURSIVE r AS (SELECT 1 AS k UNION ALL SELECT k + 1 FROM r WHERE k < {orders}) SELECT count(*), sum(r.k) FROM orders o LEFT JOIN r ON r.k * 2 = o.id + 0;
-- left join with the equality in WHERE
SELECT count(*) FROM orders o LEFT JOIN payments p ON true WHERE lower(p.ref) = lower(o.ref);
-- EXISTS on an expression
SELECT count(*) FROM orders o WHERE EXISTS (SELECT 1 FROM payments p WHERE lower(p.ref) = lower(o.ref));
-- NOT EXISTS on a view
SELECT count(*) FROM orders o WHERE NOT EXISTS (SELECT 1 FROM paid v WHERE v.key = lower(o.ref));
-- NOT IN
SELECT count(*) FROM orders WHERE lower(ref) NOT IN (SELECT lower(ref) FROM payments);
-- at least ALL
SELECT count(*) FROM orders WHERE total >= ALL (SELECT amount FROM payments WHERE amount < 900)
-- in PostgreSQL
SELECT count(*) FROM orders WHERE total >= (SELECT max(amount) FROM payments WHERE amount < 900);
-- less than ANY
SELECT count(*) FROM orders WHERE id < ANY (SELECT order_id / 2 FROM payments)
-- in PostgreSQL
SELECT count(*) FROM orders WHERE id < (SELECT max(order_id / 2) FROM payments);
-- ANY of a long array
SELECT count(*) FROM payments WHERE order_id = ANY (ARRAY(SELECT id FROM orders WHERE id % 3 = 0))
-- in PostgreSQL
SELECT count(*) FROM payments WHERE order_id IN (SELECT id FROM orders WHERE id % 3 = 0);
-- join to a history
SELECT count(*), sum(h.version) FROM payments p JOIN orders_history h ON lower(h.ref) = lower(p.ref);
-- left join to a history on a column
SELECT count(*), sum(h.version) FROM orders o LEFT JOIN orders_history h ON h.ref = o.ref;
-- join to the past
SELECT count(*), sum(n.total - t.total) FROM orders n JOIN {past} t ON lower(t.ref) = lower(n.ref);
-- sum in the past
SELECT sum(total), count(*) FROM {past} t;
-- groups
SELECT status, count(*), sum(total), max(at) FROM orders GROUP BY status ORDER BY status;
-- distinct values
SELECT count(DISTINCT customer_id), count(DISTINCT total) FROM orders;
-- running sum
SELECT max(s), min(s) FROM (SELECT sum(total) OVER (PARTITION BY customer_id ORDER BY id) AS s FROM orders) t;
-- newest of each
SELECT count(*), sum(total) FROM (SELECT DISTINCT ON (customer_id) total FROM orders ORDER BY customer_id, at DESC) t;
-- TPC-H 1: pricing summary
SELECT flag, sum(quantity), sum(price), sum(price * (1 - discount)), avg(quantity), count(*) FROM lineitem
WHERE shipped <= date '2026-09-01' GROUP BY flag ORDER BY flag;
-- TPC-H 2: cheapest supplier
SELECT count(*), sum(ps.cost) FROM part p, supplier s, partsupp ps, nation n, region r
WHERE p.id = ps.part_id AND s.id = ps.supplier_id AND p.size < 15 AND s.nation_id = n.id AND n.region_id = r.id AND r.name = 'region 3'
AND ps.cost = (SELECT min(x.cost) FROM partsupp x, supplier y, nation m, region q
  WHERE p.id = x.part_id AND y.id = x.supplier_id AND y.nation_id = m.id AND m.region_id = q.id AND q.name = 'region 3');
-- TPC-H 3: shipping priority
SELECT l.order_id, sum(l.price * (1 - l.discount)) AS revenue FROM customer c, orders o, lineitem l
WHERE c.segment = 'segment 1' AND c.id = o.customer_id AND l.order_id = o.id AND l.shipped > date '2026-03-15'
GROUP BY l.order_id ORDER BY revenue DESC, l.order_id LIMIT 10;
-- TPC-H 4: order priority
SELECT status, count(*) FROM orders o WHERE EXISTS (SELECT * FROM lineitem l WHERE l.order_id = o.id AND l.due < l.shipped) GROUP BY status ORDER BY status;
-- TPC-H 5: local suppliers
SELECT n.name, sum(l.price) FROM customer c, orders o, lineitem l, supplier s, nation n, region r
WHERE c.id = o.customer_id AND l.order_id = o.id AND l.supplier_id = s.id AND c.nation_id = s.nation_id AND s.nation_id = n.id
AND n.region_id = r.id AND r.name = 'region 2' GROUP BY n.name ORDER BY n.name;
-- TPC-H 7: volume between nations
SELECT a.name, b.name, extract(month FROM l.shipped) AS month, sum(l.price) FROM supplier s, lineitem l, orders o, customer c, nation a, nation b
WHERE s.id = l.supplier_id AND o.id = l.order_id AND c.id = o.customer_id AND s.nation_id = a.id AND c.nation_id = b.id
AND (a.name = 'nation 1' AND b.name = 'nation 2' OR a.name = 'nation 2' AND b.name = 'nation 1') GROUP BY 1, 2, 3 ORDER BY 1, 2, 3;
-- TPC-H 8: market share
SELECT sum(CASE WHEN b.name = 'nation 3' THEN l.price ELSE 0 END), sum(l.price)
FROM part p, supplier s, lineitem l, orders o, customer c, nation a, nation b, region r
WHERE p.id = l.part_id AND s.id = l.supplier_id AND l.order_id = o.id AND o.customer_id = c.id AND c.nation_id = a.id AND a.region_id = r.id
AND r.name = 'region 1' AND s.nation_id = b.id AND p.brand = 'brand 4';
-- TPC-H 9: profit
SELECT n.name, sum(l.price - ps.cost * l.quantity) FROM part p, supplier s, lineitem l, partsupp ps, orders o, nation n
WHERE s.id = l.supplier_id AND ps.supplier_id = l.supplier_id AND ps.part_id = l.part_id AND p.id = l.part_id AND o.id = l.order_id
AND s.nation_id = n.id AND p.name LIKE '%7' GROUP BY n.name ORDER BY n.name;
-- TPC-H 10: returned items
SELECT c.id, n.name, sum(l.price) AS revenue FROM customer c, orders o, lineitem l, nation n
WHERE c.id = o.customer_id AND l.order_id = o.id AND l.flag = 'R' AND c.nation_id = n.id GROUP BY c.id, n.name ORDER BY revenue DESC, c.id LIMIT 20;
-- TPC-H 11: important stock
SELECT count(*) FROM (SELECT ps.part_id FROM partsupp ps, supplier s, nation n WHERE ps.supplier_id = s.id AND s.nation_id = n.id AND n.name = 'nation 7'
GROUP BY ps.part_id HAVING sum(ps.cost) > (SELECT avg(x.cost) FROM partsupp x, supplier y WHERE x.supplier_id = y.id AND y.nation_id = 7)) t;
-- TPC-H 12: shipping modes
SELECT l.flag, sum(CASE WHEN o.status = 'open' THEN 1 ELSE 0 END) FROM orders o, lineitem l
WHERE o.id = l.order_id AND l.flag IN ('A', 'R') AND l.due < l.shipped GROUP BY l.flag ORDER BY l.flag;
-- TPC-H 13: customer distribution
SELECT n, count(*) FROM (SELECT c.id, count(o.id) AS n FROM customer c LEFT JOIN orders o ON c.id = o.customer_id AND o.ref NOT LIKE '%13%' GROUP BY c.id) t
GROUP BY n ORDER BY n;
-- TPC-H 14: promotion
SELECT sum(CASE WHEN p.brand LIKE 'brand 1%' THEN l.price ELSE 0 END), sum(l.price) FROM lineitem l, part p WHERE l.part_id = p.id AND l.shipped >= date '2026-06-01';
-- TPC-H 15: top supplier
WITH revenue AS (SELECT supplier_id, sum(price) AS total FROM lineitem GROUP BY supplier_id)
SELECT s.id, r.total FROM supplier s, revenue r WHERE s.id = r.supplier_id AND r.total = (SELECT max(total) FROM revenue) ORDER BY s.id;
-- TPC-H 16: suppliers of parts
SELECT p.brand, count(DISTINCT ps.supplier_id) FROM partsupp ps, part p WHERE p.id = ps.part_id AND p.size IN (3, 9, 14, 19)
AND ps.supplier_id NOT IN (SELECT id FROM supplier WHERE name LIKE '%5') GROUP BY p.brand ORDER BY p.brand;
-- TPC-H 17: small quantities
SELECT sum(l.price) FROM lineitem l, part p WHERE p.id = l.part_id AND p.brand = 'brand 3'
AND l.quantity < (SELECT 0.5 * avg(x.quantity) FROM lineitem x WHERE x.part_id = p.id);
-- TPC-H 18: large orders
SELECT count(*), sum(l.quantity) FROM customer c, orders o, lineitem l
WHERE o.id IN (SELECT order_id FROM lineitem GROUP BY order_id HAVING sum(quantity) > 150) AND c.id = o.customer_id AND o.id = l.order_id;
-- TPC-H 19: the join repeated in each alternative
SELECT sum(l.price) FROM lineitem l, part p WHERE p.id = l.part_id AND p.brand = 'brand 1' AND l.quantity < 11
OR p.id = l.part_id AND p.brand = 'brand 2' AND l.quantity BETWEEN 10 AND 20 OR p.id = l.part_id AND p.brand = 'brand 3' AND l.quantity > 40;
-- TPC-H 20: excess stock
SELECT count(*) FROM supplier s, nation n WHERE s.nation_id = n.id AND n.name <> 'nation 4' AND s.id IN (SELECT ps.supplier_id FROM partsupp ps
  WHERE ps.part_id IN (SELECT id FROM part WHERE name LIKE '%1')
  AND ps.cost > (SELECT 0.5 * sum(l.quantity) FROM lineitem l WHERE l.part_id = ps.part_id AND l.supplier_id = ps.supplier_id));
-- TPC-H 21: waiting orders
SELECT count(*) FROM supplier s, lineitem l, orders o, nation n WHERE s.id = l.supplier_id AND o.id = l.order_id AND o.status = 'paid' AND l.shipped > l.due
AND EXISTS (SELECT * FROM lineitem x WHERE x.order_id = l.order_id AND x.supplier_id <> l.supplier_id)
AND NOT EXISTS (SELECT * FROM lineitem y WHERE y.order_id = l.order_id AND y.supplier_id <> l.supplier_id AND y.shipped > y.due)
AND s.nation_id = n.id AND n.name < 'nation 2';
-- TPC-H 22: customers without orders
SELECT c.segment, count(*), sum(c.balance) FROM customer c WHERE c.balance > (SELECT avg(balance) FROM customer WHERE balance > 0)
AND NOT EXISTS (SELECT * FROM orders o WHERE o.customer_id = c.id) GROUP BY c.segment ORDER BY c.segment;
-- lookup: ANY of an array
SELECT sum(total) FROM orders WHERE id = ANY ('{5,60,70}'::int[]);
-- lookup: ANY of a computed array
SELECT sum(total) FROM orders WHERE id = ANY (string_to_array('5,60,70', ',')::int[]);
-- lookup: integer compared with a numeric
SELECT sum(total) FROM orders WHERE id = 17.0 OR id BETWEEN 20.5 AND 24.5;
-- lookup: timestamp compared with a timestamptz
SELECT count(*) FROM orders WHERE at >= timestamptz '2026-01-01 01:00+00' AND at < timestamptz '2026-01-01 01:10+00';
-- lookup: min and max
SELECT min(id), max(id), max(at) - min(at) FROM orders;
-- lookup: next page by a row
SELECT order_id, line FROM lineitem WHERE (order_id, line) > (70, 2) ORDER BY order_id, line LIMIT 5;
-- lookup: next page within one value
SELECT status, at FROM orders WHERE (status, at) < ('paid', '2026-01-01 01:00') ORDER BY status DESC, at DESC LIMIT 5;
-- lookup: the newest rows with a join
SELECT o.id, c.email FROM orders o JOIN customer c ON c.id = o.customer_id ORDER BY o.at DESC LIMIT 5;
-- lookup: prefix
SELECT count(*) FROM customer WHERE email LIKE 'User17@%';
-- lookup: few rows joined to many
SELECT count(*), sum(l.price) FROM orders o JOIN lineitem l ON l.order_id = o.id JOIN part p ON p.id = l.part_id WHERE o.id BETWEEN 10 AND 20;
-- lookup: a range among many tables
SELECT count(*), sum(o.total) FROM orders o, customer c, nation n, region r
WHERE c.id = o.customer_id AND n.id = c.nation_id AND r.id = n.region_id AND r.name <> 'region 2' AND o.at < '2026-01-01 00:10';
-- lookup: the newest rows among many tables
SELECT o.id, n.name FROM orders o, customer c, nation n, region r
WHERE c.id = o.customer_id AND n.id = c.nation_id AND r.id = n.region_id AND r.name <> 'none' ORDER BY o.at DESC LIMIT 5;
-- lookup: history by position
SELECT count(*), sum(total) FROM orders_history WHERE seq > {recent};
-- lookup: history by time
SELECT count(*), sum(total) FROM orders_history WHERE time > (SELECT max(time) FROM orders_history WHERE id = 10);
