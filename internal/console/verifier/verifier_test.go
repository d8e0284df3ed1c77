package verifier

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// needNode skips a test that was to try so many forgeries, if there is no Node.
func needNode(t *testing.T, forgeries int) {
	t.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		tally.Skip(t, tally.Forgeries, forgeries, "the JavaScript verifier needs node")
	}
	t.Parallel()
}

// runNode runs a script of testdata, which gets a line of JSON for each input.
func runNode[T any](t *testing.T, script string, inputs ...T) {
	t.Helper()
	// The cache of go test knows only what this process has looked at.
	for _, pattern := range []string{"testdata/*", "../../../testdata/format/*/*"} {
		for _, name := range must(filepath.Glob(pattern)) {
			must(os.Stat(name))
		}
	}
	var lines bytes.Buffer
	for _, input := range inputs {
		lines.Write(append(must(json.Marshal(input)), '\n'))
	}
	cmd := exec.CommandContext(t.Context(), "node", filepath.Join("testdata", script))
	cmd.Stdin = &lines
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("node %s: %v", script, err)
	}
}

func TestFormatSamples(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	runNode[any](t, "golden.js")
}

func TestPackageVerdicts(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	runNode[any](t, "verdicts.js")
}

// TestEd25519EdgeCases holds keys and signatures on which libraries differ against package proof.
func TestEd25519EdgeCases(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	raw, err := os.ReadFile("../../../../shared/vectors/ed25519vectors.json")
	if errors.Is(err, fs.ErrNotExist) {
		tally.Skip(t, tally.Forgeries, 0, "the Ed25519 vectors are not beside the repository")
	}
	var cases []struct{ Key, Sig, Msg string }
	if err := errors.Join(err, json.Unmarshal(raw, &cases)); err != nil {
		t.Fatal(err)
	}
	var inputs []object
	for i := 0; i < len(cases); i += tally.Cases(7, 1, 1) {
		c := cases[i]
		vkey, sig := vkeyOf("a", "\x01"+string(must(hex.DecodeString(c.Key)))), must(hex.DecodeString(c.Sig))
		key, err := proof.ParseVKey(vkey)
		good := err == nil && key.VerifyMessage([]byte(c.Msg), record.Sig{Key: key.KeyName(), Sig: sig}) == nil
		inputs = append(inputs, object{"vkey": vkey, "message": c.Msg, "sig": sig, "key": err == nil, "good": good})
	}
	runNode(t, "ed25519.js", inputs...)
}

// TestAPI gives testdata/api.js two histories that one key has signed and handed over.
func TestAPI(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	var logs []object
	for seed := uint64(0); len(logs) < 2; seed++ {
		l := newLedger(seed, "")
		if len(l.reigns) != 2 || len(l.lines) < 12 {
			continue
		}
		// By key, size and older size.
		files := object{}
		for k, key := range logKeys[:2] {
			for size := 1; size <= len(l.lines); size++ {
				note := l.checkpoint(size, key)
				for old := 1; old <= size; old++ {
					files[fmt.Sprint(k, size, old)] = l.proveConsistency(old, size, note)
				}
			}
		}
		logs = append(logs, object{"vkeys": []string{logKeys[0].VKey, logKeys[1].VKey}, "lines": l.lines, "files": files, "handover": l.proveHandover()})
	}
	runNode(t, "api.js", logs...)
}

// TestSize measures modules, one behind the other, in one stream of gzip -9: all that index.js may
// load, and those that each optional entry point adds. Comments and layout do not count.
func TestSize(t *testing.T) {
	saved, encrypted, within := []string{"damage.js", "decode.js", "saved.js"}, []string{"encrypted.js"}, []string{"within.js"}
	origin, events := []string{"origin.js"}, []string{"eventlines.js", "events.js"}
	extra := []string{"third_party/noble-extra.js"} // only the console loads it
	policy, history, gate := []string{"policy.js"}, []string{"history.js"}, []string{"gate.js"}
	batches := []string{"eventbatch.js", "eventgzip.js", "eventtimes.js", "eventlayout.js", "eventsuffixes.js", "eventspans.js", "eventpointers.js", "eventtype.js"}
	search := []string{"eventpages.js", "eventskim.js"} // the verifier of packages does not load them
	terms, sealed := []string{"eventterms.js"}, []string{"aes.js", "sealedlines.js", "erasedlines.js"}
	optional := slices.Concat(terms, sealed, saved, encrypted, within, origin, events, batches, search, extra, policy, history, gate)
	core := slices.DeleteFunc(append(must(fs.Glob(Files, "*.js")), must(fs.Glob(Files, "third_party/*.js"))...), func(name string) bool { return slices.Contains(optional, name) })
	for limit, names := range map[int][]string{26_100: core, 5_550: saved, 1_050: encrypted, 800: within, 1_300: origin, 4_400: events, 10_800: batches, 3_400: search, 2_300: terms, 2_350: sealed, 12_250: extra, 1_900: policy, 850: history, 1_100: gate} {
		var sources []string
		for _, name := range names {
			sources = append(sources, string(must(Files.ReadFile(name))))
		}
		size := codeSize(t, sources...)
		if size > limit {
			t.Errorf("%v have %d bytes of compressed code, expected at most %d", names, size, limit)
		}
		t.Log(names, size, "bytes")
	}
	for _, name := range core {
		for _, other := range slices.Concat(optional, []string{"check/", "evidence/", "timestamp/", "ui/"}) {
			if bytes.Contains(must(Files.ReadFile(name)), []byte("/"+other)) {
				t.Errorf("%s imports %s, which is not counted in its size", name, other)
			}
		}
	}
}

func TestImportsStayInside(t *testing.T) {
	imports := regexp.MustCompile(`(?m)^(?:import|export) .* from ["'](.+)["'];`)
	for _, name := range append(must(fs.Glob(Files, "*.js")), must(fs.Glob(Files, "*/*.js"))...) {
		for _, m := range imports.FindAllSubmatch(must(Files.ReadFile(name)), -1) {
			if _, err := fs.Stat(Files, path.Join(path.Dir(name), string(m[1]))); err != nil {
				t.Errorf("%s imports %s: %v", name, m[1], err)
			}
		}
	}
}

func TestThirdPartySums(t *testing.T) {
	var want strings.Builder
	for _, entry := range must(os.ReadDir("third_party")) {
		if name := entry.Name(); name != "SHA256SUMS" && name != "make.sh" {
			fmt.Fprintf(&want, "%x  %s\n", sum(string(must(os.ReadFile("third_party/"+name)))), name)
		}
	}
	if string(must(os.ReadFile("third_party/SHA256SUMS"))) != want.String() {
		t.Errorf("third_party is not as `make noble` left it; its sums are now\n%s", &want)
	}
}
