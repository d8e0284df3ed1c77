package wasmopt

import (
	"bytes"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

// run interprets a module, and returns what it printed.
func run(t *testing.T, module []byte) string {
	t.Helper()
	r := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
	defer r.Close(t.Context())
	wasi_snapshot_preview1.MustInstantiate(t.Context(), r)
	var printed strings.Builder
	config := wazero.NewModuleConfig().WithStderr(&printed).WithEnv("GODEBUG", "gcshrinkstackoff=1")
	if _, err := r.InstantiateWithConfig(t.Context(), module, config); err != nil {
		t.Fatalf("%v\n%s", err, &printed)
	}
	return printed.String()
}

// TestProgramBehavesTheSame also fails when a release of Go changes the shape of functions, which would only make the guest slow.
func TestProgramBehavesTheSame(t *testing.T) {
	name := filepath.Join(t.TempDir(), "program.wasm")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", name, "./testdata/program")
	build.Env = append(build.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	original, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	rewritten, stats, err := Rewrite(original)
	if err != nil || stats.Rewritten < stats.Functions*8/10 || stats.ReadLimit < stats.Functions/2 || stats.ReadFlag < stats.Functions/20 {
		t.Fatalf("%+v, %v", stats, err)
	}
	// A false path after a panic gives about one function in twenty a loop with two entries.
	if stats.Irreducible == 0 || stats.Irreducible > stats.Functions/200 {
		t.Errorf("%d of %d functions have a loop with two entries, expected twoEntries and hardly any other", stats.Irreducible, stats.Functions)
	}
	if again, _, _ := Rewrite(original); !bytes.Equal(again, rewritten) {
		t.Error("a second rewrite gives other bytes")
	}
	if want, got := run(t, original), run(t, rewritten); got != want || !strings.HasSuffix(want, "recovered 43\n") {
		t.Errorf("the rewritten program printed\n%s\nand the original\n%s", got, want)
	}
}

func TestSignedNumbers(t *testing.T) {
	for number, encoded := range map[int64]string{
		0: "\x00", 63: "\x3f", 64: "\xc0\x00", -64: "\x40", -65: "\xbf\x7f",
		math.MinInt64: strings.Repeat("\x80", 9) + "\x7f", math.MaxInt64: strings.Repeat("\xff", 9) + "\x00",
	} {
		r := &reader{rest: []byte(encoded)}
		if got := appendSigned(nil, number); string(got) != encoded || r.signed() != number || len(r.rest) > 0 {
			t.Errorf("%d is written as %x, or %x is misread", number, got, encoded)
		}
	}
}

func TestMalformedModules(t *testing.T) {
	for module, want := range map[string]string{
		"\x7fELF":                                "not a WebAssembly module",
		header + "\x0a\x05\x01":                  "truncated",
		header + "\x0a\x04\x01\x02\x00\x41":      "truncated",
		header + "\x0a\x05\x01\x03\x00\xfd\x00":  "unknown instruction 0xfd",
		header + "\x0a\x06\x01\x04\x01\xff\x7f~": "more than 1000 locals",
		header + "\x00\x03\x04na":                "truncated",
	} {
		if _, _, err := Rewrite([]byte(module)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, expected %q", module, err, want)
		}
	}
}
