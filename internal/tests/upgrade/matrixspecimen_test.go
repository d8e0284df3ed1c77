//go:build unix

package upgrade_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/pgtest"
	"graven/internal/testkit/readertest"
)

// specimen is a store with one feature, and the honest sample that readers get of it.
type specimen struct {
	shell
	bench  *readertest.Bench
	honest readertest.Sample
}

func newSpecimen(t *testing.T, bench *readertest.Bench, feature string, r matrixRow, services []string) *specimen {
	env := append([]string{"ARCHIVE=s3://main/" + nameOf(feature)}, services...)
	s := &specimen{shell: newShell(t, "main", env...), bench: bench}
	s.honest = readertest.Sample{Vault: cmp.Or(r.vault, "main"), Env: env, Store: s.path(cmp.Or(r.store, "store")), Keys: strings.Fields(r.keys)}
	if r.released != "" {
		s.unpack(r.released)
	} else {
		s.run(newStoreInC)
	}
	if r.needsPostgres {
		s.startSource()
	}
	if sc := scenarios[feature]; r.released == "" && !r.replacesScenario {
		s.run(sc.prepare + "\n" + sc.store)
	}
	s.run(r.script)
	s.collect(r)
	return s
}

// collect fills the honest sample from the store.
func (s *specimen) collect(r matrixRow) {
	h := &s.honest
	h.Record = s.newestRecord(r.record)
	h.Folder = h.VaultFolder()
	if r.folder != "" {
		h.Folder = s.path(r.folder)
	}
	on := fmt.Sprintf("--store %s --vault %s ", h.Store, h.Vault)
	h.VKey, _, _ = strings.Cut(s.run(on+"key").stdout, "\n")
	s.run(on + fmt.Sprint("prove --record ", h.Record, " --out record.proof"))
	s.run(on + "export package --audit-package " + r.exportFlags)
	for _, name := range append([]string{"record.proof", "package"}, strings.Fields(r.files)...) {
		h.Files = append(h.Files, s.evidence(r, name))
	}
	h.Log = s.bench.Serve(s.t, *h)
	h.API = h.Log
}

func (s *specimen) evidence(r matrixRow, name string) readertest.File {
	file := readertest.File{Path: s.path(name), Unsigned: name == "package" && r.exportFlags == "--unsigned"}
	if key, err := os.ReadFile(file.Path + ".vkey"); err == nil {
		file.VKey, _, _ = strings.Cut(string(key), "\n")
	}
	if r.tsaRoot != "" && name != "record.proof" {
		file.TSARoot = filepath.Join(lookup(s.env, "SERVICES"), r.tsaRoot)
	}
	return file
}

// newestRecord returns the last record with a text. Without one, it returns the last transaction or document.
func (s *specimen) newestRecord(text string) uint64 {
	for seq, line := range slices.Backward(s.honest.Records(s.t)) {
		isWrite := strings.Contains(line, `,"req":"`) || strings.Contains(line, `,"doc":"`)
		if text == "" && isWrite || text != "" && strings.Contains(line, text) {
			return uint64(seq)
		}
	}
	s.t.Fatalf("no record has %q, so the sample lacks the feature", text)
	return 0
}

// newestKey returns the last key that was written under a prefix, and the record that wrote it.
func (s *specimen) newestKey(space, prefix string) (string, uint64) {
	for seq, line := range slices.Backward(s.honest.Records(s.t)) {
		var tx struct {
			Ops []struct{ Op, Space, Key string }
		}
		must(s.t, json.Unmarshal([]byte(line), &tx))
		for _, op := range tx.Ops {
			if op.Op == "put" && op.Space == space && strings.HasPrefix(op.Key, prefix) {
				return op.Key, uint64(seq)
			}
		}
	}
	s.t.Fatalf("no record puts a key under %q", prefix)
	return "", 0
}

// unpack puts a part of what a release has stored into the shell's folder. The name is COMMIT/FOLDER.
func (s shell) unpack(name string) {
	commit, _, _ := strings.Cut(name, "/")
	archive := filepath.Join("..", "..", "..", "testdata", "releases", "store-"+commit+".tar.xz")
	depth := fmt.Sprint("--strip-components=", strings.Count(name, "/")+1)
	if text, err := exec.Command("tar", "-xJf", archive, "-C", s.dir, "--no-same-owner", depth, "store-"+name).CombinedOutput(); err != nil {
		s.t.Fatalf("unpacking %s: %v\n%s", name, err, text)
	}
}

// startSource starts PostgreSQL with one published table. Scripts find it in $SOURCE.
func (s *specimen) startSource() {
	source := "postgres:///postgres?user=postgres&host=" + pgtest.Start(s.t, "wal_level=logical")
	const script = "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1); CREATE PUBLICATION ledger FOR TABLE orders"
	if text, err := exec.Command("psql", "-X", "-c", script, source).CombinedOutput(); err != nil {
		s.t.Fatalf("psql: %v\n%s", err, text)
	}
	s.env = append(s.env, "SOURCE="+source)
}
