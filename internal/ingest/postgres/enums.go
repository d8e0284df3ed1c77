package postgres

// An enum of the source is an enum of the ledger, so that its values sort alike. The ledger's type only gains labels,
// because old versions of rows keep theirs.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

const enumLabels = `SELECT n.nspname, t.typname, e.enumlabel FROM pg_enum e JOIN pg_type t ON t.oid = e.enumtypid JOIN pg_namespace n ON n.oid = t.typnamespace`

func (in *ingester) loadEnums(ctx context.Context) error {
	in.enums = map[string][]string{}
	return in.db.Query(ctx, func(row []*string) error {
		name := ingest.Quote(*row[0]) + "." + ingest.Quote(*row[1])
		in.enums[name] = append(in.enums[name], *row[2])
		return nil
	}, enumLabels+" ORDER BY e.enumsortorder")
}

// chooseEnums gives the columns of a source table their enums in the ledger, which get all labels that conn sees.
func (in *ingester) chooseEnums(ctx context.Context, conn *pgconn.PgConn, source *table) error {
	if err := in.moveEnum(ctx, source); err != nil {
		return err
	}
	for i := range source.Columns {
		c := &source.Columns[i]
		oid := in.src.types[c.SourceType].enum
		if oid == 0 {
			continue
		}
		if old := in.state.tables[source.OID]; old != nil && old.numbered(c.Number).SourceType == c.SourceType {
			if c.Enum = old.numbered(c.Number).Enum; c.Enum == "" && !in.Retype {
				continue
			}
		}
		rows, err := query(ctx, conn, enumLabels+" WHERE t.oid = $1 ORDER BY e.enumsortorder", *number(oid))
		if err == nil && len(rows) > 0 {
			c.Enum, err = in.provideEnum(ctx, c.Enum, rows)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// provideEnum returns an enum that has the labels of rows in their order. It tries name first, which may be empty.
func (in *ingester) provideEnum(ctx context.Context, name string, rows [][]string) (string, error) {
	const maxNames = 100
	schema, local := ingest.Quote(rows[0][0]), rows[0][1]
	var labels, literals []string
	for _, row := range rows {
		labels, literals = append(labels, row[2]), append(literals, ingest.Literal(&row[2]))
	}
	for n := range maxNames {
		if n > 1 {
			name = schema + "." + ingest.Quote(withSuffix(local, n))
		} else if n == 1 {
			name = schema + "." + ingest.Quote(local)
		}
		has, p := in.enums[name], in.state.plan(stepDefinition)
		switch {
		case name == "" || !slices.Equal(among(has, labels), among(labels, has)):
			continue
		case has == nil:
			p.add("CREATE SCHEMA IF NOT EXISTS " + schema)
			p.add("CREATE TYPE " + name + " AS ENUM (" + strings.Join(literals, ", ") + ")")
		default:
			place := " BEFORE " + ingest.Literal(&has[0])
			for i, label := range labels {
				if !slices.Contains(has, label) {
					p.add("ALTER TYPE " + name + " ADD VALUE IF NOT EXISTS " + literals[i] + place)
				}
				place = " AFTER " + literals[i]
			}
		}
		if p.empty() {
			return name, nil
		}
		if err := in.commit(ctx, p); err == nil {
			return name, in.loadEnums(ctx)
		} else if sqlstate.Of(err) != sqlstate.DuplicateObject {
			return "", err
		}
	}
	return "", fmt.Errorf("the ledger has %d other types that are named after the enum %s; drop those that are not used", maxNames, local)
}

// among returns the labels that are also in another list.
func among(labels, others []string) []string {
	return slices.DeleteFunc(slices.Clone(labels), func(label string) bool { return !slices.Contains(others, label) })
}

// moveEnum renames an enum whose name a table of the source has taken over.
func (in *ingester) moveEnum(ctx context.Context, source *table) error {
	if in.enums[source.sqlName()] == nil {
		return nil
	}
	p, to := in.state.plan(stepDefinition), ingest.Quote(withSuffix(source.Name, source.OID))
	p.add("ALTER TYPE " + source.sqlName() + " RENAME TO " + to)
	for _, t := range p.sorted() {
		for i, c := range t.Columns {
			if c.Enum == source.sqlName() {
				t = t.clone()
				t.Columns[i].Enum = ingest.Quote(source.Schema) + "." + to
				p.save(t)
			}
		}
	}
	if err := in.commit(ctx, p); err != nil {
		return err
	}
	return in.loadEnums(ctx)
}

// unknownLabels returns the labels in a value that the column's enum lacks. The column's type must hold the value.
func (in *ingester) unknownLabels(c column, text *string) (unknown []string) {
	if c.Enum == "" || c.AsText || text == nil {
		return nil
	}
	value, _ := types.Parse(c.sqlType(), *text)
	for todo := []any{value}; len(todo) > 0; todo = todo[1:] {
		if label, is := todo[0].(string); is && !slices.Contains(in.enums[c.Enum], label) {
			unknown = append(unknown, label)
		} else if elements, is := todo[0].([]any); is {
			todo = append(todo, elements...)
		}
	}
	return unknown
}

// addLabels plans to append the labels of a row that the source has renamed since. Their place is not known.
func (in *ingester) addLabels(p *plan, t *table, row []*string) {
	for i, value := range row {
		c := t.Columns[i]
		for _, label := range in.unknownLabels(c, value) {
			p.add("ALTER TYPE " + c.Enum + " ADD VALUE IF NOT EXISTS " + ingest.Literal(&label))
			in.enums[c.Enum] = append(in.enums[c.Enum], label) // after a failure, the next attempt loads them again
		}
	}
}
