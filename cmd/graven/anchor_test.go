package main

import (
	"encoding/json"
	"fmt"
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
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// serveAnchoring serves a store that stamps and anchors, until the test ends.
func serveAnchoring(t *testing.T, s scratchStore) (url string, handler *server.Server) {
	store, err := local.Open(t.Context(), s.dir, base.Options{})
	cli.Must(err)
	service := anchors.NewService(anchors.Options{})
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{Jobs: []timestamps.Job{service.Job()}})
	handler, err = server.New(store, server.Options{Token: fixtureToken, Timestamps: schedule, Anchors: service})
	cli.Must(err)
	listening := httptest.NewServer(handler)
	t.Cleanup(func() {
		listening.Close()
		handler.Close()
		schedule.Close()
		cli.Must(store.Close())
	})
	return listening.URL, handler
}

func logKeyOf(s scratchStore) string {
	key, _, _ := strings.Cut(s.ok("", "key"), "\n")
	return key
}

// expectRun runs a command without a store, and returns its standard output.
func expectRun(t *testing.T, code int, text string, words ...string) string {
	t.Helper()
	got, stdout, stderr := runWords(t, words...)
	if got != code || !strings.Contains(stdout+stderr, text) {
		t.Errorf("graven %q: exit code %d, expected %d and %q in:\n%s%s", words, got, code, text, stdout, stderr)
	}
	return stdout
}

func TestStampedProof(t *testing.T) {
	t.Parallel()
	s, authority := newStampedStore(t)
	key, file := logKeyOf(s), filepath.Join(t.TempDir(), "a.proof")
	verify := func(code int, text string, more ...string) string {
		t.Helper()
		return expectRun(t, code, text, append([]string{"verify", file, "--vkey", key, "--subject", "a"}, more...)...)
	}
	s.ok("", "prove", "a", "--out", file)
	verify(cli.ExitDamage, "graven prove --stamped", "--tsa-root", authority.root)
	says(s, cli.ExitNotFound, "graven timestamp now", "prove", "a", "--stamped")
	says(s, cli.ExitNotFound, "graven anchor set", "prove", "a", "--anchored")
	s.ok("", "timestamp", "now")
	when := cli.FormatTime(stampStatusOf(s).Newest.Time)
	says(s, cli.ExitOK, "--tsa-root", "prove", "a", "--stamped", "--armor", "--cosigned", "--out", file)
	verify(cli.ExitOK, "in record 2, existed at "+when+" according to CN=Test authority.", "--tsa-root", authority.root)
	verify(cli.ExitOK, "the time of its newest commit", "--tsa-root", authority.root, "--max-age", "1d") // the stamp does not date it
	verify(cli.ExitDamage, "expected at most 1ns before", "--tsa-root", authority.root, "--max-age", "1ns")
	verify(cli.ExitDamage, "its time is not proven", "--tsa-root", newStampAuthority(t).root)
	verify(cli.ExitDamage, "graven prove --anchored", "--anchor-key", key)
	verify(cli.ExitUsage, "--anchor-key is empty", "--anchor-key", "")
	verify(cli.ExitUsage, "requires --anchor-key", "--anchor-clock")
	if out := verify(cli.ExitOK, "was not checked", "-o", "json"); !strings.Contains(out, `"stamp":{"checked":false}`) {
		t.Errorf("an unchecked stamp is shown as %s", out)
	}

	s.ok("", "key", "rotate")
	handover := saveFile(t, "handover", s.ok("", "key", "handover"))
	s.ok("", "prove", "a", "--stamped", "--out", file)
	verify(cli.ExitOK, "existed at "+when, "--tsa-root", authority.root, "--handover", handover)

	text, err := os.ReadFile(file)
	cli.Must(err)
	file = saveFile(t, "wrapped", string(text[:100])+"\n"+string(text[100:]))
	verify(cli.ExitDamage, "get the original")
}

func TestAnchorInAnotherVault(t *testing.T) {
	s, notary := newScratchStore(t), newScratchStore(t)
	key, notaryKey, file := logKeyOf(s), logKeyOf(notary), filepath.Join(t.TempDir(), "a.proof")
	notary.ok("", "retention", "set", "main", "--encrypt")
	var granted struct{ Token string }
	cli.Must(json.Unmarshal([]byte(notary.ok("", "grant", "acme", "--role", "append", "--prefix", "anchors/", "-o", "json")), &granted))
	url, _ := serveAnchoring(t, notary)
	set := []string{"anchor", "set", "--log", url, "--log-vault", "main", "--anchor-key", notaryKey}
	says(s, cli.ExitUnavailable, "GRAVEN_ANCHOR_TOKEN", set...)
	t.Setenv("GRAVEN_ANCHOR_TOKEN", granted.Token)
	says(s, cli.ExitUnavailable, "--log-vault", "anchor", "set", "--log", url, "--anchor-key", notaryKey)
	says(s, cli.ExitUsage, "--anchor-key", "anchor", "set", "--log", url, "--vkey", notaryKey)
	says(s, cli.ExitNotFound, "graven anchor set", "anchor", "now")
	s.ok("", set...)
	s.ok("value", "put", "a")
	says(s, cli.ExitNotFound, `"graven anchor now --store `, "prove", "a", "--anchored")
	before := time.Now()
	t.Setenv("GRAVEN_ANCHOR_TOKEN", "")
	says(s, cli.ExitOK, "anchored", "anchor", "now", "--anchor-token-file", saveFile(t, "token", "\ufeff"+granted.Token+"\r\n"))
	says(s, cli.ExitOK, "nothing new", "anchor", "now")
	says(s, cli.ExitOK, url, "anchor", "list", "-o", "csv")
	says(s, cli.ExitOK, "anchoring is off", "anchor", "off")
	s.ok("", "check")
	s.ok("", "prove", "a", "--anchored", "--out", file)

	verify := []string{"verify", file, "--vkey", key, "--anchor-key", notaryKey}
	expectRun(t, cli.ExitOK, "No time is proven", verify...)
	var answer struct{ Anchor struct{ Recorded time.Time } }
	cli.Must(json.Unmarshal([]byte(expectRun(t, cli.ExitOK, "that log's own claim", append(verify, "--anchor-clock", "-o", "json")...)), &answer))
	if at := answer.Anchor.Recorded; at.Before(before.Truncate(time.Second)) || at.After(time.Now()) {
		t.Errorf("the anchor is dated %v, but was made after %v", at, before)
	}
	expectRun(t, cli.ExitDamage, "anchor is not proven", "verify", file, "--vkey", key, "--anchor-key", key)
	if files := describeFiles(s.dir); strings.Contains(files, granted.Token) {
		t.Error("the token is in the store")
	}
}

func TestAnchoringThroughAServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, authority := newStampedStore(t)
	log, key, file := anchortest.New(t), logKeyOf(s), filepath.Join(t.TempDir(), "a.proof")
	var admin struct{ Token string }
	cli.Must(json.Unmarshal([]byte(s.ok("", "grant", "ann", "--role", "admin", "-o", "json")), &admin))
	s.ok("", "policy", "set", "--reads", "strict")
	url, handler := serveAnchoring(t, s)
	remote := func(code int, text string, words ...string) {
		t.Helper()
		expectRun(t, code, text, append(words, "--server", url, "--vkey", key)...)
	}
	awaitMetric := func(line string) {
		t.Helper()
		proctest.Eventually(t, func() error {
			w := httptest.NewRecorder()
			if handler.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil)); !strings.Contains(w.Body.String(), line+"\n") {
				return fmt.Errorf("the metrics lack %s", line)
			}
			return nil
		})
	}
	log.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/add" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return r.URL.Path == "/add"
	})
	set := []string{"anchor", "set", "--log", log.URL, "--anchor-key", log.Key}
	setEnv(t, "GRAVEN_TOKEN", admin.Token)
	remote(cli.ExitDenied, "server's own token", set...)
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	remote(cli.ExitOK, "anchoring in", set...)
	setEnv(t, "GRAVEN_TOKEN", admin.Token)
	remote(cli.ExitUnavailable, "status 503", "anchor", "now")
	awaitMetric(`graven_anchor_failing{vault="main"} 1`)
	remote(cli.ExitOK, "status 503", "anchor")
	remote(cli.ExitOK, "", "put", "b", authority.root)
	remote(cli.ExitNotFound, "graven anchor now", "prove", "a", "--anchored")

	log.Intercept(nil)
	remote(cli.ExitOK, "", "anchor", "set", "--every", "1s")
	awaitMetric(`graven_anchor_waiting_seconds{vault="main"} 0`)
	remote(cli.ExitOK, "as entry 3", "anchor", "list")
	remote(cli.ExitOK, "", "timestamp", "now")
	for _, subject := range [][]string{{"b"}, {"absent"}, {"--list", ""}} {
		remote(cli.ExitOK, "", append([]string{"prove", "--stamped", "--anchored", "--out", file}, subject...)...)
		expectRun(t, cli.ExitOK, "existed at", "verify", file, "--vkey", key, "--tsa-root", authority.root, "--anchor-key", log.Key)
	}
	expectRun(t, cli.ExitOK, "/timeproofs/main", "reads", "--server", url, "--trust-first-key", "-o", "json")
}

func TestAnchorLeavesTheStoreUnlocked(t *testing.T) {
	t.Parallel()
	s, log := newScratchStore(t), anchortest.New(t)
	s.ok("", "anchor", "set", "--log", log.URL, "--anchor-key", log.Key)
	log.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/add" {
			says(s, cli.ExitOK, "seq=", "put", "meanwhile", os.DevNull, "--lock-wait", "0s")
		}
		return false
	})
	s.ok("", "anchor", "now")
	says(s, cli.ExitOK, "waiting", "anchor", "status")
}
