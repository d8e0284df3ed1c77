package sql

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// life is what a table was at one moment.
type life struct {
	at, name, columns, rows string
	born                    int // which table of that name it is
}

// TestRandomPast changes tables and their rows at random, and then wants each moment again: by AS OF, as the last versions
// of the history, and as the difference to another moment.
func TestRandomPast(t *testing.T) {
	tally.FromCI(t)
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 7))
		k := newKit(t)
		one := func(list ...string) string { return list[r.IntN(len(list))] }
		name, born, added, keyed, kind := "a", 0, 0, true, "int"
		k.must("CREATE TABLE a (id int PRIMARY KEY, n int)")
		var lives []life
		for range 50 {
			text, id := "", r.IntN(12)
			switch r.IntN(16) {
			case 0:
				text = fmt.Sprintf("ALTER TABLE %s ADD COLUMN c%d int%s", name, added, one("", " DEFAULT 5", " DEFAULT 6 NOT NULL"))
				added++
			case 1:
				if added > 0 {
					text = fmt.Sprintf("ALTER TABLE %s DROP COLUMN IF EXISTS c%d", name, r.IntN(added))
				}
			case 2:
				to := one("a", "b", "c")
				if to != name {
					text, name = "ALTER TABLE "+name+" RENAME TO "+to, to
				}
			case 3:
				text = "ALTER TABLE " + name + " ADD PRIMARY KEY (id)"
				if names := k.must("SELECT conname FROM pg_constraint WHERE contype = 'p'"); keyed {
					text = "ALTER TABLE " + name + " DROP CONSTRAINT " + names[0]
				}
				keyed = !keyed
			case 4:
				if kind = one("int", "text", "numeric", "bigint"); r.IntN(2) == 0 {
					text = "ALTER TABLE " + name + " ALTER COLUMN n TYPE " + kind + " USING n::" + kind
				}
			case 5:
				if r.IntN(4) == 0 {
					text, keyed = "DROP TABLE "+name+"; CREATE TABLE "+name+" (id int PRIMARY KEY, n int)", true
					born++
				}
			case 6, 7, 8:
				text = fmt.Sprintf("DELETE FROM %s WHERE id = %d", name, id)
			case 9, 10, 11:
				text = fmt.Sprintf("UPDATE %s SET n = '%d' WHERE id > %d", name, r.IntN(9), id)
			default:
				text = fmt.Sprintf("INSERT INTO %s (id, n) SELECT %d, '%d' WHERE NOT EXISTS (SELECT FROM %[1]s WHERE id = %[2]d)", name, id, r.IntN(9))
			}
			k.must(text)
			columns := k.must("SELECT attname, atttypid FROM pg_attribute WHERE attrelid = '" + name + "'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum")
			lives = append(lives, life{fmt.Sprint(k.written), name, strings.Join(columns, " "), strings.Join(k.must("SELECT * FROM "+name+" ORDER BY id"), "\n"), born})
		}
		for i, m := range lives {
			k.wants(m.rows, "SELECT * FROM "+m.name+" AS OF SYSTEM TIME "+m.at+" ORDER BY id")
			var names []string
			for _, c := range strings.Split(m.columns, " ") {
				c, _, _ = strings.Cut(c, "|")
				names = append(names, c)
			}
			list, low := strings.Join(names, ", "), r.IntN(8)
			last := "SELECT " + list + " FROM (SELECT DISTINCT ON (id) * FROM " + m.name + "_history AS OF SYSTEM TIME " + m.at + "%s ORDER BY id, seq DESC, operation DESC) AS h WHERE operation <> 'delete' ORDER BY id"
			k.wants(m.rows, fmt.Sprintf(last, ""))
			k.wants(strings.Join(k.must(fmt.Sprintf("SELECT * FROM %s AS OF SYSTEM TIME %s WHERE id BETWEEN %d AND 9 ORDER BY id", m.name, m.at, low)), "\n"), fmt.Sprintf(last, fmt.Sprintf(" WHERE id BETWEEN %d AND 9", low)))
			o := lives[r.IntN(len(lives))]
			if o.columns != m.columns || o.born != m.born {
				continue
			}
			name := m.name
			if i%2 == 0 {
				name = o.name
			}
			only := func(sign string, a, b life) string {
				return fmt.Sprintf("SELECT '%s' AS change, * FROM (SELECT * FROM %s AS OF SYSTEM TIME %s EXCEPT SELECT * FROM %s AS OF SYSTEM TIME %s) AS x", sign, a.name, a.at, b.name, b.at)
			}
			k.wants(strings.Join(k.must(only("-", o, m)+" UNION ALL "+only("+", m, o)+" ORDER BY id, change DESC"), "\n"), fmt.Sprintf("SELECT * FROM %s_diff(%s, %s) ORDER BY id, change DESC", name, o.at, m.at))
		}
	}
}
