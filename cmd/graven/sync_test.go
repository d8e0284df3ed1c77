package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/internal/tally"
	"graven/local"
)

// TestKillSync: kill -9 at several moments of syncs. The next sync goes on, nothing
// is lost or left over, and in the end the mirror has its source's bytes.
func TestKillSync(t *testing.T) {
	dir := sourceTree(t, 1500)
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	mustRun(t, from, "init")
	mustRun(t, from, "import", dir, "--prefix", "r/")
	kills, begun := 0, 0
	for wait := 4 * time.Millisecond; ; wait += min(wait/4, 8*time.Millisecond) { // a fast machine wants small steps
		cmd := command(t, to, "sync", from, to)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		timer := time.AfterFunc(wait, func() { _ = cmd.Process.Kill() })
		err := cmd.Wait()
		if !timer.Stop() && err != nil {
			kills++
			if _, err := os.Stat(filepath.Join(to, "vaults", "main")); err == nil {
				begun++
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		break
	}
	t.Logf("%d syncs were killed, %d of them with a mirror begun", kills, begun)
	if begun == 0 {
		t.Error("no sync was killed at work")
	}
	tally.Add(t, tally.Kills, kills)
	mustRun(t, to, "check")
	sameExport(t, to, dir, "r/")
	want, err := tree(filepath.Join(from, "vaults", "main"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := tree(filepath.Join(to, "vaults", "main"))
	if err != nil {
		t.Fatal(err)
	}
	for _, files := range []map[string]string{want, got} {
		for name := range files {
			for _, own := range []string{"wal/", "meta/host/", "meta/keys/priv/", "state/"} {
				if strings.HasPrefix(name, own) {
					delete(files, name)
				}
			}
		}
	}
	if why := differ(want, got); why != "" {
		t.Errorf("mirror and source differ: %s", why)
	}
}

// TestAdviceForDerivedData: what can be made again is not to be brought back from a copy.
func TestAdviceForDerivedData(t *testing.T) {
	a := &app{}
	derived := errors.Join(graven.ErrDamaged, graven.ErrDerived)
	if hint := a.hint(derived); code(derived) != exitDamage || hint != "" {
		t.Errorf("code %d, %q", code(derived), hint)
	}
	for want, findings := range map[string][]graven.Finding{
		"repair":  {{File: "tile/0/000"}, {File: "log/log-0000000000000000.jsonl"}},
		"rebuild": {{File: "tile/0/000"}, {File: "blocks/open/main-00000000.blk", Mended: true}},
	} {
		if hint := checkAdvice(findings, false); !strings.Contains(hint, "graven "+want) {
			t.Errorf("wanted %s: %q", want, hint)
		}
	}
}

// TestAdviceWithoutRoom: what is said of a transaction is not said of a sync.
func TestAdviceWithoutRoom(t *testing.T) {
	a := &app{}
	for what, err := range map[string]error{
		"sync": adviseSync(graven.ErrFull), "repair": repairAdvice(graven.ErrFull), "restore": restoreAdvice(graven.ErrFull),
		"backup": backupAdvice(graven.ErrFull, nil),
	} {
		if hint := a.hint(err); code(err) != exitUnavailable || strings.Contains(hint, "transaction") || strings.Contains(hint, "still good") {
			t.Errorf("%s: code %d, %q", what, code(err), hint)
		}
	}
}

// TestMistakesWithCopies: a slip is named with advice that can be followed, and makes no store.
func TestMistakesWithCopies(t *testing.T) {
	dir := t.TempDir()
	edge := filepath.Join(dir, "edge")
	vkey, _, _ := strings.Cut(mustRun(t, edge, "init"), "\n")
	logs := filepath.Join(dir, "logs")
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "stick"), 0o700), os.WriteFile(logs, fmt.Appendf(nil, "log %s\nquorum none\n", vkey), 0o600)); err != nil {
		t.Fatal(err)
	}
	witness, _, _ := startWitness(t, "--dir", filepath.Join(dir, "w"), "--logs", logs, "--name", "w.example/w")
	_, _ = witness.Process.Kill(), witness.Wait()
	if err := os.RemoveAll(filepath.Join(dir, "w", "logs")); err != nil {
		t.Fatal(err)
	}
	held, err := local.OpenForSync(t.Context(), filepath.Join(dir, "held"), graven.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	stranger := httptest.NewUnstartedServer(http.NotFoundHandler())
	stranger.Config.ErrorLog = log.New(io.Discard, "", 0)
	stranger.StartTLS()
	defer stranger.Close()
	const away = "http://127.0.0.1:1"
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"sync edge centre.example:7410", exitUsage, "begins with https://"},
		{"sync edge file:centre", exitUsage, "write ./file:centre"},
		{"sync edge centre.example --token-file token", exitUsage, "is for a server"},
		{"sync edge ./a:b", exitOK, "2 records"},
		{"sync edge " + away + "/log/a --vault main --as b --patience 1ms", exitUsage, "remove one of them"},
		{"sync " + away + "/log/a centre --vault b --patience 1ms", exitUsage, "remove one of them"},
		{"sync " + away + " centre --patience 1s", exitUnavailable, "trying again"},
		{"sync edge centre --server " + away, exitUsage, "as FROM or TO"},
		{"sync edge held --lock-wait 1ms", exitUnavailable, "use its URL"},
		{"sync edge files:centre", exitNotFound, "Mount the drive"},
		{"sync files:gone centre", exitNotFound, "Mount the drive"},
		{"sync files:stick second --vault main", exitOK, "has no delta"},
		{"sync edge " + strings.Replace(stranger.URL, "127.0.0.1", "localhost", 1), exitOther, "a host name that is listed in the server's certificate"},
		{"repair --from centre.example:7410", exitUsage, "begins with https://"},
		{"repair --from held", exitNotFound, "DIR/vaults/NAME"},
		{"repair --from " + stranger.URL, exitOther, "--server-ca"},
		{"repair --from " + away, exitUnavailable, "repair again"},
		{"witness --dir w --logs logs", exitDamage, "Never restore an older copy"},
	} {
		cmd := command(t, edge, strings.Fields(c.args)...)
		cmd.Dir = dir
		if said, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(said), c.want) {
			t.Errorf("%s: %v, %q; wanted code %d and %q", c.args, err, said, c.code, c.want)
		}
	}
	if made, _ := filepath.Glob(filepath.Join(dir, "*centre*")); len(made) > 0 {
		t.Errorf("it has made %v", made)
	}
}
