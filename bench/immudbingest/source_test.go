package immudbingest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/codenotary/immudb/embedded/logger"
	"github.com/codenotary/immudb/pkg/api/schema"
	"github.com/codenotary/immudb/pkg/client"
	"github.com/codenotary/immudb/pkg/server"
)

const (
	password = "s3cret-Pa55!"
	// resultLimit is the server's limit on rows and transactions in one answer. It is small, so that tests exceed it.
	resultLimit = 20
)

var quiet = logger.NewSimpleLoggerWithLevel("immudb", io.Discard, logger.LogError)

// immudb is a server in this process, with its REST gateway.
type immudb struct {
	dir        string
	grpc, rest int
	stop       func() error
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

func (s *immudb) start() (err error) {
	// The gateway dials the configured port, so that cannot be 0.
	if s.grpc, err = freePort(); err != nil {
		return err
	}
	if s.rest, err = freePort(); err != nil {
		return err
	}
	running := server.DefaultServer()
	running.WithLogger(quiet)
	running.WithOptions(server.DefaultOptions().WithDir(s.dir).WithAddress("127.0.0.1").WithPort(s.grpc).
		WithWebServerPort(s.rest).WithMetricsServer(false).WithPgsqlServer(false).WithSynced(false).
		WithAdminPassword(password).WithMaxResultSize(resultLimit).WithLogFormat(logger.LogFormatJSON))
	if err := running.Initialize(); err != nil {
		return err
	}
	stopped := make(chan error, 1)
	go func() { stopped <- running.Start() }()
	s.stop = func() error {
		if err := running.Stop(); err != nil {
			return err
		}
		return <-stopped
	}
	for range 3000 {
		var answer *http.Response
		if answer, err = http.Get("http://" + s.host() + "/api/health"); err == nil {
			return answer.Body.Close()
		}
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

func (s *immudb) host() string { return fmt.Sprint("127.0.0.1:", s.rest) }

// database is a database of the shared server, with a session.
type database struct {
	client.ImmuClient
	t    *testing.T
	ctx  context.Context
	name string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDatabase(t *testing.T, name string) *database {
	t.Helper()
	c := client.NewClient().WithOptions(client.DefaultOptions().WithDir(t.TempDir()).WithPort(source.grpc))
	c.WithLogger(quiet)
	check(t, c.OpenSession(t.Context(), []byte("immudb"), []byte(password), name))
	t.Cleanup(func() { _ = c.CloseSession(context.Background()) }) // a test may have restarted the server
	return &database{c, t, t.Context(), name}
}

var databases int

// newDatabase creates a database. settings may be nil.
func newDatabase(t *testing.T, settings *schema.DatabaseNullableSettings) *database {
	t.Helper()
	if settings == nil {
		settings = &schema.DatabaseNullableSettings{}
	}
	// The defaults allocate buffers that take longer than the tests.
	settings.MaxConcurrency, settings.ReadTxPoolSize = &schema.NullableUint32{Value: 4}, &schema.NullableUint32{Value: 4}
	settings.WriteBufferSize = &schema.NullableUint32{Value: 64 << 10}
	settings.AhtSettings = &schema.AHTNullableSettings{WriteBufferSize: settings.WriteBufferSize}
	settings.IndexSettings = &schema.IndexNullableSettings{FlushBufferSize: settings.WriteBufferSize}
	databases++
	name := fmt.Sprint("db", databases)
	d := openDatabase(t, "defaultdb")
	must(d.CreateDatabaseV2(d.ctx, name, settings))
	must(d.UseDatabase(d.ctx, &schema.Database{DatabaseName: name}))
	d.name = name
	return d
}

func (d *database) urlAt(host string) string {
	return fmt.Sprintf("immudb://immudb:%s@%s/%s", password, host, d.name)
}

func (d *database) url() string { return d.urlAt(source.host()) }

// set writes pairs of keys and values in one transaction.
func (d *database) set(pairs ...string) uint64 {
	request := &schema.SetRequest{}
	for i := 0; i < len(pairs); i += 2 {
		request.KVs = append(request.KVs, &schema.KeyValue{Key: []byte(pairs[i]), Value: []byte(pairs[i+1])})
	}
	return must(d.SetAll(d.ctx, request)).Id
}

func (d *database) setWith(key, value string, metadata *schema.KVMetadata) {
	must(d.SetAll(d.ctx, &schema.SetRequest{KVs: []*schema.KeyValue{{Key: []byte(key), Value: []byte(value), Metadata: metadata}}}))
}

func (d *database) remove(key string) {
	must(d.Delete(d.ctx, &schema.DeleteKeysRequest{Keys: [][]byte{[]byte(key)}}))
}

// exec runs each text as one transaction.
func (d *database) exec(texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		if _, err := d.SQLExec(d.ctx, text, nil); err != nil {
			d.t.Fatalf("%.200s: %v", text, err)
		}
	}
}

func (d *database) lastTx() uint64 { return must(d.CurrentState(d.ctx)).TxId }

func (d *database) state() string {
	s := must(d.CurrentState(d.ctx))
	return fmt.Sprintf("%d:%x", s.TxId, s.TxHash)
}

// rest sends a request to the gateway in the database's session, and returns the answer.
func (d *database) rest(method, path, body string) []byte {
	d.t.Helper()
	request := must(http.NewRequestWithContext(d.ctx, method, "http://"+source.host()+"/api"+path, bytes.NewBufferString(body)))
	request.Header.Set("sessionid", d.GetSessionID())
	answer := must(http.DefaultClient.Do(request))
	defer answer.Body.Close()
	text := must(io.ReadAll(answer.Body))
	if answer.StatusCode != http.StatusOK || !json.Valid(text) {
		d.t.Fatalf("%s %s: %s %s", method, path, answer.Status, text)
	}
	return text
}
