package interop

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	tlogs "github.com/transparency-dev/tessera"
	"github.com/transparency-dev/tessera/storage/posix"
	"golang.org/x/mod/sumdb/note"
)

// TestAuditTessera: our auditor follows the files of a log of Tessera, and finds one bit in an old entry.
func TestAuditTessera(t *testing.T) {
	skey, vkey, _ := note.GenerateKey(rand.Reader, "tessera.example/audited")
	signer, _ := note.NewSigner(skey)
	files, dir := filepath.Join(t.TempDir(), "log"), t.TempDir()
	driver, err := posix.New(t.Context(), posix.Config{Path: files})
	if err != nil {
		t.Fatal(err)
	}
	appender, shutdown, reader, err := tlogs.NewAppender(t.Context(), driver,
		tlogs.NewAppendOptions().WithCheckpointSigner(signer).WithCheckpointInterval(time.Second).WithBatching(100, 50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(http.FileServer(http.Dir(files)))
	defer web.Close()
	audit := func(code int, words string) {
		t.Helper()
		cmd := exec.Command(program, "audit", web.URL, "--dir", dir, "--vkey", vkey, "--depth", "probe", "--values", "all", "--once")
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), words) {
			t.Fatalf("%v, wanted %d and %q: %s", cmd.ProcessState, code, words, out)
		}
	}
	audit(0, "size=0 ")
	await := tlogs.NewPublicationAwaiter(t.Context(), reader.ReadCheckpoint, 50*time.Millisecond)
	for size := 1; size <= 600; size++ {
		if added := appender.Add(t.Context(), tlogs.NewEntry(fmt.Append(nil, size))); size%300 == 0 {
			if _, _, err := await.Await(t.Context(), added); err != nil {
				t.Fatal(err)
			}
			audit(0, fmt.Sprintf("size=%d ", size))
		}
	}
	if err := shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	name := filepath.Join(files, "tile", "entries", "000")
	bundle, err := os.ReadFile(name)
	if err == nil {
		bundle[len(bundle)-1] ^= 1
		err = os.WriteFile(name, bundle, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	audit(1, "record 255 ")
}
