package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"graven/cmd/graven/internal/cli"
)

// TestProofOfReadsHasFailedQueries: the saved report of a key has a query whose error quoted a value. The proofs that
// earlier releases saved keep their numbers, and say that they do not cover it.
func TestProofOfReadsHasFailedQueries(t *testing.T) {
	t.Parallel()
	store, dir := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "report")
	mustRun(t, store, "init")
	mustRun(t, store, "sql", "CREATE TABLE a (name text PRIMARY KEY); INSERT INTO a VALUES ('ada')")
	mustRun(t, store, "policy", "set", "--reads", "strict", "--purpose", "wanted")
	address, kill := serveSQL(t, store)
	defer kill()
	c, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "SELECT set_config('graven.purpose', $1, false)", "care"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "SELECT name::int FROM a"); err == nil || !strings.Contains(err.Error(), "ada") {
		t.Fatalf("expected an error with the value: %v", err)
	}
	kill()
	mustRun(t, store, "reads", "k", "--prove", dir)
	vkey, _, _ := strings.Cut(mustRun(t, store, "--vault", "main.reads", "key"), "\n")
	for _, p := range []struct{ file, key, says string }{
		{"0001.proof", "key/k", "does not cover queries that sent data and then failed"},
		{"0004.proof", "log", "does not cover queries that sent data and then failed"},
		{"0006.proof", "ahead", "never been written"},
		{"0007.proof", "elsewhere", "(1 in total)"},
	} {
		if said := mustRun(t, store, "verify", filepath.Join(dir, p.file), "--vkey", vkey, "--subject", "history:"+p.key); !strings.Contains(said, p.says) {
			t.Errorf("%s lacks %q:\n%s", p.file, p.says, said)
		}
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all []byte
	for _, f := range files {
		all = append(all, readFile(t, filepath.Join(dir, f.Name()))...)
	}
	if strings.Count(string(all), `"purpose":"care"`) != 2 || !strings.Contains(string(all), `"outcome":"22P02"`) {
		t.Errorf("expected both events with their purpose:\n%s", all)
	}
}

// TestReadsNamesUnrecordedPeriods: "no reads" must not pass for the truth about a time that has no records.
func TestReadsNamesUnrecordedPeriods(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, backup, restored := filepath.Join(dir, "store"), filepath.Join(dir, "backup"), filepath.Join(dir, "restored")
	expect := func(store, want string, warnings int, args ...string) {
		t.Helper()
		var out, talked watchedOutput
		code := runApp(t.Context(), &cli.App{Out: &out, Err: &talked, Conf: cli.Config{Env: cli.Env{"GRAVEN_STORE": store}}}, append([]string{"reads"}, args...))
		if code != 0 || !strings.Contains(talked.String(), want) || strings.Count(talked.String(), "warning:") != warnings {
			t.Errorf("reads %s: exit code %d; expected %q and %d warnings in:\n%s", args, code, want, warnings, talked.String())
		}
	}
	mustRun(t, store, "init")
	mustRun(t, store, "policy", "set", "--reads", "strict")
	address, kill := serveSQL(t, store)
	defer kill()
	c, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Fatal(err)
	}
	kill()
	expect(store, "not recorded before", 0, "--by", "ann")
	mustRun(t, store, "policy", "set", "--reads", "off")
	expect(store, "not been recorded since", 1, "k")
	mustRun(t, store, "put", "old/k", saveFile(t, "value", "v"))
	mustRun(t, store, "policy", "set", "--reads", "strict")
	mustRun(t, store, "put", "new/k", saveFile(t, "value", "v"))
	if got := mustRun(t, store, "reads", "--never", "--prefix", "new/"); got != "new/k\n" {
		t.Errorf("for a key that is younger than the periods, --never gives %q", got)
	}
	for output, want := range map[string]string{"text": "unrecorded: reads were not recorded between", "json": `"cause":"off"`, "csv": "old/k,reads were not recorded between"} {
		if got := mustRun(t, store, "reads", "--never", "-o", output); !strings.Contains(got, want) || strings.Contains(got, "recorded before") {
			t.Errorf("--never gives %q, expected %q", got, want)
		}
	}
	expect(store, "not recorded between", 1, "k", "--prove", filepath.Join(dir, "report"))
	expect(store, "no matching reads", 0, "--until", "2001-01-01")
	mustRun(t, store, "backup", backup, "--recovery-key", recoveryPub)
	mustRun(t, restored, "restore", "--recovery-key", recoveryKey, backup)
	mustRun(t, restored, "adopt", "--new-origin", "--reason", "fire")
	expect(restored, "may be missing", 2, "k")
}
