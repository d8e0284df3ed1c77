package immudbingest

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/codenotary/immudb/pkg/api/schema"
	"github.com/codenotary/immudb/pkg/auth"
	"google.golang.org/protobuf/encoding/protojson"
)

// exchange is a request to the gateway and its answer, which a test may change.
type exchange struct {
	path    string
	request []byte
	status  int
	answer  []byte
}

// forward passes requests to the gateway, and shows each exchange to change.
func forward(change func(*exchange)) http.Handler {
	var one sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		one.Lock()
		defer one.Unlock()
		body, _ := io.ReadAll(r.Body) // the client may have been killed
		request := must(http.NewRequest(r.Method, "http://"+source.host()+r.URL.RequestURI(), bytes.NewReader(body)))
		request.Header.Set("Authorization", r.Header.Get("Authorization"))
		answer := must(http.DefaultClient.Do(request))
		defer answer.Body.Close()
		x := &exchange{r.URL.Path, body, answer.StatusCode, must(io.ReadAll(answer.Body))}
		change(x)
		w.WriteHeader(x.status)
		_, _ = w.Write(x.answer)
	})
}

// through returns the database's URL at a proxy.
func (d *database) through(t *testing.T, change func(*exchange)) string {
	proxy := httptest.NewServer(forward(change))
	t.Cleanup(proxy.Close)
	return d.urlAt(proxy.Listener.Addr().String())
}

// transactions applies a change to the page of transactions in an answer, if it has one.
func (x *exchange) transactions(change func(list *schema.TxList)) {
	if x.path != "/api/db/tx" || x.status != http.StatusOK {
		return
	}
	var list schema.TxList
	must(0, protojson.Unmarshal(x.answer, &list))
	change(&list)
	x.answer = must(protojson.Marshal(&list))
}

// transaction applies a change to one transaction, if the answer has it.
func (x *exchange) transaction(id uint64, change func(*schema.Tx)) {
	x.transactions(func(list *schema.TxList) {
		for _, tx := range list.Txs {
			if tx.Header.Id == id {
				change(tx)
			}
		}
	})
}

// passes counts how often the source has been read from its first transaction.
type passes int

func (p *passes) count(x *exchange) passes {
	if x.status == http.StatusOK && bytes.Contains(x.request, []byte(`"initialTx":"1"`)) && bytes.Contains(x.request, []byte("RAW_VALUE")) {
		*p++
	}
	return *p
}

func TestResumesAfterKill(t *testing.T) {
	d := newDatabase(t, nil)
	d.exec(`CREATE TABLE t (id INTEGER, n INTEGER, PRIMARY KEY id)`)
	for i := range 45 {
		d.set("counter", fmt.Sprint(i), fmt.Sprint("k", i%7), fmt.Sprint(i))
		d.exec(fmt.Sprintf(`UPSERT INTO t (id, n) VALUES (%d, %d)`, i%3, i))
	}
	bothWays(t, func(t *testing.T, v *vault) {
		// Each run is killed while it commits its second page, or when it asks for the third.
		for range 2 {
			var pages int
			var atEnd bool
			busy, killed := make(chan struct{}), make(chan struct{})
			cmd := v.command("ingest", d.through(t, func(x *exchange) {
				if x.path == "/api/db/tx" && x.status == http.StatusOK && atEnd {
					if pages++; pages == 2 {
						close(busy)
					} else if pages > 2 {
						<-killed
					}
				}
				x.transaction(d.lastTx(), func(*schema.Tx) { atEnd = true })
			}))
			check(t, cmd.Start())
			ended := make(chan error, 1)
			go func() { ended <- cmd.Wait() }()
			select {
			case err := <-ended:
				t.Fatalf("the import ended before it was killed: %v", err)
			case <-busy:
			}
			v.ok("version") // lets the import get somewhere into the page
			check(t, cmd.Process.Kill())
			<-ended
			close(killed)
		}
		r := v.ingest(0, d.url())
		if r.Transactions == 0 || r.Transactions > d.lastTx()-32 {
			t.Errorf("the last run imported %d of %d transactions", r.Transactions, d.lastTx())
		}
		equal(t, "totals", r.Totals, counts{"value": 90, "row": 45, "definition": 4})
		v.sameHistory(d, "counter", "k0", "k6")
		v.sameRows(d, "t", "id", "n")
		equal(t, "versions of rows", v.rows("SELECT count(*) AS line FROM t_history"), []string{"45"})
	})
}

func TestTwoRunsAtOnce(t *testing.T) {
	for name, write := range map[string]func(*database){
		"keys": func(d *database) { d.set("a", "1") },
		"rows": func(d *database) {
			d.exec(`CREATE TABLE IF NOT EXISTS t (id INTEGER AUTO_INCREMENT, n INTEGER, PRIMARY KEY id); INSERT INTO t (n) VALUES (1)`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, v := newDatabase(t, nil), newVault(t).served()
			for range 2 { // without a cursor, and with one
				write(d)
				_, said := v.expect(exitConflict, "ingest", d.through(t, func(x *exchange) {
					if x.path == "/api/db/state" { // the run has read its cursors
						if err := v.command("ingest", d.url()).Run(); err != nil {
							t.Error(err)
						}
					}
				}))
				contains(t, said, "another graven ingest")
			}
			equal(t, "transactions left", v.ingest(0, d.url()).Transactions, 0)
		})
	}
}

func TestConnections(t *testing.T) {
	d, v := newDatabase(t, nil), newVault(t)
	d.set("a", "1")
	withoutPassword := strings.Replace(d.url(), ":"+password, "", 1)

	v.refuses(exitUnavailable, "gRPC port", d.urlAt(fmt.Sprint("127.0.0.1:", source.grpc)))
	v.refuses(exitDenied, "invalid user name or password", strings.Replace(d.url(), password, password+"x", 1))
	v.refuses(exitDenied, "does not exist", d.url()+"x")
	v.refuses(exitDenied, "not logged in", "immudb://"+source.host()+"/"+d.name)
	v.refuses(exitUsage, "set IMMUDB_PASSWORD", withoutPassword)
	v.refuses(exitUsage, "percent-encode", strings.Replace(d.url(), password, password+"/%", 1))
	v.refuses(exitUsage, "expected TX:HASH", d.url(), "--state", "yesterday")
	v.refuses(exitUsage, "--state is empty", d.url(), "--state", "")

	secure := httptest.NewUnstartedServer(forward(func(*exchange) {}))
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	ca := filepath.Join(v.dir, "ca.pem")
	check(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600))
	plain := d.urlAt(secure.Listener.Addr().String())
	overTLS := strings.Replace(plain, "immudb:", "immudbs:", 1)
	v.refuses(exitUnavailable, "write immudbs://", plain)
	v.refuses(exitUnavailable, "--source-ca", overTLS)
	equal(t, "transactions over TLS", v.ingest(0, overTLS, "--source-ca", ca).Transactions, 1)

	d.set("a", "2")
	v.env = append(v.env, "IMMUDB_PASSWORD="+password)
	equal(t, "transactions with the password in the environment", v.ingest(0, withoutPassword).Transactions, 1)

	d.set("a", "read by another user")
	check(t, d.CreateUser(d.ctx, []byte("reader"), []byte(password), auth.PermissionR, d.name))
	equal(t, "transactions for a user who may only read", v.ingest(0, strings.Replace(d.url(), "//immudb:", "//reader:", 1)).Transactions, 1)

	// A real token lasts at least a minute, so the proxy sends what the server says after that.
	d.set("a", "3")
	var logins, pages atomic.Int32
	v.ingest(0, d.through(t, func(x *exchange) {
		if x.path == "/api/login" {
			logins.Add(1)
		}
		if x.path == "/api/db/tx" && pages.Add(1)%2 == 1 {
			x.status, x.answer = http.StatusForbidden, []byte(`{"error":"token has expired","code":7,"message":"token has expired"}`)
		}
	}))
	equal(t, "logins", logins.Load(), 3)
	v.sameHistory(d, "a")
}
