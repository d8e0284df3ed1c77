//go:build sel4

package qemu

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

type receipt struct {
	Seq, Size  int64
	Root       tlog.Hash
	Time       time.Time
	Checkpoint string
}

// write is a value that was acknowledged.
type write struct {
	key, digest string
	receipt
}

func digest(value string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value))) }

// promises is all that an appliance has told its clients. It is checked without any of Graven's code.
type promises struct {
	mu          sync.Mutex
	writes      []write
	checkpoints []string
}

func (p *promises) addReceipt(r receipt, values map[string]string) {
	p.addCheckpoint(r.Checkpoint)
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, value := range values {
		p.writes = append(p.writes, write{key, digest(value), r})
	}
}

func (p *promises) addCheckpoint(checkpoint string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checkpoints = append(p.checkpoints, checkpoint)
}

func (p *promises) acknowledged() []write {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.writes)
}

// check requires one log to fulfil all promises, which rules out two roots for one size.
func (p *promises) check(t *testing.T, log *tree, vkey string) {
	t.Helper()
	verifier, err := note.NewVerifier(vkey)
	must(t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.Sort(p.checkpoints)
	p.checkpoints = slices.Compact(p.checkpoints)
	for _, checkpoint := range p.checkpoints {
		signed, err := note.Open([]byte(checkpoint), note.VerifierList(verifier))
		must(t, err)
		var size int64
		_, err = fmt.Sscan(signed.Text, new(string), &size)
		must(t, err)
		if expected := log.checkpoint(t, verifier.Name(), size); signed.Text != expected {
			t.Fatalf("the checkpoint %q was signed, but the log has %q", signed.Text, expected)
		}
	}
	for _, w := range p.writes {
		covered := w.Seq < w.Size && strings.HasPrefix(w.Checkpoint, log.checkpoint(t, verifier.Name(), w.Size))
		if !covered || w.Root != log.root(t, w.Size) {
			t.Fatalf("the receipt does not match the log: %+v", w)
		}
		log.checkRecord(t, w)
	}
	t.Logf("the log of %d lines has all %d acknowledged values and %d checkpoints", len(log.lines), len(p.writes), len(p.checkpoints))
}

// tree is the RFC 6962 tree of a log's lines.
type tree struct {
	lines  []string
	hashes []tlog.Hash
}

func newTree(t *testing.T, text string) *tree {
	log := &tree{lines: strings.Split(strings.TrimSuffix(text, "\n"), "\n")}
	for i, line := range log.lines {
		hashes, err := tlog.StoredHashes(int64(i), []byte(line), log)
		must(t, err)
		log.hashes = append(log.hashes, hashes...)
	}
	return log
}

// ReadHashes implements tlog.HashReader.
func (l *tree) ReadHashes(indexes []int64) (hashes []tlog.Hash, err error) {
	for _, i := range indexes {
		hashes = append(hashes, l.hashes[i])
	}
	return hashes, nil
}

func (l *tree) root(t *testing.T, size int64) tlog.Hash {
	t.Helper()
	if size > int64(len(l.lines)) {
		t.Fatalf("the size %d was signed, but the log has only %d lines", size, len(l.lines))
	}
	root, err := tlog.TreeHash(size, l)
	must(t, err)
	return root
}

// checkpoint returns the text that is signed for a size.
func (l *tree) checkpoint(t *testing.T, origin string, size int64) string {
	t.Helper()
	return fmt.Sprintf("%s\n%d\n%v\n", origin, size, l.root(t, size))
}

func (l *tree) checkRecord(t *testing.T, w write) {
	t.Helper()
	type op struct{ Op, Key, Value string }
	var record struct {
		Time time.Time
		Ops  []op
	}
	must(t, json.Unmarshal([]byte(l.lines[w.Seq]), &record))
	if !slices.Contains(record.Ops, op{"put", w.key, w.digest}) || !record.Time.Equal(w.Time) {
		t.Fatalf("%s was acknowledged with %s at %v, but its record is %s", w.key, w.digest, w.Time, l.lines[w.Seq])
	}
}

// audit ends a test. The vault must take a write and return all values. Then the machine is stopped, and its exported
// disk must check clean and fulfil all promises. audit returns the exported store.
func (m *machine) audit(t *testing.T, s *server) string {
	t.Helper()
	must(t, s.put("last", "the vault is writable"))
	s.checkValues(t)
	s.stop(t)
	m.kill(t)

	store := filepath.Join(t.TempDir(), "store")
	if warnings := run(t, 0, envelopeCmd, "export", m.folder, store); warnings != "" {
		t.Errorf("the export printed: %s", warnings)
	}
	files, err := filepath.Glob(filepath.Join(store, "vaults/main/log/*.jsonl"))
	must(t, err)
	var text strings.Builder
	for _, name := range files {
		text.WriteString(readFile(t, name))
	}
	log := newTree(t, text.String())
	mentions(t, run(t, 0, gravenCmd, "--store", store, "check"), "ok: ", log.root(t, int64(len(log.lines))).String())
	m.promises.addCheckpoint(readFile(t, filepath.Join(store, "vaults/main/checkpoint")))
	m.promises.check(t, log, m.vkey)
	return store
}
