package ingest

import (
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// RowKeysAfter returns, in order, up to limit values of graven_key that follow one in its table. The table must have no
// primary key. SQL would read all rows to find them.
func (db *DB) RowKeysAfter(ctx context.Context, key string, limit int) (keys []string, err error) {
	const idLength = 37 // a UUID and a space
	prefix := key[:max(0, len(key)-idLength)]
	after := ledger.Query{From: []byte(key + "!"), To: []byte(prefix + "~"), Limit: limit}
	err = db.read(ctx, func() error {
		for e, err := range db.session.ledger.View().In(record.SpaceSQL).List(after) {
			if err != nil {
				return err
			}
			keys = append(keys, string(e.Key))
		}
		return nil
	})
	return keys, err
}
