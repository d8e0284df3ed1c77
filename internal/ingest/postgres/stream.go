package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/ingest"
)

const (
	// statusEvery is the interval of status messages. Each asks the server for its position, and keeps the connection open.
	statusEvery = 100 * time.Millisecond
	// silence is how long the server may leave them unanswered. It answers at least every half wal_sender_timeout.
	silence = 5 * time.Minute
	// The stream reads ahead of the ledger by at most so many events and bytes.
	aheadEvents = 1024
	aheadBytes  = 32 << 20
)

// stream reads a slot in a goroutine of its own, which alone uses the connection.
type stream struct {
	conn   *pgconn.PgConn
	events chan *event // closed after err is set
	err    error
	stop   context.CancelFunc

	confirmed atomic.Uint64 // the ledger's cursor
	queued    atomic.Int64  // bytes in events
}

// startStream reads a slot from its own position on.
func startStream(ctx context.Context, src *source, name string, from *slot) (*stream, error) {
	conn, err := src.address.dial(ctx, true)
	if err != nil {
		return nil, err
	}
	names := ingest.Quote(src.publication)
	o := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "messages 'true'", "publication_names " + ingest.Literal(&names)}}
	if from.local {
		err = conn.Exec(ctx, "ALTER_REPLICATION_SLOT "+ingest.Quote(name)+" (FAILOVER true)").Close()
	}
	if err == nil {
		err = pglogrepl.StartReplication(ctx, conn, ingest.Quote(name), from.confirmed, o)
	}
	if err != nil {
		hangUp(conn)
		return nil, sourceError(err)
	}
	s := &stream{conn: conn, events: make(chan *event, aheadEvents)}
	s.confirm(from.confirmed)
	ctx, s.stop = context.WithCancel(ctx)
	go func() {
		defer close(s.events)
		s.err = s.read(ctx)
	}()
	return s, nil
}

// confirm lets the source discard the WAL before a position. That must be durable in the ledger.
func (s *stream) confirm(lsn pglogrepl.LSN) { s.confirmed.Store(uint64(lsn)) }

// taken must be called for each event that is received from events.
func (s *stream) taken(e *event) { s.queued.Add(-int64(e.size)) }

func (s *stream) close() {
	s.stop()
	for range s.events {
	}
	if !s.conn.IsClosed() {
		_ = s.sendStatus() // if it is lost, the source only keeps its WAL for longer
	}
	hangUp(s.conn)
}

func (s *stream) sendStatus() error {
	if err := s.conn.Conn().SetWriteDeadline(time.Now().Add(silence)); err != nil {
		return sourceError(err)
	}
	status := pglogrepl.StandbyStatusUpdate{WALWritePosition: pglogrepl.LSN(s.confirmed.Load()), ReplyRequested: true}
	return sourceError(pglogrepl.SendStandbyStatusUpdate(context.Background(), s.conn, status))
}

func (s *stream) read(ctx context.Context) error {
	d, position := decoder{relations: map[uint32]*relation{}}, pglogrepl.LSN(0)
	for due, heard := (time.Time{}), time.Now(); ctx.Err() == nil; {
		if now := time.Now(); !now.Before(due) {
			due = now.Add(statusEvery)
			if err := errors.Join(s.sendStatus(), sourceError(s.conn.Conn().SetReadDeadline(due))); err != nil {
				return err
			}
		}
		// A deadline leaves the connection usable, and costs less than a context for each message.
		message, err := s.conn.ReceiveMessage(context.Background())
		if (pgconn.Timeout(err) || errors.Is(err, os.ErrDeadlineExceeded)) && time.Since(heard) < silence {
			continue
		}
		if err != nil {
			return sourceError(err)
		}
		e, err := d.receive(message)
		if err != nil {
			return err
		}
		if e != nil && (e.commit != 0 || e.end > position) {
			position = e.end
			if err := s.deliver(ctx, e); err != nil {
				return err
			}
		}
		heard = time.Now()
	}
	return ctx.Err()
}

// receive returns the event that a message of the server completes, or nil.
func (d *decoder) receive(message pgproto3.BackendMessage) (*event, error) {
	switch m := message.(type) {
	case *pgproto3.ErrorResponse:
		err := sourceError(pgconn.ErrorResponseToPgError(m))
		if !ingest.Temporary(err) { // the same WAL fails again
			err = &lossError{err, gapSlot, "PostgreSQL cannot decode the slot's next change (SQLSTATE " + m.Code + ")"}
		}
		return nil, err
	case *pgproto3.CopyDone, *pgproto3.CommandComplete:
		return nil, busy("PostgreSQL has ended the stream")
	case *pgproto3.CopyData:
		e, err := d.receiveData(m.Data)
		if err != nil {
			err = fmt.Errorf("PostgreSQL's replication stream is invalid: %w", err)
		}
		return e, err
	}
	return nil, nil
}

func (d *decoder) receiveData(data []byte) (*event, error) {
	if len(data) > 0 && data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		alive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err != nil || d.open != nil {
			return nil, err
		}
		return &event{end: alive.ServerWALEnd}, nil // the server has sent every transaction that ends up to there
	}
	if len(data) == 0 || data[0] != pglogrepl.XLogDataByteID {
		return nil, errors.New("a message that is neither data nor a keepalive")
	}
	wal, err := pglogrepl.ParseXLogData(data[1:])
	if err != nil {
		return nil, err
	}
	return d.decode(wal.WALData)
}

// deliver queues an event. While it waits for the ledger, it keeps the server from taking the connection for dead.
func (s *stream) deliver(ctx context.Context, e *event) error {
	for {
		queue := s.events
		if s.queued.Load() > aheadBytes {
			queue = nil
		}
		select {
		case queue <- e:
			s.queued.Add(int64(e.size))
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(statusEvery):
			if err := s.sendStatus(); err != nil {
				return err
			}
		}
	}
}
