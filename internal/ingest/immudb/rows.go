package immudb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"graven/internal/ingest"
	"graven/internal/util/slicex"
)

// maxRowKey is a little below what the primary key of a row may take in the vault.
const maxRowKey = 990

// translateRow returns the statements for the entry of a row, and notes its outcome. A version that cannot be stored
// becomes a delete, because otherwise an older version would look current.
func (w *tableWriter) translateRow(ctx context.Context, c *catalog, t *transaction, k sqlKey, e *evidence) (ingest.Transaction, error) {
	def := c.Tables[k.table]
	if !def.usable() {
		if e.loaded() {
			unsupported(e, errors.New("the definition of its table is not available"))
		} else {
			e.note(whyMissing(t, &e.entry))
		}
		return nil, nil
	}
	key, intact := def.parseKey(k.rest)
	if !intact {
		unsupported(e, errors.New("its primary key is malformed"))
		return nil, nil
	}
	var missing Outcome
	if !e.Metadata.Deleted {
		var err error
		if missing, err = w.source.loadRow(ctx, t, &e.entry, w.surveyed.Tables[k.table], key); err != nil {
			return nil, err
		}
	}
	values, intact := parseRow(e.Value)
	for i, id := range def.Key {
		if data, has := values[id]; has && intact {
			key[i].data = data // a key cannot hold every timestamp
		}
	}
	remove, err := def.deleteRow(c.qualified(def.Name), key)
	if err != nil {
		unsupported(e, err)
		return nil, nil
	}
	e.what += " with the key " + joined(remove.Args)
	switch {
	case e.Metadata.Deleted:
		e.note(RowDelete)
	case missing != "":
		e.note(missing)
	case !intact:
		unsupported(e, errors.New("its values are malformed"))
	default:
		put, err := def.putRow(c.qualified(def.Name), values)
		if err == nil {
			e.note(Row)
			first, err := w.overErased(k.table, c.qualified(def.Name), remove.Args)
			return append(first, put), err
		}
		unsupported(e, err)
	}
	return ingest.Transaction{remove}, nil
}

func joined(args []*string) string {
	texts := slicex.Map(args, func(arg *string) string { return *arg })
	return strings.Join(texts, ", ")
}

func unsupported(e *evidence, why error) {
	e.Reason = why.Error()
	e.note(Unsupported)
}

func (t *table) deleteRow(name string, key []cell) (ingest.Statement, error) {
	var conditions []string
	var args []*string
	size := 0
	for i, c := range key {
		text, err := c.text()
		if err != nil {
			return ingest.Statement{}, fmt.Errorf("in its primary key, %w", err)
		}
		if c.kind == "FLOAT" && c.float() == 0 && math.Signbit(c.float()) {
			return ingest.Statement{}, errors.New("its primary key has -0, which SQL does not tell from 0")
		}
		if size += len(c.data) + bytes.Count(c.data, []byte{0}) + 3; size > maxRowKey {
			return ingest.Statement{}, fmt.Errorf("its primary key takes more than %d bytes", maxRowKey)
		}
		conditions, args = append(conditions, fmt.Sprintf("%s = $%d", t.list(t.Key[i:i+1]), i+1)), append(args, &text)
	}
	return ingest.Statement{SQL: fmt.Sprintf("DELETE FROM %s WHERE %s", name, strings.Join(conditions, " AND ")), Args: args}, nil
}

// putRow ignores the values of columns that have been dropped, as immudb does.
func (t *table) putRow(name string, values map[uint32][]byte) (ingest.Statement, error) {
	ids := t.columnIDs()
	args := make([]*string, len(ids))
	var parameters, updates []string
	for i, id := range ids {
		c := t.Columns[id]
		if data, has := values[id]; has {
			text, err := cell{c.Type, data}.text()
			if err != nil {
				return ingest.Statement{}, fmt.Errorf("in column %s, %w", c.Name, err)
			}
			args[i] = &text
		}
		parameters = append(parameters, fmt.Sprint("$", i+1))
		updates = append(updates, fmt.Sprintf("%s = excluded.%[1]s", ingest.Quote(c.Name)))
	}
	text := fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) ON CONFLICT (%s) DO UPDATE SET %s",
		name, t.list(ids), strings.Join(parameters, ", "), t.list(t.Key), strings.Join(updates, ", "))
	return ingest.Statement{SQL: text, Args: args}, nil
}
