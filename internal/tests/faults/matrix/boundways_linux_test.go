package matrix

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/client"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
)

// A boundWay writes a sample under a binding, and names no class.
type boundWay struct {
	name       string
	of         string // its row in ways
	write      func(*sample) error
	kind       retain.Kind   // of the value
	companions []retain.Kind // that must be stored with it
	refusal    string        // why it cannot write to an encrypted class, if it cannot
	stream     bool          // it writes an event, whose batch is the value
	command    bool          // it also works without a server
	slow       bool          // -short leaves it out
}

var (
	withReason   = []retain.Kind{retain.Reason}
	withMetadata = []retain.Kind{retain.ObjectMeta}
)

// boundWays are the rows of TestProtection. Appending comes first because it binds the whole vault, which would rewrite
// tables. The lane is next because it copies the vault.
var boundWays = []boundWay{
	{name: "append", of: "command", write: byAppend, kind: retain.Appended, companions: withReason, command: true},
	{name: "lane", of: "lane_merge", write: byLane, kind: retain.KeyVersion, companions: []retain.Kind{retain.LaneOrigin, retain.Reason}, command: true, refusal: "encrypt"},
	{name: "put", of: "command", write: byPut, kind: retain.KeyVersion, companions: withReason, command: true},
	{name: "apply", of: "command", write: byApply, kind: retain.KeyVersion, companions: withReason, command: true},
	{name: "import", of: "command", write: byImport, kind: retain.KeyVersion, companions: withReason, command: true},
	{name: "capture", of: "command", write: byCapture, kind: retain.KeyVersion, companions: withReason, command: true},
	{name: "fetch", of: "command", write: byFetch, kind: retain.KeyVersion, companions: []retain.Kind{retain.Custody, retain.Reason}, command: true},
	{name: "http", of: "http", write: byHTTP, kind: retain.KeyVersion, companions: withReason},
	{name: "upload", of: "http", write: byUpload, kind: retain.KeyVersion},
	{name: "grpc", of: "grpc", write: byCall, kind: retain.KeyVersion},
	{name: "grpc_stream", of: "grpc_stream", write: byStream, kind: retain.KeyVersion},
	{name: "go", of: "grpc", write: byGoClient, kind: retain.KeyVersion, companions: withReason},
	{name: "python", of: "grpc", write: byPython, kind: retain.KeyVersion},
	{name: "typescript", of: "grpc", write: byTypeScript, kind: retain.KeyVersion, slow: true},
	{name: "s3", of: "s3", write: byS3, kind: retain.KeyVersion, companions: withMetadata},
	{name: "s3_multipart", of: "s3", write: byMultipart, kind: retain.KeyVersion, companions: withMetadata},
	{name: "sql", of: "sql", write: bySQLPort, kind: retain.Row},
	{name: "sql_copy", of: "sql", write: byCopy, kind: retain.Row},
	{name: "sql_http", of: "sql_http", write: bySQLRoute, kind: retain.Row},
	{name: "sql_command", of: "sql_command", write: bySQLCommand, kind: retain.Row, companions: withReason, command: true},
	{name: "create_table_as", of: "sql_command", write: byCreateTableAs, kind: retain.Row, command: true},
	{name: "load", of: "load", write: byLoad, kind: retain.Row, command: true},
	{name: "ingest_immudb", of: "ingest", write: byImmudbIngest, kind: retain.KeyVersion, command: true},
	{name: "ingest_postgres", of: "ingest", write: byPostgresIngest, kind: retain.Row, command: true, slow: true},
	{name: "events_add", of: "events_command", write: byEventsAdd, kind: retain.KeyVersion, stream: true, command: true},
	{name: "events_http", of: "events_http", write: shipper(shipByHTTP).writeSample, kind: retain.KeyVersion, stream: true},
	{name: "events_otlp", of: "events_otlp", write: shipper(shipByOTLP).writeSample, kind: retain.KeyVersion, stream: true},
	{name: "events_relp", of: "events_relp", write: shipper(shipByRELP).writeSample, kind: retain.KeyVersion, stream: true},
}

func byAppend(s *sample) error {
	must(s.t, s.graven("", "retention", "bind", boundClass, "--all"))
	args := []string{"append", "--reason", s.remark()}
	if s.encrypted {
		args = append(args, "--data-subject", s.id)
	}
	err := s.graven(s.value, args...)
	must(s.t, s.graven("", "retention", "unbind", "--all", "--override", "--reason", "each way has a binding of its own"))
	return err
}

func byLane(s *sample) error {
	device := []string{"--store", s.file(s.id), "--vault", s.vault}
	home := []string{"--home", s.entry.url, "--token-file", "token"}
	if s.direct {
		home = []string{"--home", s.entry.store}
	}
	key := s.local(s.t, append(append(device, "lane", "init", "--name", strings.ReplaceAll(s.id, "_", "-"), "--vkey", s.vkey), home...)...)
	if err := s.feed(s.value, append(device, "put", s.key(), "--reason", s.remark())); err != nil {
		return err
	}
	return s.graven("", "lane", "merge", s.file(s.id), "--vkey", strings.TrimSpace(key))
}

func byPut(s *sample) error { return s.graven(s.value, "put", s.key(), "--reason", s.remark()) }

func byApply(s *sample) error {
	return s.graven(fmt.Sprintf(`{"op":"put","key":%q,"text":%q}`+"\n", s.key(), s.value), "apply", "--reason", s.remark())
}

func byImport(s *sample) error {
	dir := s.t.TempDir()
	prefix, name := path.Split(s.key())
	must(s.t, os.WriteFile(path.Join(dir, name), []byte(s.value), 0o600))
	return s.graven("", "import", dir, "--prefix", prefix, "--reason", s.remark())
}

func byCapture(s *sample) error {
	return s.graven(s.value, "capture", path.Dir(s.key()), "--reason", s.remark(), "--", "cat")
}

func byFetch(s *sample) error {
	source := s.source.in(s.t)
	source.succeeds(http.MethodPut, "/values/"+source.vault+"/"+s.file(s.id), s.value)
	args := []string{
		"fetch", source.entry.url + "/log/" + source.vault, s.file(s.id), "--as", s.key(),
		"--vkey", source.vkey, "--source-token-file", "token", "--reason", s.remark(),
	}
	if s.direct {
		return s.graven("", args...)
	}
	return s.feed("", append(args, "--server", s.entry.url, "--token-file", "token", "--vault", s.vault, "--server-vkey", s.vkey))
}

func byHTTP(s *sample) error {
	r := s.requestAs(s.writer, http.MethodPut, s.entry.url+"/values/"+s.vault+"/"+s.key(), "")
	r.Body, r.ContentLength = io.NopCloser(s.watched(s.value)), -1
	r.Header.Set("Graven-Reason", s.remark())
	return send(r)
}

func byUpload(s *sample) error {
	uploads := s.entry.url + "/uploads/" + s.vault
	r := s.requestAs(s.writer, http.MethodPost, uploads, "")
	r.Header.Set("Upload-Length", fmt.Sprint(len(s.value)))
	created, _, err := exchange(r, http.StatusCreated)
	if err != nil {
		return err
	}
	id, last := path.Base(created.Get("Location")), len(s.value)-1
	for i, part := range []string{s.value[:last], s.value[last:]} {
		r = s.requestAs(s.writer, http.MethodPatch, uploads+"/"+id, part)
		r.Header.Set("Upload-Offset", fmt.Sprint(i*last))
		if _, _, err := exchange(r, http.StatusNoContent); err != nil {
			return err
		}
		s.unfinished()
	}
	return writeByCall(s.cell, s.writer, &ledgerpb.Put{Key: s.key(), Value: &ledgerpb.Put_Upload{Upload: id}})
}

func byCall(s *sample) error   { return writeByCall(s.cell, s.writer, textPut(s.key(), s.value)) }
func byStream(s *sample) error { return writeByStream(s.cell, s.writer, textPut(s.key(), s.value)) }

func byGoClient(s *sample) error {
	cl := s.client(s.entry)
	defer cl.Close()
	content, err := cl.Stage(s.t.Context(), strings.NewReader(s.value), int64(len(s.value)))
	if err != nil {
		return err
	}
	s.unfinished()
	tx := &client.Tx{Reason: s.remark()}
	_, err = cl.Commit(s.t.Context(), tx.Put([]byte(s.key()), content, client.PutOptions{}))
	return err
}

func (s *sample) objectMetadata() http.Header {
	return http.Header{"X-Amz-Meta-Note": {s.remark()}, "X-Amz-Tagging": {"note=" + s.secret()}}
}

func byS3(s *sample) error {
	return send(s.requestToS3(s.writer, http.MethodPut, "/"+s.key(), s.value, s.objectMetadata()))
}

func byMultipart(s *sample) error {
	_, text, err := exchange(s.requestToS3(s.writer, http.MethodPost, "/"+s.key()+"?uploads", "", s.objectMetadata()), http.StatusOK)
	if err != nil {
		return err
	}
	var created struct {
		ID string `xml:"UploadId"`
	}
	must(s.t, xml.Unmarshal([]byte(text), &created))
	upload := "/" + s.key() + "?uploadId=" + created.ID
	part, _, err := exchange(s.requestToS3(s.writer, http.MethodPut, upload+"&partNumber=1", s.value, nil), http.StatusOK)
	if err != nil {
		return err
	}
	s.unfinished()
	return s.sendToS3(s.writer, http.MethodPost, upload,
		"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+part.Get("ETag")+"</ETag></Part></CompleteMultipartUpload>")
}

func (s *sample) definition() string {
	return "CREATE TABLE " + s.id + " (id int PRIMARY KEY, person text NOT NULL, note text);"
}

func (s *sample) script() string {
	return fmt.Sprintf("%s INSERT INTO %s VALUES (1, '%[2]s', '%s');", s.definition(), s.id, s.value)
}

func (s *sample) csv() string { return fmt.Sprintf("id,person,note\n1,%s,%s\n", s.id, s.value) }

func bySQLPort(s *sample) error {
	return s.onSQLPort(s.writer, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := conn.Exec(ctx, "BEGIN; "+s.script()).Close(); err != nil {
			return err
		}
		s.unfinished()
		return conn.Exec(ctx, "COMMIT").Close()
	})
}

func byCopy(s *sample) error {
	return s.onSQLPort(s.writer, func(ctx context.Context, conn *pgconn.PgConn) error {
		err := conn.Exec(ctx, s.definition()).Close()
		if err == nil {
			_, err = conn.CopyFrom(ctx, s.watched(s.csv()), "COPY "+s.id+" FROM STDIN (FORMAT csv, HEADER)")
		}
		return err
	})
}

func bySQLRoute(s *sample) error {
	return send(s.requestAs(s.writer, http.MethodPost, s.entry.url+"/sql/"+s.vault, fmt.Sprintf(`{"sql":%q}`, s.script())))
}

func bySQLCommand(s *sample) error {
	must(s.t, s.graven("", "sql", s.definition()))
	return s.graven(strings.TrimPrefix(s.script(), s.definition()), "sql", "--reason", s.remark())
}

func byCreateTableAs(s *sample) error {
	return s.graven(fmt.Sprintf("CREATE TABLE %s AS SELECT 1 AS id, '%[1]s' AS person, '%s' AS note;", s.id, s.value), "sql")
}

func byLoad(s *sample) error {
	return s.graven(s.csv(), "load", s.id, "-", "--create", "--key", "id")
}

func byImmudbIngest(s *sample) error {
	source := httptest.NewServer(immudbWith(strings.TrimPrefix(s.key(), s.id+"/"), s.value))
	defer source.Close()
	return s.graven("", "ingest", "immudb://"+source.Listener.Addr().String(), "--prefix", s.id+"/")
}
