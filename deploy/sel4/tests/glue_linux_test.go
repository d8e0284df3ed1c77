package tests

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/inputs"
	"graven/internal/testkit/tally"
)

const (
	commonSources = "lib/print.c tests/testdata/sim.c "
	driverSources = "lib/halt.c lib/virtio.c tests/testdata/sim_virtio.c "
	moduleSources = "lib/wasi.c lib/sha256.c tests/testdata/sim_module.c "
)

// programs lists what each program in testdata is linked with. Those that end in _test check themselves.
var programs = map[string]string{
	"board_test":      "domains/board.c",
	"disk_test":       driverSources + "domains/disk.c",
	"entropy_test":    driverSources + "domains/entropy.c",
	"serial_test":     driverSources + "domains/serial.c",
	"engine_test":     moduleSources + "domains/engine.c",
	"service_test":    moduleSources + "lib/halt.c domains/service.c",
	"wasi_test":       moduleSources + "lib/halt.c",
	"string_test":     "lib/string.c",
	"sha256_main":     moduleSources + "lib/halt.c",
	"supervisor_main": "domains/supervisor.c",
}

var extraFlags = map[string]string{
	"domains/service.c": "-DROLE=SIGNER",
	"lib/string.c": "-ffreestanding -Dmemmove=glue_memmove -Dmemcpy=glue_memcpy -Dmemset=glue_memset " +
		"-Dmemcmp=glue_memcmp -Dstrlen=glue_strlen",
}

// With 32 bits of address randomization, the kernel may load a position-independent program where the AddressSanitizer
// of GCC 12 has its heap. So the programs have a fixed address.
const hostFlags = "-std=gnu11 -g1 -Ilib -fno-pie -no-pie -fsanitize=address,undefined -fno-sanitize-recover=all"

func TestGlue(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("gcc"); err != nil {
		t.Skip("gcc is not installed")
	}
	inputs.Tree(t, "..")
	dir := t.TempDir()
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		if subject, checksItself := strings.CutSuffix(name, "_test"); checksItself {
			t.Run(subject, func(t *testing.T) { must(t, sanitized(t, build(t, dir, name)).Run()) })
		}
	}
	t.Run("sha256", func(t *testing.T) { testSHA256(t, build(t, dir, "sha256_main")) })
	t.Run("supervisor", func(t *testing.T) { testSupervisor(t, build(t, dir, "supervisor_main")) })
}

func TestAllPortableGlueIsTested(t *testing.T) {
	tested := strings.Fields(commonSources + strings.Join(slices.Collect(maps.Values(programs)), " "))
	for _, pattern := range []string{"lib/*.c", "domains/*.c"} {
		files, err := fs.Glob(os.DirFS(".."), pattern)
		if len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, file := range files {
			if !slices.Contains(tested, file) {
				t.Errorf("no test program has %s", file)
			}
		}
	}
}

// build returns the path of a program. It reuses the objects that are in dir.
func build(t *testing.T, dir, name string) string {
	var objects []string
	for _, file := range strings.Fields(commonSources + programs[name] + " tests/testdata/" + name + ".c") {
		object := filepath.Join(dir, filepath.Base(file)+".o")
		if _, err := os.Stat(object); err != nil {
			gcc(t, append(strings.Fields(extraFlags[file]), "-c", file, "-o", object))
		}
		objects = append(objects, object)
	}
	program := filepath.Join(dir, name)
	gcc(t, append(objects, "-o", program))
	return program
}

func gcc(t *testing.T, args []string) {
	warnings := extract(t, "Makefile", `(?m)^WARNINGS = (-Werror .*)`)[0]
	cmd := exec.Command("gcc", slices.Concat(strings.Fields(hostFlags), strings.Fields(warnings), args)...)
	cmd.Dir, cmd.Stderr = "..", t.Output()
	must(t, cmd.Run())
}

// sanitized returns the command for a program. The glue has no heap, and the search for leaks needs ptrace, which
// containers may forbid.
func sanitized(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stderr = []string{"ASAN_OPTIONS=detect_leaks=0"}, t.Output()
	return cmd
}
