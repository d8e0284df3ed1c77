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

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestKillSync: kill -9 at several moments of syncs. The next sync goes on, nothing
// is lost or left over, and in the end the mirror has its source's bytes.
func TestKillSync(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := sourceTree(t, 1500)
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	mustRun(t, from, "init")
	mustRun(t, from, "import", dir, "--prefix", "r/")
	kills, begun := 0, 0
	killed := func() {
		kills++
		if _, err := os.Stat(filepath.Join(to, "vaults", "main")); err == nil {
			begun++
		}
	}
	for _, at := range []string{".", "vaults/*", "vaults/main"} {
		if killAt(t, command(t, to, "sync", from, to), filepath.Join(to, at)) {
			killed()
		}
	}
	// The steps grow with the wait, so that a slow machine needs only a few more of them.
	for wait := 4 * time.Millisecond; ; wait += wait / time.Duration(tally.Cases(3, 8, 16)) {
		cmd := proctest.Start(t, command(t, to, "sync", from, to))
		timer := time.AfterFunc(wait, cmd.Kill)
		err := cmd.Wait()
		if !timer.Stop() && err != nil {
			killed()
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

// TestMistakesWithCopies: a slip is named with advice that can be followed, and makes no store.
func TestMistakesWithCopies(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := t.TempDir()
	edge := filepath.Join(dir, "edge")
	vkey, _, _ := strings.Cut(mustRun(t, edge, "init"), "\n")
	logs := filepath.Join(dir, "logs")
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "stick"), 0o700), os.WriteFile(logs, fmt.Appendf(nil, "log %s\nquorum none\n", vkey), 0o600)); err != nil {
		t.Fatal(err)
	}
	witness, _, _ := startWitness(t, "--dir", filepath.Join(dir, "w"), "--logs", logs, "--name", "w.example/w")
	witness.Kill()
	if err := os.RemoveAll(filepath.Join(dir, "w", "logs")); err != nil {
		t.Fatal(err)
	}
	held, err := local.OpenForSync(t.Context(), filepath.Join(dir, "held"), base.Options{})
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
		{"sync edge centre.example:7410", cli.ExitUsage, "begins with https://"},
		{"sync edge file:centre", cli.ExitUsage, "write ./file:centre"},
		{"sync edge centre.example --token-file token", cli.ExitUsage, "is for a server"},
		{"sync edge ./a:b", cli.ExitOK, "2 records"},
		{"sync edge " + away + "/log/a --vault main --as b --patience 1ms", cli.ExitUsage, "remove one of them"},
		{"sync " + away + "/log/a centre --vault b --patience 1ms", cli.ExitUsage, "remove one of them"},
		{"sync " + away + " centre --patience 1s", cli.ExitUnavailable, "trying again"},
		{"sync edge centre --server " + away, cli.ExitUsage, "as FROM or TO"},
		{"sync edge held --lock-wait 1ms", cli.ExitUnavailable, "use its URL"},
		{"sync edge files:centre", cli.ExitNotFound, "Mount the drive"},
		{"sync files:gone centre", cli.ExitNotFound, "Mount the drive"},
		{"sync files:stick second --vault main", cli.ExitOK, "has no delta"},
		{"sync edge " + strings.Replace(stranger.URL, "127.0.0.1", "localhost", 1), cli.ExitOther, "a host name that is listed in the server's certificate"},
		{"repair --from centre.example:7410", cli.ExitUsage, "begins with https://"},
		{"repair --from held", cli.ExitNotFound, "DIR/vaults/NAME"},
		{"repair --from " + stranger.URL, cli.ExitOther, "--server-ca"},
		{"repair --from " + away, cli.ExitUnavailable, "repair again"},
		{"witness --dir w --logs logs", cli.ExitDamage, "Never restore an older copy"},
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
