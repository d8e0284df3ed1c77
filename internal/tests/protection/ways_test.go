package protection

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sigv4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"graven/internal/client"
	"graven/internal/copy/delta"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/ingest/federation"
	"graven/internal/lanes"
	"graven/internal/maintenance/disposal"
	vaultrules "graven/internal/maintenance/filing"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/testkit/retentiontest"
)

const token = "the-token-of-this-test"

// served is a store in memory with its listeners, and a client of each kind.
type served struct {
	*retentiontest.Fixture
	server  *server.Server
	api, s3 *httptest.Server
	http2   *http.Client
	client  *client.Client
	session *sql.Session
}

func serve(f *retentiontest.Fixture) *served {
	s := &served{Fixture: f}
	s.start()
	f.T.Cleanup(s.stop)
	return s
}

func (s *served) start() {
	db, err := sql.Open(sql.Vault{Vault: s.Vault}, sql.Options{Now: s.Clock.Now, Rand: rand.Reader})
	s.Must(err)
	s.session, err = db.Session("clerk")
	s.Must(err)
	s.server, err = server.New(s.Store, server.Options{Token: token})
	s.Must(err)
	s.api, s.s3 = httptest.NewUnstartedServer(s.server), httptest.NewServer(s.server.S3())
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	s.http2 = &http.Client{Transport: &http.Transport{Protocols: new(protocols)}}
	protocols.SetHTTP1(true)
	s.api.Config.Protocols = &protocols
	s.api.Start()
	s.client, err = client.New(client.Options{URL: s.api.URL, Vault: "main", State: client.NoState, VKey: s.Vault.View().LogKey(), Token: token, HTTP: s.api.Client()})
	s.Must(err)
}

func (s *served) stop() {
	s.client.Close()
	s.http2.CloseIdleConnections()
	s.api.Close()
	s.s3.Close()
	s.server.Close()
	s.Must(s.session.Close())
}

// sql runs one statement, and returns the first column of its rows.
func (s *served) sql(format string, args ...any) []string {
	s.T.Helper()
	column, err := s.try(format, args...)
	s.Must(err)
	return column
}

func (s *served) try(format string, args ...any) (column []string, err error) {
	statements, err := sql.Parse(fmt.Sprintf(format, args...))
	s.Must(err)
	p, err := s.session.Prepare(statements[0], nil)
	s.Must(err)
	_, err = p.Run(s.T.Context(), nil, func(row []any) error {
		column = append(column, fmt.Sprint(row[0]))
		return nil
	})
	return column, errors.Join(err, p.Close())
}

// write is a put as its writer asks for it. Without a key it is an append, and without a text a delete.
type write struct {
	filing
	key, reason string
	text        []byte
}

// way is one way to write a key. It returns the warnings that its protocol carries.
type way struct {
	name  string
	write func(*history, write) (warnings []string, err error)
}

var (
	appendWays = []way{{"api", byAPI}, {"client", byClient}, {"grpc", byCall}, {"grpc stream", byStream}, {"upload", byUpload}}
	ways       = append([]way{{"http", byHTTP}, {"s3", byS3}, {"s3 multipart", byMultipart}, {"lane", byLane}, {"fetch", byFetch}}, appendWays...)
	deleteWays = []way{{"client", byClient}, {"grpc", byCall}, {"http", byHTTP}, {"s3", byS3}}
)

func byAPI(h *history, w write) ([]string, error) {
	content, err := h.Vault.StageBytes(h.T.Context(), w.text, w.class)
	if err != nil {
		return nil, err
	}
	defer content.Discard()
	into := &receiver{vault: h.Vault, write: w}
	_, err = into.Commit(h.T.Context(), []federation.Write{{Key: []byte(w.key), Value: content}})
	return into.warnings, err
}

func byClient(h *history, w write) ([]string, error) {
	content, err := h.client.StageFor(h.T.Context(), bytes.NewReader(w.text), int64(len(w.text)), w.class)
	if err != nil {
		return nil, err
	}
	tx := &client.Tx{Class: w.class, DataSubject: w.subject, Reason: w.reason}
	switch {
	case w.key == "":
		tx.Append(content, "")
	case w.text == nil:
		tx.Delete([]byte(w.key), client.DeleteOptions{})
	default:
		tx.Put([]byte(w.key), content, client.PutOptions{})
	}
	receipt, err := h.client.Commit(h.T.Context(), tx)
	if err != nil {
		return nil, err
	}
	return receipt.Warnings, nil
}

func (w write) method() string {
	if w.text == nil {
		return http.MethodDelete
	}
	return http.MethodPut
}

func (h *history) request(method, url string, w write) *http.Request {
	r, err := http.NewRequestWithContext(h.T.Context(), method, url, bytes.NewReader(w.text))
	h.Must(err)
	r.Header.Set("Authorization", "Bearer "+token)
	for name, text := range map[string]string{"Graven-Class": w.class, "Graven-Data-Subject": w.subject, "Graven-Reason": w.reason} {
		if text != "" {
			r.Header.Set(name, text)
		}
	}
	return r
}

func (h *history) send(r *http.Request) (http.Header, []byte, error) {
	a, err := h.api.Client().Do(r)
	h.Must(err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if h.Must(err); a.StatusCode >= http.StatusMultipleChoices {
		return nil, nil, fmt.Errorf("%s: %s", a.Status, text)
	}
	return a.Header, text, nil
}

func warningsOf(header http.Header, _ []byte, err error) ([]string, error) {
	return header.Values("Graven-Warning"), err
}

func byHTTP(h *history, w write) ([]string, error) {
	return warningsOf(h.send(h.request(w.method(), h.api.URL+"/values/main/"+w.key, w)))
}

// sendToS3 gives the object metadata with the secret of a text.
func (h *history) sendToS3(method, query string, w write, about []byte) (http.Header, []byte, error) {
	r, digest := h.request(method, h.s3.URL+"/main/"+w.key+query, w), record.IDOf(w.text).Hex()
	if about != nil {
		r.Header.Set("X-Amz-Meta-Note", "about "+string(secretText.Find(about)))
	}
	r.Header.Set("X-Amz-Content-Sha256", digest)
	h.Must(sigv4.NewSigner().SignHTTP(r.Context(), aws.Credentials{AccessKeyID: "admin", SecretAccessKey: token}, r, digest, "s3", "us-east-1", time.Now()))
	return h.send(r)
}

func byS3(h *history, w write) ([]string, error) {
	return warningsOf(h.sendToS3(w.method(), "", w, w.text))
}

func byMultipart(h *history, w write) ([]string, error) {
	_, text, err := h.sendToS3(http.MethodPost, "?uploads", write{filing: w.filing, key: w.key, reason: w.reason}, w.text)
	if err != nil {
		return nil, err
	}
	var created struct {
		ID string `xml:"UploadId"`
	}
	h.Must(xml.Unmarshal(text, &created))
	part, _, err := h.sendToS3(http.MethodPut, "?partNumber=1&uploadId="+created.ID, write{key: w.key, text: w.text}, nil)
	h.Must(err)
	list := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + part.Get("ETag") + "</ETag></Part></CompleteMultipartUpload>"
	return warningsOf(h.sendToS3(http.MethodPost, "?uploadId="+created.ID, write{key: w.key, text: []byte(list)}, nil))
}

func byFetch(h *history, w write) ([]string, error) {
	h.source.Put("original", w.text, "", "")
	into := &receiver{vault: h.Vault, write: w}
	fetch := &federation.Fetch{
		Source: h.source.client, Into: federation.Stored(h.Vault), Writer: into, Overwrite: true,
		Report: func(o federation.Outcome) error { return o.Skipped },
	}
	_, err := fetch.Key(h.T.Context(), []byte("original"), []byte(w.key))
	return into.warnings, err
}

// receiver is a vault as a [federation.Writer].
type receiver struct {
	vault *vault.Vault
	write
	warnings []string
}

func (r *receiver) Admits([]byte) error { return nil }

func (r *receiver) Stage(ctx context.Context, key []byte, from io.Reader) (federation.Staged, error) {
	return r.vault.StageKey(ctx, from, r.class, key)
}

func (r *receiver) Commit(ctx context.Context, writes []federation.Write) (uint64, error) {
	tx := &vault.Tx{Class: r.class, DataSubject: r.subject, Reason: r.reason}
	for _, w := range writes {
		if content := w.Value.(vault.Content); len(w.Key) == 0 {
			tx.Append(content, w.Type)
		} else {
			tx.Put(w.Key, content, vault.PutOptions{Type: w.Type, If: w.If})
		}
	}
	receipt, err := r.vault.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	r.warnings = append(r.warnings, receipt.Warnings...)
	return receipt.Seq, nil
}

// byLane refreshes the device first. Its copy of home verifies each record by the rule, as every mirror does.
func byLane(h *history, w write) ([]string, error) {
	ctx := h.T.Context()
	_, err := delta.Sync(ctx, delta.SourceOf(h.Vault), delta.NewMirror(h.device.Store, lanes.HomeName("main"), delta.Options{}))
	if h.Must(err); h.lane == nil {
		mirror, err := h.device.Store.Vault(ctx, lanes.HomeName("main"))
		h.Must(err)
		h.lane, err = lanes.Create(ctx, h.device.Vault, mirror, lanes.Identity{Name: "device"})
		h.Must(err)
	}
	content, err := h.device.Vault.StageBytes(ctx, w.text, "")
	h.Must(err)
	defer content.Discard()
	if _, err := h.lane.Commit(ctx, &lanes.Tx{Class: w.class, Ops: []lanes.Op{{Kind: record.OpPut, Key: []byte(w.key), Value: content}}}); err != nil {
		return nil, err
	}
	into := &home{receiver{vault: h.Vault}}
	report, err := lanes.Merge(ctx, into, h.device.Vault.View())
	if h.Must(err); report.Applied != 1 {
		h.T.Fatalf("the merge has the conflict %+v", report.Conflicts[0])
	}
	return into.warnings, nil
}

// home is a vault as a [lanes.Home]. Merges run one at a time, so it leaves out their conditions on ranges.
type home struct{ receiver }

func (h *home) View(context.Context) (lanes.Reader, error) {
	return lanes.Stored{View: h.vault.View()}, nil
}

func (h *home) Rules(ctx context.Context) (vaultrules.Rules, error) {
	return vaultrules.Read(ctx, disposal.RetentionOf(h.vault))
}

func (h *home) Commit(ctx context.Context, b *lanes.Batch) (uint64, error) {
	h.filing = filing{b.Class, b.DataSubject}
	var writes []federation.Write
	for _, op := range b.Ops {
		if !op.HasValue() {
			continue
		}
		from, err := op.Open()
		if err != nil {
			return 0, err
		}
		content, err := h.Stage(ctx, op.Key, from)
		if err != nil {
			return 0, err
		}
		defer content.Discard()
		writes = append(writes, federation.Write{Key: op.Key, Value: content, Type: op.Type, If: op.If})
	}
	return h.receiver.Commit(ctx, writes)
}
