package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/wire"
	"graven/internal/testkit/anchortest"
)

const fixtureToken = "0123456789abcdef0123456789abcdef"

// flagFixture is a folder with a store and a file of each kind that commands take.
type flagFixture string

func newFlagFixture(t *testing.T) flagFixture {
	dir := t.TempDir()
	save := func(name, text string) {
		name = filepath.Join(dir, name)
		cli.Must(os.MkdirAll(filepath.Dir(name), 0o700))
		cli.Must(os.WriteFile(name, []byte(text), 0o600))
	}
	s := scratchStore{t, filepath.Join(dir, "store")}
	do := func(line string) string { return s.ok("", strings.Fields(strings.ReplaceAll(line, "$D", dir))...) }
	save("secret", fixtureToken)
	save("value", "one\n")
	save("tree/file.txt", "two\n")
	save("ops", `{"op":"append","text":""}`)
	vkey := do("init")
	save("log.vkey", vkey)
	save("policy", "log "+vkey+"quorum none\n")
	save("ann.vkey", do("keygen ann --out $D/ann.skey"))
	for _, line := range []string{
		"put a $D/value", "put a $D/tree/file.txt", "put tree/gone $D/value", "grant ann --role read --cert ann", "snapshot make",
		"authority propose --out $D/proposal --add @$D/ann.vkey", "prove a --out $D/proof", "backup $D/backup --recovery-key " + recoveryPub,
		"restore $D/backup --store $D/restored --recovery-key " + recoveryKey, "cluster new $D/cluster --node n=127.0.0.1:1",
	} {
		do(line)
	}
	save("checkpoint", do("checkpoint"))
	copyPrivately(filepath.Join(dir, "keys"), filepath.Join(s.dir, "vaults/main/meta/keys/priv"))

	// The folder "kept" is the store with retention.
	copyPrivately(filepath.Join(dir, "kept"), s.dir)
	kept := scratchStore{t, filepath.Join(dir, "kept")}
	for _, line := range []string{
		"retention set people --encrypt", "retention set accounts --keep 1d --from-event", "hold place case --prefix tree/ --reason r",
		"put p $D/value --class people --data-subject ann", "keyring backup $D/keyring --recovery-key " + recoveryPub,
		"retention bind people --prefix bound/", "retention bind people --prefix bound/inner/", "put account $D/value --class accounts",
	} {
		kept.ok("", strings.Fields(strings.ReplaceAll(line, "$D", dir))...)
	}

	// The folder "stamped" is the store with time stamps.
	copyPrivately(filepath.Join(dir, "stamped"), s.dir)
	stamped, authority := scratchStore{t, filepath.Join(dir, "stamped")}, newStampAuthority(t)
	stamped.ok("", "timestamp", "set", "--tsa", authority.url, "--tsa-root", authority.root, "--every", "1d")
	stamped.ok("", "timestamp", "now")

	// The folder "anchored" is the store with an anchor.
	copyPrivately(filepath.Join(dir, "anchored"), s.dir)
	anchored, other := scratchStore{t, filepath.Join(dir, "anchored")}, anchortest.New(t)
	anchored.ok("", "anchor", "set", "--log", other.URL, "--anchor-key", other.Key)
	anchored.ok("", "anchor", "now")

	// The folder "merged" is the store with a merged write and a conflict. The folder "lane" has one more write.
	copyPrivately(filepath.Join(dir, "merged"), s.dir)
	merged, lane := scratchStore{t, filepath.Join(dir, "merged")}, scratchStore{t, filepath.Join(dir, "lane")}
	save("lane.vkey", lane.ok("", "lane", "init", "--home", merged.dir))
	lane.ok("lane", "put", "from-lane")
	lane.ok("lane", "put", "a")
	merged.ok("home", "put", "a")
	merged.ok("", "lane", "merge", lane.dir, "--vkey", filepath.Join(dir, "lane.vkey"))
	lane.ok("lane", "put", "later")
	scratchStore{t, filepath.Join(dir, "second")}.ok("", "lane", "init", "--home", merged.dir)
	conflict, _, _ := strings.Cut(strings.TrimPrefix(merged.ok("", "lane", "conflicts"), "conflict "), ":")
	save("conflict", conflict)

	// The folder "evented" is the store with an event that was sent twice, and a line of text.
	copyPrivately(filepath.Join(dir, "evented"), s.dir)
	scratchStore{t, filepath.Join(dir, "evented")}.ok(strings.Repeat(`{"id":1,"ts":1803910953}`+"\n", 2)+"2027-03-01T15:00:00Z text\n", "events", "add", "app")

	// The folder "served" becomes a store with recorded reads.
	copyPrivately(filepath.Join(dir, "unrecorded"), s.dir)
	do("policy set --reads strict")
	url, stop := serveFixture(t, dir)
	for _, key := range []string{"a", "tree/gone"} {
		words := []string{"get", key, "--server", url, "--vkey", strings.TrimSpace(vkey), "--token-file", filepath.Join(dir, "secret")}
		if code, _, stderr := runWords(t, words...); code != cli.ExitOK {
			t.Fatal(stderr)
		}
	}
	stop()
	cli.Must(os.RemoveAll(s.dir))
	cli.Must(os.Rename(filepath.Join(dir, "unrecorded"), s.dir))
	return flagFixture(dir)
}

func copyPrivately(to, from string) {
	cli.Must(filepath.WalkDir(from, func(name string, d fs.DirEntry, err error) error {
		cli.Must(err)
		target := to + strings.TrimPrefix(name, from)
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		b, err := os.ReadFile(name)
		cli.Must(err)
		return os.WriteFile(target, b, 0o600)
	}))
}

// varying matches what differs between two runs: times, ports, hashes, keys and ids.
var varying = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+Z?|127\.0\.0\.1(:|%3A)\d+|[A-Za-z0-9+/_=-]{22,}|[0-9a-f]{8,}|"size":\d+|[\d.]+ ?(KiB|[µm]?s)\b`)

// prepare copies into dir what a command needs of the fixture, and completes its sample.
func (f flagFixture) prepare(t *testing.T, dir, name, mode, sample string, flags []string) string {
	for _, needed := range regexp.MustCompile(`\$D/([\w.]+)`).FindAllStringSubmatch("$D/store $D/log.vkey "+sample+" "+strings.Join(flags, " "), -1) {
		if _, err := os.Stat(filepath.Join(string(f), needed[1])); err == nil {
			copyPrivately(filepath.Join(dir, needed[1]), filepath.Join(string(f), needed[1]))
		}
	}
	if name == "reads" {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "served"))
	}
	if slices.Contains([]string{"retention", "hold", "shred", "keyring"}, strings.Fields(name)[0]) {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "kept"))
	}
	if name == "vault remove" {
		scratchStore{t, filepath.Join(dir, "store")}.ok("", "vault", "close", "main")
	}
	if name == "retention approve" {
		scratchStore{t, filepath.Join(dir, "store")}.ok("", "retention", "approvers", "admin")
		if mode == "" && !strings.HasPrefix(strings.Join(flags, ""), "--actor") {
			sample += " --actor admin"
		}
	}
	if name == "evidence" || strings.HasPrefix(name, "timestamp") {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "stamped"))
	}
	if strings.HasPrefix(name, "anchor") {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "anchored"))
	}
	if strings.HasPrefix(name, "events") {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "evented"))
	}
	if strings.HasPrefix(name, "lane") {
		cli.Must(os.RemoveAll(filepath.Join(dir, "store")))
		copyPrivately(filepath.Join(dir, "store"), filepath.Join(string(f), "merged"))
		sample = strings.Replace(sample, "$CONFLICT", string(readFile(t, filepath.Join(string(f), "conflict"))), 1)
	}
	return sample
}

// outcome runs a command on a copy of the fixture, and describes all that it did.
func (f flagFixture) outcome(t *testing.T, name, mode, sample string, flags ...string) string {
	dir, err := os.MkdirTemp("", "flags") // short enough for a socket
	cli.Must(err)
	defer os.RemoveAll(dir)
	setEnv(t, "GRAVEN_LOG_KEY", "") // that of an earlier run names a folder that is gone
	sample = f.prepare(t, dir, name, mode, sample, flags)
	setEnv(t, "GRAVEN_STORE", filepath.Join(dir, "store"))
	setEnv(t, "XDG_STATE_HOME", filepath.Join(dir, "state"))
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	setEnv(t, "GRAVEN_LOG_KEY", "@"+filepath.Join(dir, "log.vkey"))
	if name == "reads" { // its log has another key
		setEnv(t, "GRAVEN_LOG_KEY", "")
		mode = strings.Replace(mode, "$URL", "$URL --trust-first-key", 1)
	}
	for ; len(flags) > 0 && strings.HasPrefix(flags[0], "GRAVEN_"); flags = flags[1:] { // variables, as before a command in a shell
		variable, value, _ := strings.Cut(flags[0], "=")
		setEnv(t, variable, value)
	}
	url, stop := "", func() string { return "" }
	if strings.Contains(mode+sample, "$URL") {
		url, stop = serveFixture(t, dir)
	}
	// Flags go after the sample's own, so that they replace them, but before a captured command.
	own, captured, _ := strings.Cut(sample, " -- ")
	for _, flag := range flags {
		flagName, _, _ := strings.Cut(flag, "=")
		own = regexp.MustCompile(flagName+` \S+`).ReplaceAllString(own, "")
	}
	words := slices.Concat(strings.Fields(name+" "+mode+" "+own), flags)
	if captured != "" {
		words = append(words, "--", captured)
	}
	statement := map[bool]string{true: "CREATE TABLE t (id int PRIMARY KEY); SELECT 1", false: "SELECT 1"}[mode == ""]
	for i := range words {
		words[i] = strings.NewReplacer("$D", dir, "$URL", url, "$SQL", statement, "$WRITE", "CREATE TABLE w (id int PRIMARY KEY)").Replace(words[i])
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stdout, stderr := &watchedOutput{}, &watchedOutput{}
	if slices.Contains([]string{"serve", "witness", "mirror", "signer"}, name) || slices.Contains(words, "--follow=true") {
		stdout.wrote = cancel // it has started, and would never end
	}
	code := runFor(ctx, t, words, strings.NewReader(""), stdout, stderr)
	said := regexp.MustCompile(`(?m)^time=.*\n`).ReplaceAllString(stderr.text.String(), "") // log lines, in any order
	all := fmt.Sprintf("exit code %d\nstdout: %s\nstderr: %s\n%s\n%s", code, &stdout.text, said, stop(), describeFiles(dir))
	return varying.ReplaceAllString(strings.ReplaceAll(all, dir, " D "), "…")
}

// describeFiles lists the files in dir, with the text of the logs.
func describeFiles(dir string) string {
	var lines []string
	cli.Must(filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		cli.Must(err)
		var text []byte
		if strings.HasSuffix(name, ".jsonl") || d.Name() == "new" && !d.IsDir() {
			text, err = os.ReadFile(name)
		}
		if name != dir {
			lines = append(lines, varying.ReplaceAllString(d.Name()+" "+string(text), "…"))
		}
		return err
	}))
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// serveFixture serves a second copy of the store. The function stop returns the kinds of requests
// that were made.
func serveFixture(t *testing.T, dir string) (url string, stop func() string) {
	copyPrivately(filepath.Join(dir, "served"), filepath.Join(dir, "store"))
	store, err := local.Open(t.Context(), filepath.Join(dir, "served"), base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	cli.Must(err)
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{})
	handler, err := server.New(store, server.Options{Token: fixtureToken, SQLSession: fixtureSession, Timestamps: schedule, Anchors: anchors.NewService(anchors.Options{})})
	cli.Must(err)
	var mu sync.Mutex
	seen := map[string]bool{}
	listening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body []byte
		if !strings.HasPrefix(r.URL.Path, "/graven.") { // those are binary, and show in the log
			body, _ = io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		uri := r.URL.RequestURI()
		if session, _, found := strings.Cut(uri, "/sessions/"); found { // its id is random, and its writes show in the log
			uri, body = session, nil
		}
		mu.Lock()
		seen[fmt.Sprintln(r.Method, uri, r.Header["Graven-Consistency"], r.Header["Graven-Purpose"], r.Header["Graven-Case"], string(body))] = true
		mu.Unlock()
		if strings.HasPrefix(r.URL.Path, "/cluster") { // enough of a node for the cluster commands
			fmt.Fprintf(w, `{"nodes":[{"id":1,"name":"n"}],"vaults":[{"name":"main"}],"self":{"id":2,"name":"m","address":"127.0.0.1:2"},"membership":%s}`, membershipOf(dir))
			return
		}
		handler.ServeHTTP(w, r)
	}))
	return listening.URL, func() string {
		listening.Close()
		handler.Close()
		schedule.Close()
		cli.Must(store.Close())
		return strings.Join(slices.Sorted(maps.Keys(seen)), "")
	}
}

// membershipOf returns what a node says that trusts the fixture's authority.
func membershipOf(dir string) []byte {
	membership := map[string]any{}
	ticket, _ := os.ReadFile(filepath.Join(dir, "cluster/authority/cluster.json")) // other fixtures have no cluster
	text, _ := os.ReadFile(filepath.Join(dir, "cluster/authority/ca.pem"))
	if block, _ := pem.Decode(text); block != nil {
		cert, err := x509.ParseCertificate(block.Bytes)
		cli.Must(errors.Join(err, json.Unmarshal(ticket, &membership)))
		membership["authorities"] = []any{cert.PublicKey}
	}
	said, err := json.Marshal(membership)
	cli.Must(err)
	return said
}

// fixtureSession is the [server.Options.SQLSession] of serveFixture, for a caller who may write all tables.
func fixtureSession(ctx context.Context, guest *server.Guest, conn net.Conn) {
	wire.New(wire.Options{Logger: slog.Default()}).ServeTunnel(ctx, conn, guest.Vault(), func() (*wire.Guest, error) {
		v, actor, _, err := guest.EnterTables(ctx, true)
		if err != nil {
			return nil, err
		}
		db, err := sql.Open(sql.Vault{Vault: v}, sql.Options{Rand: rand.Reader, Now: time.Now, Name: guest.Vault()})
		return &wire.Guest{DB: db, Actor: actor, May: func(context.Context, sql.Need) error { return nil }}, err
	})
}
