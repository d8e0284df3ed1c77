package tests

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// prerequisites returns a stand-in for everything that deploy/sel4/require looks for.
func prerequisites() fstest.MapFS {
	files := fstest.MapFS{
		"sdk/VERSION": {Data: []byte("2.0.1\n")},
		"bin/wasm2c":  script("echo 1.0.40"),
		"bin/cat":     script(`read -r line <"$1" && echo "$line"`),
	}
	files["sdk/board/qemu_virt_aarch64/release/lib"] = &fstest.MapFile{}
	for _, name := range []string{"sdk/bin/microkit", "bin/aarch64-linux-gnu-gcc", "bin/qemu-system-aarch64", "bin/curl", "bin/flock"} {
		files[name] = script("exit 0")
	}
	return files
}

func script(command string) *fstest.MapFile {
	return &fstest.MapFile{Data: []byte("#!/bin/sh\n" + command + "\n"), Mode: 0o755}
}

func TestRequireNamesWhatIsMissing(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	for _, c := range []struct {
		purposes, sdk string
		changes       fstest.MapFS // nil removes a file
		lines         []string     // a part of each
	}{
		{"build run demo", "sdk", nil, nil},
		{"run", "", fstest.MapFS{"bin/wasm2c": nil, "bin/curl": nil}, nil},
		{"build", "sdk", fstest.MapFS{"bin/qemu-system-aarch64": nil}, nil},
		{"build run", "", fstest.MapFS{"bin/qemu-system-aarch64": nil}, []string{"set MICROKIT_SDK", "qemu-system-arm"}},
		{"build", "elsewhere", fstest.MapFS{"bin/wasm2c": nil}, []string{"elsewhere lacks bin/microkit", "wasm2c"}},
		{"build", "sdk", fstest.MapFS{"sdk/VERSION": {Data: []byte("1.4.1\n")}}, []string{"is 1.4.1"}},
		{"build", "sdk", fstest.MapFS{"bin/wasm2c": script("echo 1.0.32")}, []string{"found: 1.0.32"}},
		{"build", "sdk", fstest.MapFS{"bin/aarch64-linux-gnu-gcc": nil}, []string{"gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross"}},
		{"build", "sdk", fstest.MapFS{"bin/aarch64-linux-gnu-gcc": script("exit 1")}, []string{"libc6-dev-arm64-cross"}},
		{"demo", "", fstest.MapFS{"bin/curl": nil, "bin/flock": nil}, []string{"flock", "curl"}},
	} {
		dir, files := t.TempDir(), prerequisites()
		files["require"] = &fstest.MapFile{Data: []byte(source(t, "require"))}
		for name, file := range c.changes {
			files[name] = file
			if file == nil {
				delete(files, name)
			}
		}
		must(t, os.CopyFS(dir, files))
		cmd := exec.Command("bash", strings.Fields("require "+c.purposes)...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + "/bin", "MICROKIT_SDK=" + c.sdk}
		out, err := cmd.CombinedOutput()
		correct := (err == nil) == (len(c.lines) == 0) && strings.Count(string(out), "\n") == len(c.lines)
		for _, part := range c.lines {
			correct = correct && strings.Contains(string(out), part)
		}
		if !correct {
			t.Errorf("require %s: %v, expected lines with %q\n%s", c.purposes, err, c.lines, out)
		}
	}
}
