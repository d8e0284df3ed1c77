package matrix

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/aws/aws-sdk-go-v2/aws"
	sigv4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/format/merkle"
	"graven/internal/testkit/proctest"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// A way is one way for data to get into a served vault.
type way struct {
	name string
	// covers names the listeners and the source that this row tests; see TestEveryWayInHasARow.
	covers []string
	// prepare, if set, runs before the rule is in force. It writes no data to the vault.
	prepare func(c *cell, name string)
	// write stores a key, a table or a stream with the given name. The text of an error begins with its code.
	write  func(c *cell, as login, name string) error
	codes  codes
	table  bool // it writes a table
	stream bool // it writes events
}

// codes is how a protocol reports each kind of refusal.
type codes struct{ unknown, denied, readOnly, busy, damaged string }

var (
	exitCodes = codes{"exit 4", "exit 4", "exit 4", "exit 5", "exit 1"}
	httpCodes = codes{"401", "403", "412", "503", "500"}
	grpcCodes = codes{"unauthenticated", "permission_denied", "failed_precondition", "unavailable", "data_loss"}
)

var ways = []way{
	{
		name: "command", codes: exitCodes,
		covers: []string{"cmd/graven/internal/data", "cmd/graven/internal/target", "cmd/graven/internal/fetchcmd", "internal/ingest/federation"},
		write: func(c *cell, as login, name string) error {
			return c.commandAs(as, "put", name, c.write(c.t, c.file(name), "a value"))
		},
	},
	{
		name: "http", codes: httpCodes, covers: []string{"--listen", "internal/server/values.go", "internal/server/valueconditions.go"},
		write: func(c *cell, as login, name string) error {
			return send(c.requestAs(as, http.MethodPut, c.entry.url+"/values/"+c.vault+"/"+name, "a value"))
		},
	},
	{
		name: "grpc", codes: grpcCodes, covers: []string{"internal/server/commit.go", "client", "internal/client"},
		write: func(c *cell, as login, name string) error { return writeByCall(c, as, textPut(name, "a value")) },
	},
	{
		name: "grpc_stream", codes: grpcCodes, covers: []string{"internal/server/commitstream.go"},
		write: func(c *cell, as login, name string) error { return writeByStream(c, as, textPut(name, "a value")) },
	},
	{
		name: "sql", table: true, codes: codes{"28P01", "42501", "25006", "57014", "28P01"}, write: writeByPostgres,
		covers: []string{"--sql-listen", "cmd/graven/internal/serve/sqlserve.go", "internal/sql", "internal/sql/tables"},
	},
	{
		name: "sql_http", table: true, codes: codes{"401", "403", "400", "503", "500"},
		write: func(c *cell, as login, name string) error {
			return send(c.requestAs(as, http.MethodPost, c.entry.url+"/sql/"+c.vault, fmt.Sprintf(`{"sql":%q}`, createTable(name))))
		},
	},
	{
		name: "sql_command", table: true, codes: exitCodes,
		write: func(c *cell, as login, name string) error { return c.commandAs(as, "sql", createTable(name)) },
	},
	{
		name: "load", table: true, codes: exitCodes,
		write: func(c *cell, as login, name string) error {
			return c.commandAs(as, "load", "--create", name, c.write(c.t, c.file(name+".csv"), "id,fruit\n1,pears\n"))
		},
	},
	{
		name: "s3", codes: codes{"403", "403", "403", "503", "500"}, write: writeByS3,
		covers: []string{"--s3-listen", "internal/server/s3", "internal/server/s3caller.go"},
	},
	{
		name: "lane_merge", codes: exitCodes, covers: []string{"cmd/graven/internal/lanecmd", "internal/lanes"},
		prepare: func(c *cell, name string) {
			key := c.local(c.t, "--store", c.file(name), "--vault", c.vault, "--token-file", "token", "lane", "init", "--name", "device", "--home", c.entry.url, "--vkey", c.vkey)
			c.write(c.t, c.file(name+".vkey"), key)
			c.local(c.t, "--store", c.file(name), "--vault", c.vault, "put", name, c.write(c.t, c.file(name+".txt"), "a value"))
		},
		write: func(c *cell, as login, name string) error {
			return c.commandAs(as, "lane", "merge", c.file(name), "--vkey", "@"+c.file(name+".vkey"))
		},
	},
	{
		name: "ingest", codes: exitCodes,
		covers: []string{"cmd/graven/internal/ingestcmd", "internal/ingest/immudb", "internal/ingest/postgres"},
		write: func(c *cell, as login, name string) error {
			source := httptest.NewServer(immudbWith(name, "a value"))
			defer source.Close()
			return c.commandAs(as, "ingest", "immudb://"+source.Listener.Addr().String())
		},
	},
	{
		name: "events_command", stream: true, codes: exitCodes, prepare: declareStream, write: shipper(shipByCommand).write,
		covers: []string{"cmd/graven/internal/eventcmd"},
	},
	{
		name: "events_http", stream: true, codes: shipperCodes, prepare: declareStream, write: shipper(shipByHTTP).write,
		covers: []string{"internal/server/eventintake.go"},
	},
	{
		name: "events_otlp", stream: true, codes: shipperCodes, write: shipper(shipByOTLP).write,
		covers: []string{"internal/events/eventlog"}, // its stream is new, so the write also declares it
	},
	{
		name: "events_relp", stream: true, codes: shipperCodes, prepare: declareStream, write: shipper(shipByRELP).write,
		covers: []string{"--relp-listen"},
	},
}

// login has an access token and an S3 access key with the same rights.
type login struct {
	token, tokenFile string
	s3               aws.Credentials
	credentials      []string // of the two grants
}

func (c *cell) login(actor string, roles ...string) (as login) {
	grant := func(credential string) (id, secret string) {
		var made struct {
			Token string
			Grant struct{ Credential string }
		}
		c.administer("CreateGrant", map[string]any{"grant": map[string]any{"actor": actor, "roles": roles, "credential": credential}}, &made)
		as.credentials = append(as.credentials, made.Grant.Credential)
		return strings.TrimPrefix(made.Grant.Credential, credential), made.Token
	}
	_, as.token = grant("")
	as.s3.AccessKeyID, as.s3.SecretAccessKey = grant("s3:")
	as.tokenFile = c.write(c.t, c.file(actor+".token"), as.token)
	return as
}

// administer calls a method of the administration, and waits until the entry node has its record.
func (c *cell) administer(method string, request map[string]any, answer any) {
	c.t.Helper()
	request["vault"] = c.vault
	body, err := json.Marshal(request)
	must(c.t, err)
	c.decode(c.succeeds(http.MethodPost, "/graven.v1.AdminService/"+method, string(body)), answer)
	c.succeeds(http.MethodGet, "/policy/"+c.vault, "")
}

func (c *cell) succeeds(method, path, body string) string {
	c.t.Helper()
	a, text := c.entry.request(c.t, method, path, body)
	if a.StatusCode != http.StatusOK {
		c.t.Fatalf("%s %s: %s: %s", method, path, a.Status, text)
	}
	return text
}

func (c *cell) commandAs(as login, args ...string) error {
	if out, code := c.run(c.t, c.through(c.entry, as.tokenFile, args)...); code != 0 {
		return fmt.Errorf("exit %d: %s", code, out)
	}
	return nil
}

func (c *cell) requestAs(as login, method, url, body string) *http.Request {
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	must(c.t, err)
	r.Header.Set("Authorization", "Bearer "+as.token)
	return r
}

func send(r *http.Request) error {
	_, _, err := exchange(r, http.StatusOK)
	return err
}

// exchange returns the header and the body of a response, which must have a status.
func exchange(r *http.Request, status int) (http.Header, string, error) {
	r.Close = true // the node may be restarted at the same address
	a, err := httpClient().Do(r)
	if err != nil {
		return nil, "", err
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if a.StatusCode != status {
		err = fmt.Errorf("%d: %.1000s", a.StatusCode, text)
	}
	return a.Header, string(text), err
}

func (c *cell) sendToS3(as login, method, path, body string) error {
	return send(c.requestToS3(as, method, path, body, nil))
}

func (c *cell) requestToS3(as login, method, path, body string, header http.Header) *http.Request {
	scheme, _, _ := strings.Cut(c.entry.url, "://")
	r := c.requestAs(as, method, scheme+"://"+c.entry.flag("--s3-listen")+"/"+c.vault+path, body)
	maps.Copy(r.Header, header)
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	r.Header.Set("X-Amz-Content-Sha256", digest)
	must(c.t, sigv4.NewSigner().SignHTTP(r.Context(), as.s3, r, digest, "s3", "us-east-1", time.Now()))
	return r
}

func writeByS3(c *cell, as login, name string) error {
	return c.sendToS3(as, http.MethodPut, "/"+name, "a value")
}

// flag returns the value of one of the node's flags.
func (n *node) flag(name string) string { return n.flags[slices.Index(n.flags, name)+1] }

func textPut(key, text string) *ledgerpb.Put {
	return &ledgerpb.Put{Key: key, Value: &ledgerpb.Put_Text{Text: text}}
}

func (c *cell) grpc(put *ledgerpb.Put) (ledgerpbconnect.LedgerServiceClient, *ledgerpb.CommitRequest) {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c.t.Cleanup(transport.CloseIdleConnections)
	return ledgerpbconnect.NewLedgerServiceClient(&http.Client{Transport: transport, Timeout: proctest.Limit}, c.entry.url, connect.WithGRPC()),
		&ledgerpb.CommitRequest{Vault: c.vault, Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: put}}}}
}

func writeByCall(c *cell, as login, put *ledgerpb.Put) error {
	service, message := c.grpc(put)
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+as.token)
	_, err := service.Commit(c.t.Context(), request)
	return err
}

func writeByStream(c *cell, as login, put *ledgerpb.Put) error {
	service, message := c.grpc(put)
	stream := service.CommitStream(c.t.Context())
	defer stream.CloseResponse()
	stream.RequestHeader().Set("Authorization", "Bearer "+as.token)
	_ = errors.Join(stream.Send(message), stream.CloseRequest()) // Receive has the reason
	answer, err := stream.Receive()
	if err == nil && answer.Code != "" {
		err = fmt.Errorf("%s: %s", answer.Code, answer.Message)
	}
	return err
}

func createTable(name string) string { return "CREATE TABLE " + name + " (id int PRIMARY KEY)" }

func writeByPostgres(c *cell, as login, name string) error {
	return c.onSQLPort(as, func(ctx context.Context, conn *pgconn.PgConn) error { return conn.Exec(ctx, createTable(name)).Close() })
}

func (c *cell) onSQLPort(as login, use func(context.Context, *pgconn.PgConn) error) error {
	database := c.vault
	if c.tenant {
		database = tenant + "/" + c.vault
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), proctest.Limit)
	defer cancel()
	conn, err := pgconn.Connect(ctx, fmt.Sprintf("postgres://app:%s@%s/%s?sslmode=disable&statement_timeout=%d",
		as.token, c.entry.flag("--sql-listen"), database, proctest.Limit.Milliseconds()))
	if err == nil {
		defer conn.Close(ctx)
		err = use(ctx, conn)
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fmt.Errorf("%s: %s", e.Code, e.Message)
	}
	return err
}

// immudbWith answers like an immudb whose only transaction has set a key.
func immudbWith(name, text string) http.Handler {
	hash := func(parts ...[]byte) []byte {
		sum := sha256.Sum256(slices.Concat(parts...))
		return sum[:]
	}
	key, value, one, noLink := []byte("\x00"+name), []byte("\x00"+text), binary.BigEndian.AppendUint64(nil, 1), make([]byte, 32)
	root := merkle.LeafHash(hash(key, hash(value)))
	type object = map[string]any
	answers := map[string]object{
		"/api/db/state": {"db": "defaultdb", "txId": "1", "txHash": hash(one, hash(), hash(one, []byte{0, 0, 0, 1}, root[:], make([]byte, 8), noLink))},
		"/api/db/tx": {"txs": []object{{
			"header":  object{"id": "1", "ts": "1", "prevAlh": hash(), "nentries": 1, "eH": root[:], "blRoot": noLink},
			"entries": []object{{"key": key, "hValue": hash(value), "value": value}},
		}}},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _ = json.NewEncoder(w).Encode(answers[r.URL.Path]) })
}
