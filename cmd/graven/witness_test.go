package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/tlog"
)

// twoFaced is a log that signs whatever it is asked to, of two histories.
type twoFaced struct {
	signer *proof.Signer
	ways   [2]*growing
}

// growing is one history.
type growing struct {
	nodes   map[merkle.NodeID]merkle.Hash
	roots   []merkle.Hash // by size
	entries [][]byte
}

// file is a [tlog.Log].
func (g *growing) file(path string) ([]byte, error) {
	id, width, entries, err := merkle.ParseTilePath(path)
	if entries {
		return tlog.Bundle(g.entries[id.Index*merkle.TileWidth:][:width]), err
	}
	hashes := make([]merkle.Hash, width)
	for i := range hashes {
		hashes[i] = g.nodes[merkle.NodeID{Level: id.Level * merkle.TileHeight, Index: id.Index*merkle.TileWidth + uint64(i)}]
	}
	return merkle.TileBytes(hashes), err
}

// ReadHashes implements [merkle.HashReader].
func (g *growing) ReadHashes(ids []merkle.NodeID) (hashes []merkle.Hash, err error) {
	for _, id := range ids {
		hashes = append(hashes, g.nodes[id])
	}
	return hashes, nil
}

// newTwoFaced makes a log whose histories part at a size, and returns its verifier key.
func newTwoFaced(t *testing.T, origin string, size, parts int) (*twoFaced, string) {
	t.Helper()
	keys, err := proof.GenerateKeys(origin, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l := &twoFaced{}
	if l.signer, err = proof.NewSigner(keys.Log.SKey); err != nil {
		t.Fatal(err)
	}
	for way := range l.ways {
		g := &growing{nodes: map[merkle.NodeID]merkle.Hash{}, roots: []merkle.Hash{merkle.EmptyRoot()}}
		var tree merkle.Tree
		for i := range size {
			leaf := fmt.Sprint(i)
			if i >= parts {
				leaf += fmt.Sprint(" of way ", way)
			}
			tree.AppendNodes(merkle.LeafHash([]byte(leaf)), func(id merkle.NodeID, h merkle.Hash) { g.nodes[id] = h })
			g.roots, g.entries = append(g.roots, tree.Root()), append(g.entries, []byte(leaf))
		}
		l.ways[way] = g
	}
	return l, keys.Log.VKey
}

// submit brings a checkpoint of one history to a witness, and to a mirror the entries too.
func (l *twoFaced) submit(ctx context.Context, p *tlog.Peer, way int, size uint64) (proof.Checkpoint, error) {
	g := l.ways[way]
	head := proof.Checkpoint{Origin: l.signer.Origin(), Size: size, Root: g.roots[size]}
	note, err := l.signer.SignCheckpoint(head)
	if err != nil {
		return head, err
	}
	_, err = p.AddCheckpoint(ctx, head, note, func(old uint64) ([]merkle.Hash, error) { return merkle.ConsistencyProof(old, size, g) })
	if errors.Is(err, tlog.ErrUnsigned) {
		_, err = p.AddEntries(ctx, head, g.file)
	}
	return head, err
}

// startWitness returns when the witness answers. It is killed when the test ends.
func startWitness(t *testing.T, args ...string) (cmd *proctest.Process, url string, keys []proof.VKey) {
	t.Helper()
	return startWatcher(t, "witness", args...)
}

// startWatcher is startWitness, also of a mirror.
func startWatcher(t *testing.T, verb string, args ...string) (cmd *proctest.Process, url string, keys []proof.VKey) {
	t.Helper()
	cmd = proctest.Start(t, command(t, "", append([]string{verb, "--listen", "127.0.0.1:0", "-o", "json"}, args...)...))
	var said struct {
		URL   string
		VKeys []string
	}
	cmd.Decode(t, &said)
	for _, vkey := range said.VKeys {
		k, err := proof.ParseVKey(vkey)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k)
	}
	if len(keys) != 2 {
		t.Fatalf("it has %d keys", len(keys))
	}
	return cmd, said.URL, keys
}

// watched is what a log got cosigned, by all processes of the witness.
type watched struct {
	log    *twoFaced
	grown  chan struct{} // has a place, which is taken when a greater size was cosigned
	caught chan struct{} // closed when the other history is first refused

	mu      sync.Mutex
	newest  uint64
	roots   map[uint64]merkle.Hash // by size
	refused int                    // submissions of the other history
}

// submitAll brings checkpoints of one way until the witness is gone.
func (l *watched) submitAll(t *testing.T, p *tlog.Peer, way int) {
	for {
		l.mu.Lock()
		before := l.newest
		l.mu.Unlock()
		head, err := l.log.submit(t.Context(), p, way, before+1+mathrand.Uint64N(20))
		var no *tlog.RefusedError
		l.mu.Lock()
		switch {
		case err == nil && head.Size < before:
			t.Errorf("%s went back from %d to %d", head.Origin, before, head.Size)
		case err == nil:
			if root, there := l.roots[head.Size]; there && root != head.Root {
				t.Errorf("%s at size %d has two roots", head.Origin, head.Size)
			}
			if l.roots[head.Size] = head.Root; head.Size > l.newest {
				l.newest = head.Size
				select {
				case l.grown <- struct{}{}:
				default:
				}
			}
		case errors.As(err, &no) && no.Status == http.StatusUnprocessableEntity:
			if l.refused++; l.refused == 1 {
				close(l.caught)
			}
		}
		l.mu.Unlock()
		if gone := (*url.Error)(nil); errors.As(err, &gone) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) {
			return
		}
	}
}

// TestWitnessKilled: a witness is killed again and again while two logs, each with two histories, want
// signatures. No size ever gets two roots, none is cosigned behind a greater one, and all are of one history.
func TestWitnessKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	watcherKilled(t, "witness")
}

// TestMirrorKilled is the same for a mirror, which behind each kill also has all entries that it signed for.
func TestMirrorKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	watcherKilled(t, "mirror")
}

// mirrored holds the bundles of a mirror against what it has cosigned last.
func (l *watched) mirrored(t *testing.T, url string) {
	var tree merkle.Tree
	for id := (merkle.TileID{}); id.Width(l.newest) > 0; id.Index++ {
		a, err := http.Get(url + "/" + tlog.OriginHash(l.log.signer.Origin()) + "/" + merkle.EntriesPath(id.Index, id.Width(l.newest)))
		if err != nil {
			t.Fatal(err)
		}
		bundle, _ := io.ReadAll(a.Body)
		entries, _ := tlog.Entries(bundle)
		for _, e := range entries {
			tree.Append(merkle.LeafHash(e))
		}
		a.Body.Close()
	}
	if l.newest > 0 && tree.Root() != l.roots[l.newest] {
		t.Fatalf("size %d was cosigned; it has %d entries, with another root", l.newest, tree.Size())
	}
}

func watcherKilled(t *testing.T, verb string) {
	const parts = 1 // two histories from the second record on
	rounds := tally.Cases(3, 10, 200)
	dir := t.TempDir()
	var logs []*watched
	policy := ""
	for _, origin := range []string{"a.example/log", "b.example/log"} {
		l, vkey := newTwoFaced(t, origin, rounds*10_000, parts)
		logs = append(logs, &watched{log: l, grown: make(chan struct{}, 1), caught: make(chan struct{}), roots: map[uint64]merkle.Hash{}})
		policy += "log " + vkey + "\n"
	}
	if err := os.WriteFile(filepath.Join(dir, "logs"), []byte(policy+"quorum none\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	first := ""
	for round := range rounds {
		cmd, url, keys := startWatcher(t, verb, "--dir", filepath.Join(dir, "w"), "--logs", filepath.Join(dir, "logs"), "--name", "witness.example/w1")
		if now := fmt.Sprint(keys); first == "" {
			first = now
		} else if now != first {
			t.Fatalf("round %d: its keys are others", round)
		}
		var all sync.WaitGroup
		for _, l := range logs {
			if verb == "mirror" {
				l.mirrored(t, url)
			}
			for i := range 4 {
				all.Go(func() { l.submitAll(t, &tlog.Peer{URL: url, Keys: keys, HTTP: http.DefaultClient}, i%2) })
			}
		}
		await := func(event <-chan struct{}, what string) {
			select {
			case <-event:
			case <-time.After(proctest.Limit):
				t.Fatalf("round %d: nothing was %s", round, what)
			}
		}
		for _, l := range logs {
			await(l.grown, "cosigned")
			if round == rounds-1 { // so far the other history may always have come too late to be looked at
				await(l.caught, "refused")
			}
		}
		time.Sleep(time.Duration(mathrand.IntN(100)) * time.Millisecond) // so much longer it lives
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // killed, as was asked for
		all.Wait()
	}
	for _, l := range logs {
		var of [2]int // how many are of each way
		for size, root := range l.roots {
			for way, g := range l.log.ways {
				if g.roots[size] == root && size > parts {
					of[way]++
				}
			}
		}
		t.Logf("%d and %d checkpoints of the two ways were cosigned, %d refused", of[0], of[1], l.refused)
		if min(of[0], of[1]) != 0 || max(of[0], of[1]) < rounds/2 || l.refused == 0 {
			t.Errorf("wanted %d or more of one way, none of the other, and some refused", rounds/2)
		}
	}
	tally.Add(t, tally.Kills, rounds)
}

// TestWitnessForked: a witness that has seen two histories says so when it ends, and with its exit code.
func TestWitnessForked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, vkey := newTwoFaced(t, "a.example/log", 20, 5)
	if err := os.WriteFile(filepath.Join(dir, "logs"), []byte("log "+vkey+"\nquorum none\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd, url, keys := startWitness(t, "--dir", filepath.Join(dir, "w"), "--logs", filepath.Join(dir, "logs"), "--name", "witness.example/w1")
	p := &tlog.Peer{URL: url, Keys: keys, HTTP: &http.Client{}}
	if _, err := l.submit(t.Context(), p, 0, 11); err != nil {
		t.Fatal(err)
	}
	var no *tlog.RefusedError
	if _, err := l.submit(t.Context(), p, 1, 15); !errors.As(err, &no) || no.Status != http.StatusUnprocessableEntity {
		t.Fatalf("a second history: %v", err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != cli.ExitDamage {
		t.Errorf("it ends with %v", err)
	}
	evidence, err := filepath.Glob(filepath.Join(dir, "w/logs/*/fork/first.*"))
	if err != nil || len(evidence) != 2 {
		t.Fatalf("%v, %v", evidence, err)
	}
	out, err := command(t, "", "verify", evidence[1], "--vkey", vkey, "--old", evidence[0]).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "the log has shown two histories") {
		t.Errorf("%v: %s", err, out)
	}
}

// TestWitnessRefuses: what cannot be served well is refused before anything is made.
func TestWitnessRefuses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	folder, logs := filepath.Join(dir, "w"), filepath.Join(dir, "logs")
	_, vkey := newTwoFaced(t, "a.example/log", 1, 1)
	if err := os.WriteFile(logs, []byte("log "+vkey+"\nquorum none\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	comments := filepath.Join(dir, "comments")
	if err := os.WriteFile(comments, []byte("# none yet\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"--dir DIR is missing":      {"--logs", logs},
		"--logs FILE is missing":    {"--dir", folder},
		"from other machines":       {"--dir", folder, "--logs", logs, "--listen", ":0"},
		"must be used together":     {"--dir", folder, "--logs", logs, "--tls-cert", logs},
		"the contents of memory":    {"--dir", folder, "--logs", logs, "--debug-listen", ":0"},
		"no `log` in":               {"--dir", folder, "--logs", comments},
		"the file is empty":         {"--dir", folder, "--logs", os.DevNull},
		"there are no signing keys": {"--dir", filepath.Join(dir, "new"), "--logs", logs},
	} {
		var said strings.Builder
		if code := runFor(t.Context(), t, append([]string{"witness"}, args...), strings.NewReader(""), io.Discard, &said); code == cli.ExitOK || !strings.Contains(said.String(), want) {
			t.Errorf("%v: %d, %s, wanted %q", args, code, said.String(), want)
		}
	}
	if _, err := os.Stat(folder); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("something was made: %v", err)
	}
}

// TestDeployedWitness starts a witness as its unit does, in other places, behind a link as systemd makes it for
// a user of the moment.
func TestDeployedWitness(t *testing.T) {
	t.Parallel()
	deployedWatcher(t, "witness", "witness.example/w1", ":742")
}

func TestDeployedMirror(t *testing.T) {
	t.Parallel()
	deployedWatcher(t, "mirror", "mirror.example/m1", ":743")
}

func deployedWatcher(t *testing.T, verb, name, ports string) {
	dir := t.TempDir()
	pool := secrets(t, dir)
	_, vkey := newTwoFaced(t, "a.example/log", 1, 1)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "logs.policy"), []byte("log "+vkey+"\nquorum none\n"), 0o644),
		os.Mkdir(filepath.Join(dir, "private"), 0o700), os.Symlink("private", filepath.Join(dir, "state"))); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields(strings.NewReplacer("${CREDENTIALS_DIRECTORY}", dir, "/var/lib/graven-"+verb, filepath.Join(dir, "state"), ports+"0", "127.0.0.1:0", ports+"1", ":0").
		Replace(unitCommand(t, "graven-"+verb+".service")))
	_, url, keys := startWatcher(t, args[1], args[2:]...)
	if keys[0].Name() != name {
		t.Errorf("its name is %q", keys[0].Name())
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	a, err := client.Get(url + "/livez")
	if err != nil {
		t.Fatal(err)
	}
	if a.Body.Close(); a.StatusCode != http.StatusOK {
		t.Errorf("it says %s", a.Status)
	}
}
