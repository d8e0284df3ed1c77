package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

func TestMain(m *testing.M) {
	childIfAsked() // the children of a test are this binary
	os.Exit(m.Run())
}

// What each peer is measured at. A peer that no longer has the methods of one of the
// interfaces would be left out of a workload without a word.
func TestClaims(t *testing.T) {
	stores := []string{"commit", "growth", "load", "get", "open"}
	want := map[string][]string{
		"graven":           append([]string{"guarded", "append", "vaults", "verify", "list", "stamp", "bindings", "dispose", "archive", "check", "handover", "nothing-due", "proofs", "subjects", "kills", "package", "commands", "size", "budget"}, stores...),
		"graven-plain":     append([]string{"guarded", "append", "vaults", "verify", "list", "stamp", "bindings", "dispose", "archive", "check", "handover", "nothing-due", "proofs", "subjects", "kills", "package", "commands", "size", "budget"}, stores...),
		"graven-encrypted": append([]string{"shred"}, stores...),
		"graven-subjects":  append([]string{"shred"}, stores...),
		"graven-server":    append([]string{"call", "guarded", "append", "vaults", "verify", "list"}, stores...),
		"graven-envelope":  {"commit"},
		"graven-image":     {"commit"},
		"graven-client":    stores,
		"graven-node":      {"cluster", "serve", "clients"},
		"immudb-node":      {"serve", "events"},
		"graven-cluster":   {"cluster"},
		"graven-follower":  {"cluster"},
		"graven-join":      {"join"},
		"etcd-cluster":     {"cluster"},
		"immudb":           append([]string{"guarded", "verify", "events", "kills"}, stores...),
		"immudb-server":    append([]string{"verify"}, stores...),
		"tessera":          {"append"},
		"bbolt":            stores,
		"pebble":           stores,
		"memiavl":          {"growth", "load", "get"},
		"iavl-v2":          {"growth", "load", "get"},
		"graven-sql":       {"sql"},
		"immudb-sql":       {"sql"},
		"postgres":         {"sql", "bulk", "reports"},
		"graven-sql-node":  {"sql", "bulk", "reports"},
		"graven-ingest":    {"ingest"},
		"graven-events":    {"events", "searches"},
		"postgres-events":  {"events"},
		"graven-s3":        {"s3"},
		"minio":            {"s3"},
		"versitygw":        {"s3"},
		"raw":              append([]string{"machine", "append"}, stores...),
	}
	for _, k := range kinds() {
		var have []string
		for _, w := range workloads() {
			if w.fits(k.able) {
				have = append(have, w.name)
			}
		}
		slices.Sort(have)
		if wanted := slices.Sorted(slices.Values(want[k.name])); !slices.Equal(have, wanted) {
			t.Errorf("%s is measured at %v, wanted %v", k.name, have, wanted)
		}
	}
}

// Every workload runs for every peer that can do it, tiny, gives figures, and leaves
// nothing behind. The figures can be shown again from their file.
func TestSmoke(t *testing.T) {
	dir, kept := t.TempDir(), t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o711); err != nil { // under root, PostgreSQL runs as another user
		t.Fatal(err)
	}
	buildGravenOnce(t)
	peers := smokePeers(t)
	figures := filepath.Join(kept, "figures.json")
	var out strings.Builder
	err := bench(t.Context(), []string{
		"-n", "400", "-rounds", "1", "-phase", "10ms", "-limit", "9m", "-dir", dir, "-json", figures,
		"-strict", "-keep-free", "0",
		"-peers", strings.Join(peers, ","), "-only", strings.Join(allWork(), ","), "-plots", kept,
	}, &out, t.Output())
	t.Log(out.String())
	if err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	r, err := readReport(figures)
	if err != nil {
		t.Fatal(err)
	}
	parts := map[string]int{}
	for _, o := range r.Rows {
		for peer, v := range o.Samples {
			parts[o.Work+" "+peer]++
			mayBeNone := o.Case == "refused and repeated" || (o.Work == "cluster" || o.Work == "serve") && (strings.HasPrefix(o.Unit, "%") || strings.Contains(o.Case, "CPU")) // the system counts in hundredths of a second
			// The CPU clock of a running process may not advance during a short query.
			mayBeNone = mayBeNone || o.Work == reportsWork
			if len(v) != 1 && o.Work != sizeWork || v[0] < 0 || v[0] == 0 && !mayBeNone {
				t.Errorf("%s, %s, %s: %v", o.Work, o.Case, peer, v)
			}
		}
	}
	for _, w := range workloads() {
		for _, peer := range peers {
			k := kindNamed(peer)
			if have := parts[w.name+" "+k.name]; w.fits(k.able) != (have > 0) {
				t.Errorf("%s, %s: %d figures", w.name, k.name, have)
			}
		}
	}
	for _, p := range plots() {
		if p.draw(r) == nil {
			t.Errorf("no figures for the plot of %q", p.curve)
		}
	}
	var again strings.Builder
	if err := bench(t.Context(), []string{"-from", figures}, &again, io.Discard); err != nil || again.String() != out.String() {
		t.Errorf("-from shows something else: %v\n%s", err, again.String())
	}
}

// buildGravenOnce saves each workload of a test from linking the command. As in a run, the folder that it builds in
// already has a folder for the peer graven.
func buildGravenOnce(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "graven"), 0o755); err != nil {
		t.Fatal(err)
	}
	program, err := buildGraven(t.Context(), dir)
	if err == nil {
		err = command(t.Context(), program, "version")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(programVariable, program)
}

// smokePeers returns all peers, except that versitygw is compiled only for a release.
func smokePeers(t *testing.T) []string {
	if tally.Release() || os.Getenv("GRAVEN_VERSITYGW") != "" {
		return allPeers()
	}
	tally.SkipCheck(t, "the peer versitygw needs GRAVEN_VERSITYGW, or GRAVEN_RELEASE=1 to compile it")
	return slices.DeleteFunc(allPeers(), func(peer string) bool { return peer == "versitygw" })
}

// A child that does not end in time is killed, and the run goes on.
func TestLimit(t *testing.T) {
	_, err := runChild(t.Context(), task{
		Work: "commit", Peer: "raw", Dir: filepath.Join(t.TempDir(), "store"), N: 10, Phase: time.Hour, Limit: 200 * time.Millisecond,
	})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("wanted a deadline, got %v", err)
	}
}

// A child's error reaches the report.
func TestChildFails(t *testing.T) {
	_, err := runChild(t.Context(), task{
		Work: "get", Peer: "raw", Dir: filepath.Join(t.TempDir(), "store"), N: 10, Phase: time.Millisecond, Limit: 2 * time.Minute,
	})
	if err == nil || !strings.Contains(err.Error(), errAbsent.Error()) {
		t.Errorf("wanted an absent key in an empty store, got %v", err)
	}
}

// A peer that could not load its store does nothing with it, and says so once.
func TestLoadFails(t *testing.T) {
	s, err := parse([]string{"-n", "1000000000", "-rounds", "1", "-phase", "10ms", "-limit", "200ms", "-peers", "raw", "-only", "get,open"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	r, err := measure(t.Context(), s, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Failures) != 1 || !strings.HasPrefix(r.Failures[0], "load, raw") || len(r.Rows) > 0 {
		t.Errorf("failures %q and %d figures, wanted that of the load and none", r.Failures, len(r.Rows))
	}
}

func TestFlags(t *testing.T) {
	for _, bad := range []string{
		"-n=0", "-rounds=0", "-peers=nobody", "-only=nothing", "-phase=0s", "-budget=-1s", "more",
		"-only=commit -peers=tessera", "-from=f.json -only=load",
	} {
		if _, err := parse(strings.Fields(bad), io.Discard); err == nil {
			t.Errorf("%s: no error", bad)
		}
	}
	if err := bench(t.Context(), []string{"-json", filepath.Join(t.TempDir(), "no", "folder")}, io.Discard, io.Discard); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that cannot be written is found out late: %v", err)
	}
	s, err := parse([]string{"-full", "-rounds", "2"}, io.Discard)
	if err != nil || s.Entries != fullForm().Entries || s.Rounds != 2 {
		t.Errorf("-full -rounds 2: %+v, %v", s, err)
	}
}

func TestFigures(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.01234: "0.0123", 1.5: "1.5", 99.96: "100", 1234: "1234", 9994: "9994", 12_690: "12.7k", 999_700: "1M", 1_234_000: "1.23M",
	} {
		if got := figure(v); got != want {
			t.Errorf("figure(%v) = %s, wanted %s", v, got, want)
		}
	}
	took := []time.Duration{1, 2, 3, 4}
	if got := quantile(took, 0.5); got != 3 {
		t.Errorf("p50 of 1, 2, 3, 4: %d", got)
	}
	if got := quantile(took, 0.99); got != 4 {
		t.Errorf("p99 of 1, 2, 3, 4: %d", got)
	}
	r := &row{Samples: map[string][]float64{"a": {10, 30, 20}, "b": {5, 10, 0}}}
	if q, ok := r.ratio("a", "b"); !ok || q != 2.5 {
		t.Errorf("ratio %v, %v: wanted the median of 2 and 3", q, ok)
	}
	if _, ok := r.ratio("a", "c"); ok {
		t.Error("a ratio to nothing")
	}
}
