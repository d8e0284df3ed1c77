package wire

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/format/notice"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/util/timex"
	"graven/internal/wire/errkind"
)

// The additions to PostgreSQL's protocol in [Server.ServeTunnel].
const (
	// Fields of an ErrorResponse: the name of its kind, as in the header Graven-Error, and the results of [sql.CopyIn.Failed].
	FieldKind, FieldCopyLine, FieldCopyColumn = 'k', 'l', 'm'
	// BatchParameter is a startup parameter. If it is "on", the data of each COPY FROM is one batch: a [sql.CopyRow] in
	// JSON for each row. Unlike the formats of COPY, that can ask for a column's default.
	BatchParameter = "_pq_.graven_batches"
)

// tunnel is the state of a connection whose client another protocol has identified.
type tunnel struct {
	database string
	enter    func() (*Guest, error)
	batches  bool
	line     int // where the last COPY failed
	column   string
}

// ServeTunnel answers a client that is already identified, and closes raw when the session ends. enter opens the
// database. The startup message only supplies settings.
func (s *Server) ServeTunnel(ctx context.Context, raw net.Conn, database string, enter func() (*Guest, error)) {
	c := &conn{server: s, raw: raw, tunnel: &tunnel{database: database, enter: enter}}
	if !s.admit(c) {
		_ = raw.Close()
		return
	}
	defer s.work.Done()
	var beats sync.WaitGroup
	defer beats.Wait()
	defer s.forget(c)
	ctx, end := context.WithCancel(ctx)
	defer end()
	beats.Go(func() { keepAlive(ctx, raw) })
	c.serve(ctx)
}

// keepAlive keeps proxies from ending a silent session. It cannot split another message, because each is in one write.
func keepAlive(ctx context.Context, raw net.Conn) {
	beat, err := (&pgproto3.ParameterStatus{Name: "server_encoding", Value: "UTF8"}).Encode(nil)
	for err == nil && timex.Sleep(ctx, 2*loginWithin) == nil {
		_, err = raw.Write(beat)
	}
}

func (t *tunnel) login(c *conn, start *pgproto3.StartupMessage) error {
	guest, err := t.enter()
	if err != nil {
		return err
	}
	t.batches = start.Parameters[BatchParameter] == "on"
	return c.open(guest, t.database, guest.Actor, false, start)
}

// errorFields returns what the command needs to report an error as it would locally.
func (t *tunnel) errorFields(err error) map[byte]string {
	_, kind := errkind.Of(err)
	fields := map[byte]string{
		FieldKind: kind, errkind.RefusalField: errkind.Refusal(err), errkind.CommandsField: notice.Format(err),
		FieldCopyLine: strconv.Itoa(t.line), FieldCopyColumn: t.column,
	}
	t.line, t.column = 0, ""
	return fields
}

// load is [sql.CopyIn.Load] for any connection; t is nil outside a tunnel.
func (t *tunnel) load(ctx context.Context, in *sql.CopyIn, data io.Reader, control sql.CopyControl) (tag string, err error) {
	if t != nil {
		defer func() { t.line, t.column = in.Failed() }()
	}
	if t == nil || !t.batches {
		return in.Load(ctx, data, control)
	}
	var rows []sql.CopyRow
	rest, width := &io.LimitedReader{R: data, N: maxMessage}, len(in.Columns())
	for decoder := json.NewDecoder(rest); ; {
		var row sql.CopyRow
		err := decoder.Decode(&row)
		if rest.N == 0 || err == nil && len(rows) == in.BatchRows() {
			return "", sqlstate.New(sqlstate.LimitExceeded, "a batch can have at most %d rows and %d bytes", in.BatchRows(), maxMessage)
		}
		if err == io.EOF {
			break
		}
		if err != nil || len(row.Values) != width || row.Default != nil && len(row.Default) != width {
			return "", sqlstate.New(sqlstate.BadCopy, "row %d of the batch: expected a JSON object with %d values", len(rows)+1, width)
		}
		rows = append(rows, row)
	}
	if err := control.Check(); err != nil {
		return "", err
	}
	if control.BatchTimeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, control.BatchTimeout)
		defer cancel()
	}
	return in.Run(ctx, rows)
}
