package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/util/slicex"
	"graven/internal/util/timex"
)

// Address is how to reach a database. It keeps the password out of all messages.
type Address struct{ config *pgconn.Config }

// sessionSettings fix the text of every value, whatever the database or the role has set. Without row_security=off, a
// policy would hide rows from the copy in silence.
var sessionSettings = map[string]string{
	"client_encoding": "UTF8", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "TimeZone": "UTC", "extra_float_digits": "3",
	"bytea_output": "hex", "search_path": "pg_catalog", "standard_conforming_strings": "on", "row_security": "off", "jit": "off",
	"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0", "idle_session_timeout": "0",
}

// ParseAddress reads a URL as libpq does, with its environment variables and its password file.
func ParseAddress(text string) (*Address, error) {
	// The errors of both parsers quote the URL. An @ after the host means that part of a password was read as something else.
	_, rest, _ := strings.Cut(text, "://")
	rest, parameters, _ := strings.Cut(rest, "?")
	_, path, _ := strings.Cut(rest, "/")
	firstName, _, _ := strings.Cut(parameters, "=")
	if strings.Contains(path+firstName, "@") || strings.Contains(text, "#") {
		return nil, errAddress
	}
	config, err := pgconn.ParseConfig(text)
	if err != nil {
		if cause := errors.Unwrap(err); cause != nil && !errors.As(cause, new(*url.Error)) && strings.Contains(err.Error(), "TLS") {
			return nil, fmt.Errorf("the TLS settings of the PostgreSQL URL are invalid: %w", cause)
		}
		return nil, errAddress
	}
	maps.DeleteFunc(config.RuntimeParams, func(name, value string) bool {
		for fixed := range sessionSettings {
			if strings.EqualFold(name, fixed) {
				return true
			}
		}
		// pgconn would send these parameters of libpq to the server. It has keepalives of its own, and no GSS encryption.
		return name == "replication" || name == "fallback_application_name" || strings.HasPrefix(name, "keepalives") || name == "gssencmode" && value != "require"
	})
	maps.Copy(config.RuntimeParams, sessionSettings)
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "graven ingest"
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = 15 * time.Second
	}
	return &Address{config}, nil
}

var errAddress = errors.New("the PostgreSQL URL is invalid; write postgres://USER@HOST:PORT/DATABASE, and percent-encode the password or give it in PGPASSWORD")

func (a *Address) dial(ctx context.Context, replication bool) (*pgconn.PgConn, error) {
	config := a.config.Copy()
	if replication {
		config.RuntimeParams["replication"] = "database"
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if e, is := errors.AsType[*pgconn.PgError](err); is && (e.Code == "42704" || e.Code == "55P02") {
		return nil, ingest.Errorf(nil, "Remove that parameter from the URL or from PGOPTIONS. Graven does not support it.", "PostgreSQL: %s", e.Message)
	} else if err != nil {
		return nil, sourceError(err)
	}
	// This setting cannot be among the others, because releases before 17 refuse a connection that names it.
	if err := conn.Exec(ctx, "SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout'").Close(); err != nil {
		hangUp(conn)
		return nil, sourceError(err)
	}
	return conn, nil
}

func hangUp(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // the server ends the session either way
}

// sourceError says whether a failure of PostgreSQL can pass, and what to do about it if not.
func sourceError(err error) error {
	if err == nil {
		return nil
	}
	kind, hint := base.ErrBusy, "Check that PostgreSQL is running at that address, and run the command again."
	if e, is := errors.AsType[*pgconn.PgError](err); is {
		switch class := e.Code[:min(2, len(e.Code))]; {
		case e.Code == "53400":
			kind, hint = nil, slotsHint
		case e.Code == "55006":
			hint = "Stop the other process that uses the slot, and run the command again."
		case class == "08", class == "40", class == "53", class == "57":
		case class == "28":
			kind, hint = base.ErrDenied, "Check the user, the password (in the URL, PGPASSWORD or ~/.pgpass) and pg_hba.conf."
		case e.Code == "42501":
			kind, hint = base.ErrDenied, "The role needs REPLICATION, USAGE on every published schema, SELECT on every published table and partition, and BYPASSRLS if one has row-level security."
		case e.Code == "3D000":
			kind, hint = base.ErrNotFound, "Check the name of the database in the URL."
		case e.Code == "22021", e.Code == "22P05":
			kind, hint = nil, "The source has text that cannot be converted to UTF-8. Correct it there, and run the command with --resync."
		default:
			kind, hint = nil, "Correct this in PostgreSQL. If the slot cannot get past the error, run the command with --resync."
		}
	}
	return ingest.Errorf(kind, hint, "PostgreSQL: %s", strings.Join(strings.Fields(err.Error()), " "))
}

// identity tells one database from all others.
type identity struct{ system, database string }

// source is an ordinary connection to the database.
type source struct {
	identity
	address     *Address
	publication string
	conn        *pgconn.PgConn
	types       map[uint32]mapping
	collations  map[uint32]collation
	vaultLocale string // lc_ctype of the ledger; empty: not known
	timeline    uint32
	moneyScale  int // digits after the point
}

var errStandby = ingest.Errorf(nil, "Give the URL of the primary.", "the source is a standby")

// connect connects, and checks that the server can be followed.
func connect(ctx context.Context, a *Address, publication string) (*source, error) {
	conn, err := a.dial(ctx, false)
	if err != nil {
		return nil, err
	}
	s := &source{address: a, publication: publication, conn: conn, types: map[uint32]mapping{}, collations: map[uint32]collation{}}
	row, err := s.row(ctx, `SELECT current_setting('server_version_num'), current_setting('wal_level'), pg_is_in_recovery(),
		(SELECT system_identifier FROM pg_control_system()), (SELECT oid FROM pg_database WHERE datname = current_database()),
		CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END, scale(0::money::numeric)`)
	if err == nil {
		s.identity = identity{row[3], row[4]}
		switch version, _ := strconv.Atoi(row[0]); {
		case version < 150000:
			err = ingest.Errorf(nil, "Upgrade the source to PostgreSQL 15 or later.", "the source runs PostgreSQL %s", conn.ParameterStatus("server_version"))
		case row[1] != "logical":
			err = ingest.Errorf(nil, "Run ALTER SYSTEM SET wal_level = logical, and restart PostgreSQL.", "the source has wal_level = %s, and logical replication requires logical", row[1])
		case row[2] == "t":
			err = errStandby
		default:
			_, err = fmt.Sscanf(row[5]+" "+row[6], "%x %d", &s.timeline, &s.moneyScale)
		}
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *source) close() { hangUp(s.conn) }

// query returns the rows of a small result. NULL is the empty string.
func query(ctx context.Context, conn *pgconn.PgConn, text string, args ...string) (rows [][]string, err error) {
	params := make([][]byte, len(args))
	for i, a := range args {
		params[i] = []byte(a)
	}
	result := conn.ExecParams(ctx, text, params, nil, nil, nil).Read()
	for _, values := range result.Rows {
		row := slicex.Map(values, func(v []byte) string { return string(v) })
		rows = append(rows, row)
	}
	return rows, sourceError(result.Err)
}

// row returns the first row of a query, or nil.
func (s *source) row(ctx context.Context, text string, args ...string) ([]string, error) {
	rows, err := query(ctx, s.conn, text, args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

// checkPublication refuses a publication that would leave out changes.
func (s *source) checkPublication(ctx context.Context) error {
	row, err := s.row(ctx, "SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate FROM pg_publication WHERE pubname = $1", s.publication)
	switch name := ingest.Quote(s.publication); {
	case err != nil:
		return err
	case row == nil:
		return loss(gapPublication, ingest.Errorf(base.ErrNotFound, "Create it in that database with: CREATE PUBLICATION "+name+" FOR TABLE …", "publication %q does not exist", s.publication))
	case row[0] != "t":
		return loss(gapPublication, ingest.Errorf(nil, "Run: ALTER PUBLICATION "+name+" SET (publish = 'insert, update, delete, truncate')",
			"publication %q does not publish all kinds of change, so the ledger would differ from the source", s.publication))
	}
	return s.checkRelatives(ctx)
}

func (s *source) checkIdentity(ledger state) error {
	if s.identity == ledger.identity {
		return nil
	}
	return ingest.Errorf(base.ErrConflict, "Check the URL. Use another vault for another database. If the database has moved, run the command with --resync.",
		"the ledger follows publication %q of another database: cluster %s with database OID %s, and the URL leads to cluster %s with OID %s",
		s.publication, ledger.system, ledger.database, s.system, s.database)
}

// lock keeps other ingesters away until the connection ends. The slot itself excludes them only while it is streamed.
func (s *source) lock(ctx context.Context, slot string) error {
	row, err := s.row(ctx, "SELECT pg_try_advisory_lock(hashtextextended('graven ingest ' || $1, 0))", slot)
	if err == nil && row[0] != "t" {
		return ingest.Errorf(base.ErrBusy, "Stop that process first.", "another graven ingest is using slot %s", slot)
	}
	return err
}

// now reads the source's clock, which also gives the times of commits.
func (s *source) now(ctx context.Context) (time.Time, error) {
	row, err := s.row(ctx, "SELECT clock_timestamp()")
	if err != nil {
		return time.Time{}, err
	}
	return time.Parse(timeLayout, row[0])
}

// flushed returns the position up to which the source's WAL is durable. The stream never goes beyond it.
func (s *source) flushed(ctx context.Context) (pglogrepl.LSN, error) {
	row, err := s.row(ctx, "SELECT pg_current_wal_flush_lsn()")
	if err != nil {
		return 0, err
	}
	return pglogrepl.ParseLSN(row[0])
}

// awaitFlush gives transactions with synchronous_commit = off the time to become durable. That takes at most three
// rounds of the WAL writer. The WAL of a transaction that is still open may stay in memory for longer.
func (s *source) awaitFlush(ctx context.Context) error {
	row, err := s.row(ctx, "SELECT pg_current_wal_insert_lsn(), setting FROM pg_settings WHERE name = 'wal_writer_delay'")
	if err != nil {
		return err
	}
	milliseconds, _ := strconv.Atoi(row[1])
	for deadline := time.Now().Add(3 * time.Duration(milliseconds) * time.Millisecond); time.Now().Before(deadline); {
		if done, err := s.row(ctx, "SELECT 1 WHERE pg_current_wal_flush_lsn() >= $1::pg_lsn", row[0]); err != nil || done != nil {
			return err
		}
		if err := timex.Sleep(ctx, pollEvery); err != nil {
			return err
		}
	}
	return nil
}

// pollEvery is the interval for a wait on something that PostgreSQL does not announce.
const pollEvery = 20 * time.Millisecond
