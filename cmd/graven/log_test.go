package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestLogFilters(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newAuditedStore(t)
	s.put("alice", "a/1", "x") // record 2
	s.nextDay()
	s.put("bob", "b/1", "x", "a/2", "x") // 4
	s.put("", "a/1", "-")                // 6
	s.nextDay()
	s.put("alice", "b/1", "y")                       // 8
	setEnv(t, "GRAVEN_ACTOR", "somebody who writes") // never a filter
	for flags, want := range map[string]string{
		"":                                       "9 8 7 6 5 4 3 2 1 0",
		"--actor alice":                          "8 2",
		"--actor=":                               "6",
		"--actor ali":                            "",
		"--prefix a/":                            "6 4 2",
		"--prefix b64:Yi8=":                      "8 4",
		"--prefix a/ --actor alice":              "2",
		"--kind genesis,tx -n 9":                 "8 6 4 2 0",
		"--kind commit --no-commits":             "",
		"--no-commits --limit 2":                 "8 6",
		"--no-commits --from 3 -n 2":             "4 6",
		"--from 3 --to 5":                        "3 4 5",
		"--to 2":                                 "2 1 0",
		"--since 2026-03-02":                     "9 8 7 6 5 4",
		"--since 2026-03-02 --until 2026-03-02":  "7 6 5 4",
		"--since 2026-03-02T12:00:01Z":           "9 8",
		"--until 2026-03-01T12:00:00Z --kind tx": "2",
		"--until 2026-02-28":                     "",
		"--since 2026-03-04":                     "",
		"--since 36500d --until 3 --from 1":      "1 2 3",
		"--since 6 --from 2 --no-commits":        "6 8",
		"--follow --from 3 --to 6 --kind tx":     "4 6",
		"--follow --since 2026-03-02 -n 2":       "4 5",
		"--follow --until 2026-03-02 -n 1":       "7",
	} {
		words := append([]string{"log"}, strings.Fields(flags)...)
		if got := strings.Join(s.column("seq", words...), " "); got != want {
			t.Errorf("graven log %s: records %q, expected %q", flags, got, want)
		}
	}
	wantText(t, s.ask("log", "--actor", "bob", "--prefix", "a/"), "4        2026-03-02T12:00:00Z  tx        bob: put a/2 (1 bytes, version 1), and 1 more\n")
	wantText(t, s.ask("log", "--actor", "bob", "-o", "json"), s.ask("show", "4", "--raw")+"\n")

	for _, line := range []string{
		"log --kind txs", "log --kind=", "log --since=", "log --table=", "log --since yesterday", "log --from 5 --to 4",
		"log --since 2026-03-03 --until 2026-03-02", "show 2 --raw --all", "show 2 --raw -o csv", "diff a/ --table t --from 1",
		"reads --never --since 1h", "reads --receipt f --limit 1", "reads --summary --limit 1", "reads --limit -1", "reads k --prove d -o csv",
	} {
		if code, stdout, _ := runWords(t, append(strings.Fields(line), "--store", s.dir)...); code != cli.ExitUsage || stdout != "" {
			t.Errorf("graven %s: exit code %d and output %q, expected a usage error", line, code, stdout)
		}
	}
}

func TestLogPrefixInLargeTransaction(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	var pairs []string
	for i := range 60 {
		pairs = append(pairs, fmt.Sprint(i, "/", strings.Repeat("k", 900)), "")
	}
	s.put("", append(pairs, "needle", "")...)
	wantText(t, strings.Join(s.column("summary", "log", "--kind", "tx"), "\n"), "61 ops")
	wantText(t, strings.Join(s.column("summary", "log", "--prefix", "nee"), "\n"), "put needle (0 bytes, version 1), and 60 more")
}

// startFollow runs graven log --follow. next waits for a line, and stop sends a signal and returns the
// exit code.
func startFollow(t *testing.T, words ...string) (next func() string, stop func() int) {
	ctx, cancel := context.WithCancelCause(t.Context())
	r, w := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer w.Close()
		code <- runFor(ctx, t, append([]string{"log", "--follow"}, words...), strings.NewReader(""), w, t.Output())
	}()
	lines := bufio.NewScanner(r)
	next = func() string {
		lines.Scan()
		return lines.Text()
	}
	return next, func() int {
		cancel(cli.SignalError{Signal: syscall.SIGINT})
		_, _ = io.Copy(io.Discard, r)
		return <-code
	}
}

func TestFollowStoreAndServer(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	s.sql("CREATE TABLE t (id int PRIMARY KEY)")
	for i, place := range s.places() {
		s.put("ann", "older", "x")
		s.put("ann", "newest", "x")
		next, stop := startFollow(t, slices.Concat(place, []string{"--actor", "ann", "-n", "1"})...)
		wantParts(t, next(), "put newest")
		s.put("bob", "other", "x")
		s.sql(fmt.Sprintf("INSERT INTO t VALUES (%d)", i))
		wantParts(t, next(), fmt.Sprintf("INSERT t (id=%d)", i))
		if code := stop(); code != 130 {
			t.Errorf("%s: exit code %d after an interrupt", place[0], code)
		}
	}
}

// The follower is stuck in a write to its pipe while each writer runs, and the writers do not wait.
func TestFollowDoesNotBlockWriters(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	write := func(words ...string) {
		if code, _, stderr := runWords(t, append(words, "--store", store)...); code != cli.ExitOK {
			t.Fatalf("graven %s: exit code %d\n%s", words, code, stderr)
		}
	}
	write("init")
	next, stop := startFollow(t, "--store", store, "--from", "0")
	defer stop()
	wantParts(t, next(), "genesis")
	for _, key := range []string{"one", "two"} {
		write("put", key, "--lock-wait", "0s")
		wantParts(t, next(), "commit")
		wantParts(t, next(), "put "+key)
	}
}

func TestFollowEndsWhenThePipeCloses(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	for _, place := range s.places() {
		r, w, err := os.Pipe()
		s.check(err)
		s.check(r.Close())
		// No record matches, so no failed write tells the command.
		code := runFor(t.Context(), t, append([]string{"log", "--follow", "--actor", "nobody"}, place...), strings.NewReader(""), w, t.Output())
		if s.check(w.Close()); code != 141 {
			t.Errorf("%s: exit code %d", place[0], code)
		}
	}
}

func TestHistoryShowsTheActor(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	s.put("", "k", "")
	s.put("Ada L", "k", "-")
	s.put("evil\n", "k", "")
	const empty = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	wantText(t, s.ask("history", "k"), `6        3             0  2026-03-01T12:00:00Z  `+empty+`  "evil\n"
4        2             -  2026-03-01T12:00:00Z  deleted  Ada L
2        1             0  2026-03-01T12:00:00Z  `+empty+"\n")
	wantParts(t, s.ask("history", "k", "-o", "json"), `"actor":"evil\n"`, `"actor":"Ada L","deleted":true`, `"actor":""`)
}
