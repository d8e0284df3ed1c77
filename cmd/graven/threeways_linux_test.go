package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/proof"
	"graven/internal/server/storesocket"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/util/platform"
)

const rootUser, ownerUser, otherUser = 0, 61001, 61002

// stopsTheServer lists the commands that need the store's files to themselves.
const stopsTheServer = "rebuild, repair, recall, key encrypt, key decrypt, keyring restore, keyring rotate, serve, lane merge, lane resolve"

// moreSamples are calls that flagSamples lacks, because their flags change how a command reaches the store.
var moreSamples = map[string][]string{
	"put":               {"a $D/value --actor ann", "a $D/value --actor ann --sign $D/ann.skey", "a $D/value --vault absent", "a $D/value --vault main.reads"},
	"sql":               {"$SQL --actor ann"},
	"hold place":        {"new --key a --reason r --actor ann"},
	"grant":             {"bob --s3 --role read"},
	"authority propose": {"--out $D/new --new-keys"},
}

// differences are the parts of the output that may rightly differ.
var differences = map[string]*regexp.Regexp{
	"status":            regexp.MustCompile(`(?m)^(safeguard|scrub) .*\n|--(store|server) .*`),
	"timestamp set":     regexp.MustCompile(`size=\d+`),
	"anchor set":        regexp.MustCompile(`size=\d+`),
	"authority propose": regexp.MustCompile(`(?m)^(authority\+log|cosigner) .*\n`), // new keys come in any order
}

// refusals lists the other commands that a running server refuses, each with a part of its advice.
var refusals = map[string]string{"retention approve": "use their token"}

// generatedID is the idempotency id that a client gives a write without one.
var generatedID = regexp.MustCompile(`"id":"[^"]*"`)

// ownedFolder is a folder of ownerUser, with a store.
type ownedFolder struct {
	t            *testing.T
	dir, program string
}

// programForAll returns the command at a path that every user can reach.
func programForAll(t *testing.T) string {
	if os.Geteuid() != rootUser {
		t.Skip("it needs root, to act as other users")
	}
	self, err := exec.LookPath("graven")
	cli.Must(err)
	program := filepath.Join(folderForAll(t), "graven")
	// Not from this process: a child that another test forks would keep the file open for writing, and so from running.
	cli.Must(exec.Command("install", "-m", "755", self, program).Run())
	return program
}

func folderForAll(t *testing.T) string {
	dir, err := os.MkdirTemp("", "ways")
	cli.Must(err)
	t.Cleanup(func() { cli.Must(os.RemoveAll(dir)) })
	cli.Must(os.Chmod(dir, 0o755))
	return dir
}

func (f ownedFolder) giveToOwner() {
	cli.Must(filepath.WalkDir(f.dir, func(name string, _ fs.DirEntry, err error) error {
		cli.Must(err)
		return os.Chown(name, ownerUser, ownerUser)
	}))
}

func (f ownedFolder) command(user uint32, words ...string) *exec.Cmd {
	cmd := exec.Command(f.program, words...)
	cmd.Dir, cmd.WaitDelay = f.dir, proctest.Limit
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GRAVEN_STORE=" + f.dir + "/store", fmt.Sprintf("XDG_STATE_HOME=%s/state%d", f.dir, user), "GRAVEN_LOCK_WAIT=10ms"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	return cmd
}

func (f ownedFolder) run(user uint32, words ...string) (code int, stdout, stderr string) {
	var out, said bytes.Buffer
	cmd := f.command(user, words...)
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := cmd.Run(); cmd.ProcessState == nil {
		f.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), said.String()
}

func (f ownedFolder) ok(words ...string) string {
	f.t.Helper()
	code, stdout, stderr := f.run(ownerUser, words...)
	if code != cli.ExitOK {
		f.t.Fatalf("graven %s: exit code %d: %s", strings.Join(words, " "), code, stderr)
	}
	return stdout
}

func (f ownedFolder) serve(flags ...string) (*proctest.Process, serving) {
	var s serving
	p := proctest.Start(f.t, f.command(ownerUser, append([]string{"serve", "--listen", "127.0.0.1:0", "--drain", "0s", "-o", "json"}, flags...)...))
	p.Decode(f.t, &s)
	return p, s
}

// result is what a command has done, without what differs between any two runs.
type result struct {
	code             int
	stdout, ops, why string
}

// try runs a sample on a fresh copy of the fixture, and then checks that the owner can still use the store.
func (f flagFixture) try(t *testing.T, program, name, sample string, user uint32, served bool) result {
	at := ownedFolder{t, folderForAll(t), program}
	sample = f.prepare(t, at.dir, name, "", sample, nil)
	at.giveToOwner()
	words := strings.Fields(name + " " + sample)
	for i := range words {
		words[i] = strings.NewReplacer("$D", at.dir, "$SQL", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7); SELECT id FROM t").Replace(words[i])
	}
	var server *proctest.Process
	if served {
		server, _ = at.serve()
	}
	var r result
	r.code, r.stdout, r.why = at.run(user, words...)
	_, r.ops, _ = at.run(ownerUser, "log", "-o", "json") // at once: it must not lag behind the server
	r.ops = generatedID.ReplaceAllString(r.ops, "")
	for _, text := range []*string{&r.stdout, &r.ops, &r.why} {
		*text = varying.ReplaceAllString(strings.ReplaceAll(*text, at.dir, " D "), "…")
	}
	if served {
		if err := server.Stop(); err != nil {
			t.Errorf("the server: %v\n%s", err, server.Logged())
		}
	}
	cli.Must(filepath.Walk(filepath.Join(at.dir, "store"), func(path string, info fs.FileInfo, err error) error {
		cli.Must(err)
		if uid, _, _ := platform.Owner(info); uid != ownerUser {
			t.Errorf("user %d has left %s to user %d", user, path, uid)
		}
		return nil
	}))
	if name != "vault remove" && name != "key encrypt" { // after those, there is no vault, or it needs a passphrase
		at.ok("snapshot", "list")
		at.ok("check", "--quick")
	}
	return r
}

// TestThreeWays runs each command as the store's owner, as the owner beside a server, and as root.
func TestThreeWays(t *testing.T) {
	tally.FromCI(t)
	program, fixture := programForAll(t), newFlagFixture(t)
	cli.Must(os.WriteFile(filepath.Join(string(fixture), "rows.csv"), []byte("id,name\n1, a\n2,a\n"), 0o600))
	for _, cmd := range runnableCommands() {
		name := commandName(cmd)
		if use, _ := flagUseOf(cmd); !listsFlag(use.always+" "+use.local, "store") && name != "lane merge" && name != "lane resolve" {
			continue
		}
		if name == "evict" || name == "ingest" || name == "cluster recover" {
			continue // they need a bucket, another database or a cluster
		}
		samples := slices.Concat(flagSamples[name], moreSamples[name])
		if name == "lane refresh" { // the lane's own home is not among the files that its owner can read
			samples = []string{"--store $D/lane --home $D/store"}
		}
		for flag, value := range map[string]string{"dry-run": "", "propose": "$D/new"} {
			if cmd.Flags().Lookup(flag) != nil && name != "adopt" {
				samples = append(samples, samples[0]+" --"+flag+" "+value)
			}
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, sample := range slices.DeleteFunc(samples, func(s string) bool { return strings.Contains(s, "$URL") }) {
				compareWays(t, name, sample, func(user uint32, served bool) result { return fixture.try(t, program, name, sample, user, served) })
			}
		})
	}
}

func compareWays(t *testing.T, name, sample string, try func(user uint32, served bool) result) {
	if slices.Contains(strings.Split(stopsTheServer, ", "), name) {
		if r := try(ownerUser, true); r.code != cli.ExitUnavailable || !strings.Contains(strings.ToLower(r.why), "stop ") {
			t.Errorf("%s beside a server: exit code %d, and no advice to stop the server: %s", sample, r.code, r.why)
		}
		if name == "serve" { // it would never end
			return
		}
	}
	alone := try(ownerUser, false)
	others := map[string]result{"as root": try(rootUser, false)}
	if !slices.Contains(strings.Split(stopsTheServer, ", "), name) {
		others["beside a server"] = try(ownerUser, true)
	}
	wakesTheServer := name == "timestamp set" || name == "anchor set" // which may add a record at once
	for way, r := range others {
		if advice := refusals[name]; advice != "" && way != "as root" && r.code == cli.ExitDenied && strings.Contains(r.why, advice) {
			continue
		}
		want := alone
		if differs := differences[name]; differs != nil {
			r.stdout, want.stdout = differs.ReplaceAllString(r.stdout, ""), differs.ReplaceAllString(want.stdout, "")
		}
		if r.code != want.code || r.stdout != want.stdout {
			t.Errorf("%s\nalone: exit code %d\n%s%s\n%s: exit code %d\n%s%s", sample, want.code, want.stdout, want.why, way, r.code, r.stdout, r.why)
		} else if r.ops != want.ops && !(wakesTheServer && strings.HasSuffix(r.ops, want.ops)) {
			t.Errorf("%s: the log ends differently\nalone: %s\n%s: %s", sample, newest(want.ops), way, newest(r.ops))
		}
	}
}

func newest(log string) string { return log[:min(len(log), 1200)] }

func newOwnedStore(t *testing.T) ownedFolder {
	f := ownedFolder{t, folderForAll(t), programForAll(t)}
	cli.Must(os.WriteFile(filepath.Join(f.dir, "value"), []byte("one\n"), 0o644))
	cli.Must(os.WriteFile(filepath.Join(f.dir, "secret"), []byte(fixtureToken), 0o600))
	f.giveToOwner()
	f.ok("init")
	return f
}

func TestSocketServesOnlyTheOwner(t *testing.T) {
	t.Parallel()
	f := newOwnedStore(t)
	f.serve()
	if code, _, stderr := f.run(rootUser, "put", "by-root", "value"); code != cli.ExitOK {
		t.Errorf("root: %s", stderr)
	}
	noteFile := filepath.Join(f.dir, "store", storesocket.NoteFile)
	if info, err := os.Stat(noteFile); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the note: %v, %v", info, err)
	}

	cli.Must(os.Chmod(noteFile, 0o644)) // even the token does not help another user
	if code, _, stderr := f.run(otherUser, "put", "by-other", "value"); code == cli.ExitOK {
		t.Errorf("another user has written: %s", stderr)
	}

	var note struct{ Address string }
	cli.Must(json.Unmarshal(readFile(t, noteFile), &note))
	c, err := net.Dial("unix", note.Address)
	cli.Must(err)
	defer c.Close()
	fmt.Fprint(c, "PUT /values/main/no-token HTTP/1.0\r\nContent-Length: 1\r\n\r\nx")
	if answer, _ := io.ReadAll(c); !bytes.HasPrefix(answer, []byte("HTTP/1.0 401")) {
		t.Errorf("a process that has not read the store gets %q", answer)
	}

	copyPrivately(filepath.Join(f.dir, "copy"), filepath.Join(f.dir, "store"))
	if _, err := storesocket.Find(t.Context(), filepath.Join(f.dir, "copy"), ""); err == nil {
		t.Error("a copy of the store leads to the original's server")
	}
	if keys := f.ok("list"); strings.Count(keys, "\n") > 2 || !strings.Contains(keys, "by-root") || strings.Contains(keys, "by-other") {
		t.Errorf("the vault has:\n%s", keys)
	}
}

func TestSocketKeepsTheServersRules(t *testing.T) {
	t.Parallel()
	f := newOwnedStore(t)
	f.ok("policy", "set", "--reads", "strict", "--purpose", "wanted")
	token := strings.TrimSpace(f.ok("grant", "carol", "--role", "admin"))
	server, s := f.serve()
	if status := f.ok("status", "--check"); strings.Contains(status, "only the server knows") {
		t.Errorf("status has not asked the server:\n%s", status)
	}
	if vaults := f.ok("vault", "list"); strings.Contains(vaults, "main.reads") {
		t.Error("a local status was recorded as a read")
	}
	f.ok("put", "a", "value", "--actor", "bob")
	f.ok("hold", "place", "case", "--key", "a", "--reason", "r")
	f.ok("retention", "approvers", "carol")
	for _, line := range []string{
		"hold release case --reason r --actor bob",
		"retention approve release hold/case --actor carol",
		"grant carol --role admin --actor carol",
		"grant carol --role admin",
	} {
		if code, _, stderr := f.run(ownerUser, strings.Fields(line)...); code != cli.ExitDenied {
			t.Errorf("%s: exit code %d: %s", line, code, stderr)
		}
	}
	approve := f.command(ownerUser, "retention", "approve", "release", "hold/case", "--server", s.URL, "--trust-first-key", "--read-for", "an approval")
	approve.Env = append(approve.Env, "GRAVEN_TOKEN="+token)
	if out, err := approve.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	f.ok("hold", "release", "case", "--reason", "r", "--actor", "bob")

	f.ok("export", "tree")
	f.ok("import", "tree", "--prefix", "tree/")
	if _, _, said := f.run(ownerUser, "import", "tree", "--prefix", "tree/"); !strings.Contains(said, "imported 0 files, 1 unchanged") {
		t.Errorf("the second import says: %s", said)
	}
	f.ok("sql", "CREATE TABLE t (id int PRIMARY KEY); SELECT * FROM t", "--actor", "bob")
	if reads := f.ok("reads"); !strings.Contains(reads, "admin") || strings.Contains(reads, "bob") {
		t.Errorf("reads through the socket are not recorded as those of the server's own token:\n%s", reads)
	}

	for _, line := range []string{"vault create new --passphrase-file secret", "key rotate --passphrase-file secret", "retention set c --encrypt --master-key-file secret"} {
		if code, _, stderr := f.run(ownerUser, strings.Fields(line)...); code != cli.ExitUnavailable || !strings.Contains(stderr, "was not given a") {
			t.Errorf("%s makes unprotected keys: exit code %d: %s", line, code, stderr)
		}
	}

	server.Kill() // its note stays
	if code, stdout, _ := f.run(ownerUser, "status", "--check"); code != cli.ExitUnavailable || !strings.Contains(stdout, "has crashed") {
		t.Errorf("after a crash, status exits with %d:\n%s", code, stdout)
	}
	f.ok("put", "after-crash", "value")
	server, _ = f.serve("--rate", "0.01") // it does not limit the owner
	f.ok("put", "after-restart", "value")
	stop := fmt.Sprintf("kill %d; while [ -e store/%s ]; do sleep 0.05; done", server.Process.Pid, storesocket.NoteFile)
	f.ok("capture", "run", "--lock-wait", "1m", "--", "sh", "-c", stop) // it begins through the server, and ends without
	cli.Must(server.Wait())
	if _, err := os.Stat(filepath.Join(f.dir, "store", storesocket.NoteFile)); err == nil {
		t.Error("the note outlives its server")
	}
}

func TestSocketOfEachNode(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := newMachines(t, "a", "b", "c")
	for name := range m.nodes {
		node := scratchStore{t, m.path("store-" + name)}
		node.ok(name, "put", "by-"+name, "--actor", "ann")
		if got := node.ok("", "get", "by-"+name); got != name {
			t.Errorf("node %s reads %q after its own write", name, got)
		}
		if got := m.ask("a", "history", "by-"+name, "--vkey", m.vkey); !strings.Contains(got, "ann") {
			t.Errorf("the write at node %s has lost its actor:\n%s", name, got)
		}
		node.ok("", "sql", "CREATE TABLE "+name+" (id int PRIMARY KEY)")
		node.ok("", "sql", "SELECT * FROM "+name)
	}
}

func TestCaptureLeavesNoClearCopyOfAnUnconfirmedWrite(t *testing.T) {
	t.Parallel()
	f := newOwnedStore(t)
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	witness, err := proof.GenerateKeys("witness.test", rand.Reader)
	cli.Must(err)
	policy := fmt.Sprintf("witness w %s %s\nquorum w\n", witness.Cosigner.VKey, down.URL)
	cli.Must(os.WriteFile(filepath.Join(f.dir, "policy"), []byte(policy), 0o644))
	f.ok("retention", "set", "people", "--encrypt")
	f.ok("witnesses", "set", "policy", "--wait=1ms")
	f.serve()
	cmd := f.command(ownerUser, "capture", "run", "--class", "people", "--data-subject", "ann", "--", "cat", "value")
	cmd.Env = append(cmd.Env, "TMPDIR="+f.dir)
	if said, _ := cmd.CombinedOutput(); !bytes.Contains(said, []byte("may not be recorded")) {
		t.Errorf("capture says: %s", said)
	}
	kept, _ := filepath.Glob(filepath.Join(f.dir, "graven-capture-*", "stdout*"))
	if len(kept) != 1 || bytes.Equal(readFile(t, kept[0]), []byte("one\n")) {
		t.Errorf("expected one encrypted copy of the output, found %q", kept)
	}
}

func TestStatusShowsABrokenListOfEdges(t *testing.T) {
	t.Parallel()
	f := newOwnedStore(t)
	edges := filepath.Join(f.dir, "edges")
	cli.Must(os.WriteFile(edges, nil, 0o644))
	f.serve("--edges", edges)
	f.ok("status", "--check")
	cli.Must(os.WriteFile(edges, []byte("garbage\n"), 0o644))
	if code, stdout, _ := f.run(ownerUser, "status", "--check"); code != cli.ExitUnavailable || !strings.Contains(stdout, "all edges are refused") {
		t.Errorf("status exits with %d:\n%s", code, stdout)
	}
	cli.Must(os.WriteFile(edges, nil, 0o644))
	f.ok("status", "--check")
}
