package interop

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

const (
	smallDisk  = 24 << 20
	evictToken = "a-dummy-token-for-eviction"
	evictPlace = "s3://records/ledger"
)

// An evictingStore is a store whose archive is a versitygw.
type evictingStore struct {
	t      *testing.T
	bucket *versitygw
	dir    string // the working directory, which has the file "token"
	store  string
	url    string // while it is served
}

func newEvictingStore(t *testing.T, store string) *evictingStore {
	s := &evictingStore{t: t, bucket: startVersitygw(t), dir: t.TempDir(), store: store}
	s.bucket.createBucket(t, "records")
	sure(0, os.WriteFile(filepath.Join(s.dir, "token"), []byte(evictToken), 0o600))
	sure(0, os.WriteFile(filepath.Join(s.dir, "log.vkey"), []byte(s.run(0, "init")), 0o600))
	return s
}

func (s *evictingStore) command(args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = s.dir, append(s.bucket.env(), "HOME="+s.dir, "GRAVEN_STORE="+s.store, "AWS_MAX_ATTEMPTS=1")
	return cmd
}

// run runs a command that must end with an exit code. It returns its output, and its messages too unless the code is 0.
func (s *evictingStore) run(code int, args ...string) string {
	s.t.Helper()
	var out, messages bytes.Buffer
	cmd := s.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &messages
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("graven %q: %v, expected exit code %d\n%.500s%s", args, err, code, &out, &messages)
	}
	if code != 0 {
		out.Write(messages.Bytes())
	}
	return out.String()
}

func (s *evictingStore) expect(code int, text string, args ...string) {
	s.t.Helper()
	if out := s.run(code, args...); !strings.Contains(out, text) {
		s.t.Fatalf("graven %q printed %.500q, expected %q", args, out, text)
	}
}

// serve starts the server, and returns what stops it.
func (s *evictingStore) serve(flags ...string) (stop func()) {
	cmd := s.command(append([]string{"serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--token-file", "token"}, flags...)...)
	server := proctest.Start(s.t, cmd)
	stop = stopOnce(s.t, server)
	s.url = server.Fields(s.t, "url")["url"]
	return stop
}

// request returns the status 0 if the connection broke, as it may when an upload is refused.
func (s *evictingStore) request(method, key string, body []byte) (status int, answer []byte) {
	r := sure(http.NewRequest(method, s.url+"/values/main/"+key, bytes.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+evictToken)
	response, err := http.DefaultClient.Do(r)
	if err == nil {
		defer response.Body.Close()
		answer, err = io.ReadAll(response.Body)
	}
	if err != nil {
		return 0, []byte(err.Error())
	}
	return response.StatusCode, answer
}

// put writes a value. While the disk is full, it waits for an eviction.
func (s *evictingStore) put(key string, value []byte) {
	s.t.Helper()
	for deadline := time.Now().Add(proctest.Limit); ; time.Sleep(50 * time.Millisecond) {
		status, answer := s.request("PUT", key, value)
		if status/100 == 2 {
			return
		}
		if status != 0 && !bytes.Contains(answer, []byte("disk full")) || time.Now().After(deadline) {
			s.t.Fatalf("PUT %s: %d %s", key, status, answer)
		}
	}
}

// evictValue returns the value of a key. Those under small/ share a block.
func evictValue(key string) []byte {
	b := make([]byte, 2<<20)
	if strings.HasPrefix(key, "small/") {
		b = b[:20<<10]
	}
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(key))).Read(b) // it cannot fail
	return b
}

func freeBytes(dir string) int {
	var fs syscall.Statfs_t
	sure(0, syscall.Statfs(dir, &fs))
	return int(fs.Bavail) * int(fs.Bsize)
}

// mountTmpfs mounts a file system of size bytes until the test ends, or skips the test.
func mountTmpfs(t *testing.T, dir string, size int) {
	t.Helper()
	if err := syscall.Mount("graven-test", dir, "tmpfs", 0, fmt.Sprint("mode=755,size=", size)); err != nil {
		t.Skipf("a small disk needs the right to mount a tmpfs (CAP_SYS_ADMIN): %v", err)
	}
	t.Cleanup(func() { sure(0, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

func TestVaultFourTimesItsDisk(t *testing.T) {
	disk := t.TempDir()
	mountTmpfs(t, disk, smallDisk)
	s := newEvictingStore(t, filepath.Join(disk, "store"))
	s.run(0, "retention", "set", "main", "--keep", "1y")
	var keys []string
	for i := range 20 {
		key := fmt.Sprint("small/", i)
		sure(0, os.MkdirAll(filepath.Join(s.dir, "small"), 0o700))
		sure(0, os.WriteFile(filepath.Join(s.dir, key), evictValue(key), 0o600))
		keys = append(keys, key)
	}
	s.run(0, "import", "small", "--prefix", "small/")
	s.run(0, "snapshot", "make") // seals their block

	stop := s.serve(append(keyBackupFlags(), "--archive", evictPlace, "--archive-every", "100ms", "--evict-above", "4MiB")...)
	large := 0
	next := func() string { return fmt.Sprint("large/", large) }
	writeUpTo := func(size int) {
		for ; large*len(evictValue(next())) < size; large++ {
			s.put(next(), evictValue(next()))
			keys = append(keys, next())
		}
	}
	writeUpTo(2 * smallDisk)

	// During an outage the disk fills up. Writes resume by themselves afterwards.
	s.bucket.stop()
	if status, answer := s.request("GET", "large/0", nil); status != http.StatusServiceUnavailable || !bytes.Contains(answer, []byte("the archive is unavailable")) {
		t.Errorf("during an outage, a read gives %d %.200s", status, answer)
	}
	for ; ; large++ {
		if status, _ := s.request("PUT", next(), evictValue(next())); status/100 != 2 {
			break
		}
		keys = append(keys, next())
	}
	// Small writes and another program take the rest, before the checkpoint over the last write is published.
	for i := 0; ; i++ {
		if status, _ := s.request("PUT", fmt.Sprint("rest/", i), evictValue(fmt.Sprint("rest/", i))[:100<<10]); status/100 != 2 {
			break
		}
	}
	if err := os.WriteFile(filepath.Join(disk, "other"), make([]byte, smallDisk), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	s.bucket.start(t)
	writeUpTo(4 * smallDisk)

	for _, key := range keys {
		if status, got := s.request("GET", key, nil); status != http.StatusOK || !bytes.Equal(got, evictValue(key)) {
			t.Fatalf("GET %s: status %d and %d bytes that are not its value", key, status, len(got))
		}
	}
	// A check needs some space.
	for deadline := time.Now().Add(proctest.Limit); freeBytes(disk) < smallDisk/8 && time.Now().Before(deadline); {
		time.Sleep(50 * time.Millisecond)
	}
	stop()
	s.expect(0, "ok:", "check")

	s.bucket.stop()
	s.expect(5, "the archive is unavailable", "get", "small/3")
	s.expect(5, "the files on this disk are intact", "check")
	s.run(0, "prove", "small/3", "--out", "proof")
	s.run(0, "verify", "proof", "--vkey", "@log.vkey", "--value", "small/3")
}

func TestEvictAndRecallCommands(t *testing.T) {
	s := newEvictingStore(t, filepath.Join(t.TempDir(), "store"))
	value := evictValue("large")
	sure(0, os.WriteFile(filepath.Join(s.dir, "value"), value, 0o600))
	s.run(0, "put", "large", "value")
	s.expect(2, "requires --archive", "serve", "--evict-above", "0")
	s.expect(0, `"evicted":0,"freed":0`, "evict", evictPlace, "--above", "0", "-o", "json") // nothing locks the copy
	s.expect(0, "evicted=0", "evict", evictPlace, "--above", "3MiB", "--unlocked")
	s.expect(0, "evicted=1", "evict", evictPlace, "--above", "1MiB", "--unlocked")

	// The stub names a version, so a delete marker does not hide the block.
	stubs := sure(filepath.Glob(filepath.Join(s.store, "vaults/main/blocks/evicted/*.stub")))
	id := strings.TrimSuffix(filepath.Base(stubs[0]), ".stub")
	object := "/records/ledger/blocks/sealed/" + id[:2] + "/" + id + ".blk"
	if before, deleted := s.bucket.call(t, "HEAD", object, ""), s.bucket.call(t, "DELETE", object, ""); before.status != 200 || deleted.status != 204 {
		t.Fatalf("%s: HEAD gives %d, DELETE gives %d", object, before.status, deleted.status)
	}
	s.expect(0, string(value), "get", "large")
	s.run(0, "sync", s.store, "mirror")
	s.run(0, "backup", "--ledger-only", "backup")

	s.expect(0, "recalled=1", "recall")
	s.bucket.stop()
	s.run(0, "restore", "--ledger-only", "backup", "--store", "restored")
	for _, store := range []string{s.store, "mirror", "restored"} {
		s.expect(0, string(value), "get", "large", "--store", store)
	}
}
