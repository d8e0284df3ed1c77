package postgres

import (
	"context"
	"fmt"
	"strconv"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/ingest"
)

// snapshot shows the source with exactly the transactions that end up to one LSN. Only a new slot gives such a pair. The
// slot is temporary, so a crash leaves nothing that holds back the source's WAL.
type snapshot struct {
	point
	slot   string
	tables []*table
	holder *pgconn.PgConn // keeps the slot alive
	conn   *pgconn.PgConn // in a transaction with the snapshot
}

// snapshot waits for the source's open writing transactions to end, as every new slot does.
func (s *source) snapshot(ctx context.Context) (_ *snapshot, err error) {
	snap := &snapshot{slot: "graven_snapshot_" + randomSuffix()}
	if snap.holder, err = s.address.dial(ctx, true); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			snap.close()
		}
	}()
	created, err := pglogrepl.CreateReplicationSlot(ctx, snap.holder, snap.slot, "pgoutput", pglogrepl.CreateReplicationSlotOptions{Temporary: true, SnapshotAction: "EXPORT_SNAPSHOT"})
	if err != nil {
		return nil, sourceError(err)
	}
	if snap.lsn, err = pglogrepl.ParseLSN(created.ConsistentPoint); err != nil {
		return nil, err
	}
	if snap.time, err = s.now(ctx); err != nil {
		return nil, err
	}
	if snap.conn, err = s.address.dial(ctx, false); err != nil {
		return nil, err
	}
	begin := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT " + ingest.Literal(&created.SnapshotName)
	if err := snap.conn.Exec(ctx, begin).Close(); err != nil {
		return nil, sourceError(err)
	}
	snap.tables, err = s.published(ctx, snap.conn, 0)
	return snap, err
}

func (s *snapshot) close() {
	if s.conn != nil {
		hangUp(s.conn)
	}
	hangUp(s.holder)
}

// pin locks a table against changes of its definition. A table that was truncated or rewritten since the snapshot would
// look empty under it, so that is an error.
func (s *snapshot) pin(ctx context.Context, t *table) error {
	oid := strconv.FormatUint(uint64(t.OID), 10)
	const moved = `SELECT 1 FROM pg_class WHERE oid = ANY ($1::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree($1::oid)))
		AND (relfilenode <> coalesce(pg_relation_filenode(oid), 0) OR oid = $1::oid AND to_regclass($2)::oid IS DISTINCT FROM oid)`
	changed := busy("table %s was altered while its snapshot was taken", t)
	if err := s.conn.Exec(ctx, t.sourceQuery()+" LIMIT 0").Close(); err != nil {
		if e, is := err.(*pgconn.PgError); is && (e.Code == "42P01" || e.Code == "42703") {
			return changed
		}
		return fmt.Errorf("table %s: %w", t, sourceError(err))
	}
	rows, err := query(ctx, s.conn, moved, oid, t.sqlName())
	if err == nil && len(rows) > 0 {
		return changed
	}
	return err
}

// sourceQuery selects what the publication publishes of a table.
func (t *table) sourceQuery() string {
	text := "SELECT " + t.columnList() + " FROM "
	if !t.catalog.Partitioned { // a child table is published by itself
		text += "ONLY "
	}
	if text += t.sqlName(); t.catalog.Filter != "" {
		text += " WHERE " + t.catalog.Filter
	}
	return text
}

// scan passes each row of a table to give, which may keep it. After an error, the snapshot can only be closed.
func (s *snapshot) scan(ctx context.Context, t *table, give func(row []*string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows := s.conn.ExecParams(ctx, t.sourceQuery(), nil, nil, nil, nil)
	for rows.NextRow() {
		row := make([]*string, len(t.Columns))
		for i, v := range rows.Values() {
			if v != nil {
				row[i] = new(string(v))
			}
		}
		if err := give(row); err != nil {
			cancel()
			_, _ = rows.Close()
			return err
		}
	}
	_, err := rows.Close()
	return sourceError(err)
}
