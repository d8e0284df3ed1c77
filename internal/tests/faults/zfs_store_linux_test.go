//go:build zfs

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
)

// zfsStore is a store in a pool, the graven process that serves it, and its clients' record of acknowledged writes.
type zfsStore struct {
	*zfsPool
	dir, vkey string
	env       []string // of graven
	server    *proctest.Process
	address   struct{ URL, Token string }
	client    *client.Client // it has seen only the present server
	keys      atomic.Int64   // how many were tried
	smallOnly bool           // no large values are written

	mu       sync.Mutex // guards receipts
	receipts []receipt
}

func newZFSStore(p *zfsPool) *zfsStore {
	s := &zfsStore{zfsPool: p, dir: filepath.Join(p.root, "store")}
	s.env = []string{"HOME=" + p.home, "TMPDIR=" + p.home, "GRAVEN_STORE=" + s.dir}
	s.vkey = s.expect(0, "", "init")
	return s
}

func (s *zfsStore) launch(args ...string) *proctest.Process {
	cmd := exec.Command(filepath.Join(s.home, "graven"), args...)
	cmd.Dir, cmd.Env = s.home, s.env
	return proctest.Start(s.t, cmd)
}

// expect runs graven, checks its exit code and a part of what it prints, and returns its standard output.
func (s *zfsStore) expect(code int, text string, args ...string) string {
	s.t.Helper()
	p := s.launch(args...)
	err := p.Wait()
	output := p.Printed() + p.Logged()
	if p.ProcessState.ExitCode() != code || !strings.Contains(output, text) {
		s.t.Errorf("graven %q: %v, expected exit code %d and %q:\n%s", args, err, code, text, output)
	}
	return p.Printed()
}

func (s *zfsStore) startServer() {
	s.server = s.launch("serve", "--listen", "127.0.0.1:0", "-o", "json")
	s.server.Decode(s.t, &s.address)
	s.client = s.newClient("")
}

// newClient returns a client that repeats no request. It keeps its checkpoint in the file state, if that is named.
func (s *zfsStore) newClient(state string) *client.Client {
	c, err := client.New(client.Options{
		URL: s.address.URL, Token: s.address.Token, Vault: "main", VKey: s.vkey, State: state, Patience: time.Nanosecond,
	})
	s.noError(err)
	return c
}

// startSigner moves the signing keys out of the pool, to a signer.
func (s *zfsStore) startSigner() {
	folder := filepath.Join(s.home, "signer")
	s.noError(os.Mkdir(folder, 0o700))
	for _, key := range must(filepath.Glob(filepath.Join(s.dir, "vaults/main/meta/keys/priv/*.skey"))) {
		s.noError(exec.Command("mv", key, folder).Run())
	}
	s.expect(0, "", "signer", "accept", "--dir", folder, filepath.Join(s.dir, "vaults/main/checkpoint"))
	s.launch("signer", "--dir", folder, "--socket", "socket").Line(s.t)
	s.env = append(s.env, "GRAVEN_SIGNER_SOCKET=socket")
}

// writeOne puts a new key, and records its receipt. Every tenth value is large, and is uploaded first.
func (s *zfsStore) writeOne() (err error) {
	n := s.keys.Add(1)
	key := fmt.Sprint("key-", n)
	content := client.Bytes(valueOf(key))
	if n%10 == 0 && !s.smallOnly {
		key = fmt.Sprint("long-", n)
		value := bytes.NewReader(valueOf(key))
		if content, err = s.client.Stage(s.t.Context(), value, value.Size()); err != nil {
			return err
		}
	}
	r, err := s.client.Commit(s.t.Context(), new(client.Tx).Put([]byte(key), content, client.PutOptions{}))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receipts = append(s.receipts, receipt{key, r.Seq, r.Checkpoint.Size, r.Checkpoint.Root.String()})
	return nil
}

// writeMany stops after n writes, or at the first error.
func (s *zfsStore) writeMany(n int) error {
	for range n {
		if err := s.writeOne(); err != nil {
			return err
		}
	}
	return nil
}

func (s *zfsStore) acknowledged() []receipt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.receipts)
}

// underWrites calls event while four clients write, after n more writes were acknowledged. It returns their errors.
func (s *zfsStore) underWrites(n int, event func()) error {
	var writers sync.WaitGroup
	var stop atomic.Bool
	failures := make([]error, 4)
	target := len(s.acknowledged()) + n
	for i := range failures {
		writers.Go(func() {
			for failures[i] == nil && !stop.Load() {
				failures[i] = s.writeOne()
			}
			stop.Store(true)
		})
	}
	finish := func() error {
		stop.Store(true)
		writers.Wait()
		return errors.Join(failures...)
	}
	s.server.Await(s.t, func() error {
		if stop.Load() {
			s.t.Fatalf("a write failed before the event: %v", finish())
		}
		if len(s.acknowledged()) < target {
			return errors.New("too few writes were acknowledged")
		}
		return nil
	})
	event()
	return finish()
}

// readBack requires that the server has these writes.
func (s *zfsStore) readBack(receipts []receipt) {
	s.t.Helper()
	for _, r := range receipts {
		found, err := s.client.Get(s.t.Context(), []byte(r.key), record.Moment{})
		if err != nil {
			s.t.Fatalf("reading the acknowledged %s: %v", r.key, err)
		}
		if found.Seq != r.seq || !bytes.Equal(found.Content, valueOf(r.key)) {
			s.t.Fatalf("%s, acknowledged as record %d, has %d bytes from record %d", r.key, r.seq, len(found.Content), found.Seq)
		}
	}
}

// stopAndCheck ends the server, and compares the store with all receipts, including their roots.
func (s *zfsStore) stopAndCheck() {
	s.t.Helper()
	s.noError(s.server.Stop())
	s.expect(0, "", "check")
	s.noError(intact(s.dir, s.acknowledged()))
}
