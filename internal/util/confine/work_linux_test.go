//go:build amd64 || arm64

package confine

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	_ "modernc.org/sqlite" // as package internal/sql/engine uses it

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/tally"
)

// What a worker inherits.
const (
	keeperFD  = 3 + iota // a pair of sockets, over which descriptors come and go
	clientsFD            // a socket that listens
)

// TestWorks lets a confined process do all that a worker has to.
func TestWorks(t *testing.T) {
	tally.FromCI(t)
	asUsers(t, func(t *testing.T, who *user) {
		w, program := place(t, who)
		makeStore(t, w.Own, who)
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		check(t, err)
		ours, theirs := os.NewFile(uintptr(pair[0]), "ours"), os.NewFile(uintptr(pair[1]), "theirs")
		address := filepath.Join(filepath.Dir(program), "clients")
		listener, err := net.Listen("unix", address)
		check(t, err)
		defer listener.Close()
		clients, err := listener.(*net.UnixListener).File()
		check(t, err)

		cmd := as(t, program, "worker", who)
		cmd.ExtraFiles = []*os.File{theirs, clients}
		cmd.Env = append(cmd.Env, "SQLITE_TMPDIR="+w.Scratch)
		served := make(chan error, 1)
		go func() { served <- beKeeper(ours, address, filepath.Join(w.Own, "0")) }()
		failed := "no answer"
		ask(t, cmd, order{World: w, Confine: true}, &failed, nil)
		if failed != "" {
			t.Error(failed)
		}
		check(t, errors.Join(theirs.Close(), clients.Close()))
		check(t, <-served)
		if text, err := os.ReadFile(filepath.Join(w.Own, "0")); err != nil || string(text) != "written" {
			t.Errorf("through the keeper's descriptor %q was written (%v)", text, err)
		}
	})
}

// makeStore makes a store in a folder of its own, as the user would.
func makeStore(t *testing.T, folder string, who *user) {
	t.Helper()
	name := filepath.Join(folder, "store")
	s, err := local.Create(t.Context(), name, base.CreateOptions{}, base.Options{})
	check(t, err)
	v, err := s.Vault(t.Context(), "main")
	check(t, err)
	content, err := v.Stage(t.Context(), bytes.NewReader([]byte("value")))
	check(t, err)
	tx := &vault.Tx{Actor: "alice"}
	tx.Put([]byte("key"), content, vault.PutOptions{})
	_, err = v.Commit(t.Context(), tx)
	check(t, errors.Join(err, s.Close()))
	if who != nil {
		check(t, give(folder, who))
	}
}

// beKeeper hands a file to the worker, waits until it has written there, and is a client.
func beKeeper(worker *os.File, address, name string) error {
	defer worker.Close()
	file, err := os.OpenFile(name, os.O_RDWR|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := sendFile(worker, file); err != nil {
		return err
	}
	if _, err := worker.Read(make([]byte, 1)); err != nil {
		return err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", address)
	}}}
	answer, err := client.Get("http://worker/1")
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || string(text) != "sealed" {
		return fmt.Errorf("the worker served %q, wanted %q: %w", text, "sealed", err)
	}
	return nil
}

func sendFile(to, file *os.File) error {
	return unix.Sendmsg(int(to.Fd()), []byte{0}, unix.UnixRights(int(file.Fd())), nil, 0)
}

func receiveFile(from *os.File) (*os.File, error) {
	space := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(int(from.Fd()), make([]byte, 1), space, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(space[:n])
	if err != nil || len(messages) != 1 {
		return nil, fmt.Errorf("%d messages came, wanted a descriptor: %w", len(messages), err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fds[0]), "received"), nil
}

// work does one thing after the other, and returns the first that did not work.
func work(in io.Reader) (any, error) {
	var o order
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return nil, err
	}
	strangers, err := Inherited(0, 1, 2, keeperFD)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	store, err := local.Open(ctx, filepath.Join(o.World.Own, "store"), base.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	done, err := o.enter()
	if err != nil || len(done.Missing) > 0 {
		return nil, fmt.Errorf("in force: %+v: %w", done, err)
	}
	for _, part := range []struct {
		what string
		do   func(world) error
	}{
		{"runtime", worksRuntime},
		{"files", worksFiles},
		{"SQLite", worksSQLite},
		{"keeper", worksKeeper}, // who only then is a client
		{"clients", worksClients},
		{"store", func(world) error { return worksStore(store) }},
		{"store opened later", func(w world) error {
			s, err := local.Open(ctx, filepath.Join(w.Own, "store"), base.Options{ReadOnly: true})
			if err != nil {
				return err
			}
			return worksStore(s)
		}},
		{"inherited", func(world) error {
			has := func(fd int) bool {
				return slices.ContainsFunc(strangers, func(s string) bool { return strings.HasPrefix(s, fmt.Sprintf("%d: ", fd)) })
			}
			if has(keeperFD) || !has(clientsFD) { // the test itself may have inherited others
				return fmt.Errorf("unexpected are %q, wanted descriptor %d and not %d", strangers, clientsFD, keeperFD)
			}
			return nil
		}},
	} {
		if err := part.do(o.World); err != nil {
			return part.what + ": " + err.Error(), nil
		}
	}
	return "", nil
}

// worksRuntime needs signals between threads, to collect garbage while others count.
func worksRuntime(world) error {
	var stop atomic.Bool
	defer stop.Store(true)
	for range 2 * runtime.GOMAXPROCS(0) {
		started := make(chan bool)
		go func() {
			close(started)
			for !stop.Load() { // no call in it, so that only a signal can interrupt it
			}
		}()
		<-started
	}
	garbage := make([][]byte, 100)
	for i := range garbage {
		garbage[i] = make([]byte, 1<<20)
	}
	runtime.GC()
	<-time.After(time.Millisecond)
	if _, err := rand.Read(garbage[0]); err != nil {
		return err
	}
	if os.Getpid() <= 0 || time.Now().Year() < 2026 {
		return errors.New("no process or no time")
	}
	return nil
}

// worksFiles does in the scratch folder what a store does to its files.
func worksFiles(w world) error {
	disk, err := osfs.Open(w.Scratch)
	if err != nil {
		return err
	}
	defer disk.Close()
	lock, err := disk.Lock("lock", "worker")
	if err != nil {
		return err
	}
	f, err := disk.Open("a", fsx.Create)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("text"), 0)
	return errors.Join(err, f.Reserve(0, 4096), f.Sync(), f.Truncate(2), f.Close(), lock.Close(),
		disk.Mkdir("folder", true), disk.Link("a", "folder/b"), disk.Rename("a", "folder/c"), disk.Remove("folder/b"), disk.SyncDir("folder"))
}

// worksSQLite sorts more than SQLite keeps in memory.
func worksSQLite(world) error {
	db, err := sql.Open("sqlite", "")
	if err != nil {
		return err
	}
	defer db.Close()
	db.SetMaxOpenConns(1)
	if _, err := db.Exec(`PRAGMA cache_size = 10; PRAGMA temp_store = FILE; CREATE TEMP TABLE t AS
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) SELECT i, hex(randomblob(100)) AS x FROM n`); err != nil {
		return err
	}
	var rows, files int
	if err := db.QueryRow(`SELECT count(*) FROM (SELECT x FROM t ORDER BY x LIMIT 20000)`).Scan(&rows); err != nil || rows != 20000 {
		return fmt.Errorf("%d rows: %w", rows, err)
	}
	// The files have no names any more, but numbers.
	for fd := range 100 {
		var s unix.Stat_t
		if unix.Fstat(fd, &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFREG && s.Nlink == 0 && s.Size > 0 {
			files++
		}
	}
	if files == 0 {
		return errors.New("no temporary file was written")
	}
	return nil
}

func worksStore(s *store.Store) error {
	v, err := s.Vault(context.Background(), "main")
	if err != nil {
		return err
	}
	entry, err := v.View().Get([]byte("key"))
	if err != nil {
		return err
	}
	value, err := v.View().Value(entry)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if _, err := value.WriteTo(&text); err != nil || text.String() != "value" {
		return fmt.Errorf("%q was read: %w", text.String(), err)
	}
	return s.Close()
}

// worksKeeper writes into a file that only the keeper could open, and says so.
func worksKeeper(world) error {
	keeper := os.NewFile(keeperFD, "keeper")
	file, err := receiveFile(keeper)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteString("written"); err != nil {
		return err
	}
	_, err = keeper.Write([]byte{0})
	return errors.Join(err, syscall.Fdatasync(int(file.Fd())))
}

// worksClients serves one request.
func worksClients(w world) error {
	listener, err := net.FileListener(os.NewFile(clientsFD, "clients"))
	if err != nil {
		return err
	}
	server := &http.Server{}
	served := make(chan bool)
	files := http.FileServer(http.Dir(w.Own))
	server.Handler = http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		files.ServeHTTP(out, r)
		close(served)
	})
	answered := make(chan error, 1)
	go func() {
		<-served
		answered <- server.Shutdown(context.Background())
	}()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return <-answered // Serve returns before the answer is sent
}
