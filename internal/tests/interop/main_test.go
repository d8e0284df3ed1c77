package interop

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/testkit/deploy"
	"graven/internal/testkit/proctest"
)

// transactions is how many the log has at least: enough for a tile of level 2.
const transactions = 70_000

var filled = flag.Int("transactions", transactions, "size of the shared log; 0 starts faster, for tests that do not read it")

// writers commit at the same time, so that one sync serves many.
const writers = 256

// serving is the deployment of this run, by default one server, over a store with a vault "main".
type serving struct {
	url, token, tokenFile string
	origin                string
	database              string   // as clients of PostgreSQL write it
	vkeys                 []string // from the store itself: a client must not take them from the server
	deployment            *deploy.Deployment
}

// shared is the server with the large log. Tests may commit to it.
var shared *serving

// program is the command, built from the directory above unless GRAVEN_BINARY names it.
var program string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) (code int) {
	flag.Parse()
	dir, err := os.MkdirTemp("", "interop")
	if err != nil {
		log.Print(err)
		return 1
	}
	defer os.RemoveAll(dir)
	if program = os.Getenv("GRAVEN_BINARY"); program == "" {
		program, err = proctest.Build(dir)
	}
	if err != nil {
		log.Print(err)
		return 1
	}
	began := time.Now()
	if shared, err = serve(filepath.Join(dir, "store"), fill); err != nil {
		log.Print(err)
		return 1
	}
	log.Printf("%d transactions were written in %v", *filled, time.Since(began).Round(time.Millisecond))
	defer func() {
		if err := shared.stop(); err != nil {
			log.Printf("the server's end: %v", err)
			code = 1
		}
	}()
	return m.Run()
}

// serve makes a store, has it filled, and starts a server over it.
func serve(dir string, fill func(context.Context, *vault.Vault) error) (*serving, error) {
	ctx := context.Background()
	store, err := local.Create(ctx, dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		return nil, err
	}
	s := &serving{token: "a-token-of-the-tests"}
	v, err := store.Vault(ctx, "main")
	if err == nil {
		s.origin, s.vkeys = v.Origin(), v.VKeys()
		err = fill(ctx, v)
	}
	if err := errors.Join(err, store.Close()); err != nil {
		return nil, err
	}
	d, err := deploy.Launch(deploy.Options{Program: program, Store: dir, Token: s.token, SQL: true, Log: os.Stderr})
	if err != nil {
		return nil, err
	}
	s.deployment, s.url, s.database, s.tokenFile = d, d.URL, d.SQL, d.TokenFile
	return s, nil
}

// stop ends the server as an operator does. Its exit code must be 0.
func (s *serving) stop() error { return s.deployment.Stop() }

// stopOnce returns a function that stops a server, whose exit code must be 0. The end of the test calls it too.
func stopOnce(t *testing.T, server *proctest.Process) func() {
	stop := sync.OnceFunc(func() {
		if err := server.Stop(); err != nil {
			t.Errorf("stopping graven serve: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// fill commits transactions of all shapes that a log can have.
func fill(ctx context.Context, v *vault.Vault) error {
	var next atomic.Int64
	errs := make([]error, writers)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for errs[w] == nil {
				i := int(next.Add(1)) - 1
				if i >= *filled {
					return
				}
				var tx *vault.Tx
				if tx, errs[w] = transaction(ctx, v, i); errs[w] == nil {
					_, errs[w] = v.Commit(ctx, tx)
				}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// Of so many transactions one is wide, or has a value that is stored in chunks.
const (
	wideEvery  = 500
	largeEvery = 6_999
)

func transaction(ctx context.Context, v *vault.Vault, i int) (*vault.Tx, error) {
	random := rand.New(rand.NewPCG(1, uint64(i)))
	value := func(most int) []byte {
		b := make([]byte, random.IntN(most))
		for j := range b {
			b[j] = byte(random.Uint32())
		}
		return b
	}
	tx := &vault.Tx{Actor: fmt.Sprint("writer-", i%10)}
	tx.Put(fmt.Appendf(nil, "order/%05d", i%50_000), vault.Bytes(value(300)), vault.PutOptions{Type: "application/octet-stream"})
	if i%3 == 0 {
		tx.Append(vault.Bytes(value(100)), "text/plain")
	}
	if i%wideEvery == 0 { // its op lines take more than 4 KiB, and so a place of their own
		for j := range 60 {
			tx.Put(fmt.Appendf(nil, "wide/%05d/%s/%02d", i, strings.Repeat("k", random.IntN(200)), j), vault.Bytes(value(50)), vault.PutOptions{})
		}
	}
	if i%largeEvery == 0 {
		c, err := v.Stage(ctx, bytes.NewReader(append(make([]byte, 300<<10), value(1<<20)...)))
		if err != nil {
			return nil, err
		}
		tx.Put(fmt.Appendf(nil, "large/%05d", i), c, vault.PutOptions{})
	}
	return tx, nil
}

// RoundTrip shows the token. It implements [http.RoundTripper].
func (s *serving) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+s.token)
	return http.DefaultTransport.RoundTrip(r)
}

func (s *serving) client() *http.Client { return &http.Client{Transport: s} }

// get fetches a file of the log.
func (s *serving) get(path string) ([]byte, error) {
	a, err := s.client().Get(s.url + "/log/main/" + path)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err == nil && a.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, a.Status, b)
	}
	return b, err
}
