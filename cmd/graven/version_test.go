package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestFindBuildSource(t *testing.T) {
	t.Parallel()
	const (
		tag         = "v" + release
		dev         = release + "-dev"
		placeholder = "$Format:%H,%ct$\n"
		pseudo      = "v0.1.1-0.20261201120000-cccccccccccc"
	)
	linked, stamped, archived := strings.Repeat("a", 40), strings.Repeat("b", 40), strings.Repeat("d", 40)
	ofModule := func(version string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version}}
	}
	ofVCS := func(version, modified string) *debug.BuildInfo {
		info := ofModule(version)
		info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: stamped}, {Key: "vcs.modified", Value: modified}}
		return info
	}
	replaced := ofModule("v0.0.0-00010101000000-000000000000")
	replaced.Main.Replace = &debug.Module{Version: pseudo}

	for _, c := range []struct {
		name, linker  string
		info          *debug.BuildInfo
		archive, want string
	}{
		{"no build info", "", nil, placeholder, dev + " (commit not recorded)"},
		{"no VCS stamp", "", ofModule("(devel)"), placeholder, dev + " (commit not recorded)"},
		{"linker comes first", linked + ",1", ofVCS(tag, "false"), archived, dev + " (commit aaaaaaaaaaaa)"},
		{"linker, tagged", linked + ",1," + tag + "-rc1," + tag, nil, "", release + " (commit aaaaaaaaaaaa)"},
		{"linker, another tag", linked + ",1,v0.1.0", nil, "", dev + " (commit aaaaaaaaaaaa)"},
		{"linker, tagged and modified", linked + ",1," + tag + ",modified", nil, "", dev + " (commit aaaaaaaaaaaa, modified)"},
		{"malformed linker stamp", "HEAD", ofVCS("(devel)", "false"), "", dev + " (commit bbbbbbbbbbbb)"},
		{"VCS before module version", "", ofVCS(pseudo, "false"), placeholder, dev + " (commit bbbbbbbbbbbb)"},
		{"VCS, tagged", "", ofVCS(tag, "false"), "", release + " (commit bbbbbbbbbbbb)"},
		{"VCS, tagged and modified", "", ofVCS(tag+"+dirty", "true"), "", dev + " (commit bbbbbbbbbbbb, modified)"},
		{"pseudo-version", "", ofModule(pseudo), placeholder, dev + " (commit cccccccccccc)"},
		{"archive inside another repository", "", ofVCS(pseudo, "true"), archived, dev + " (commit dddddddddddd)"},
		{"replaced module", "", replaced, placeholder, dev + " (commit cccccccccccc)"},
		{"tagged module", "", ofModule(tag), placeholder, release + " (commit not recorded)"},
		{"archive, tagged", "", ofModule("(devel)"), archived + ",1," + tag + "\n", release + " (commit dddddddddddd)"},
		{"archive, after the tag", "", nil, archived + ",1," + tag + "-3-gddddddd\n", dev + " (commit dddddddddddd)"},
	} {
		if got := findBuildSource(c.linker, c.info, c.archive).String(); got != c.want {
			t.Errorf("%s: got %q, expected %q", c.name, got, c.want)
		}
	}
}

// TestVersionCommand checks both output forms, with settings that any other command rejects.
func TestVersionCommand(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "missing")
	setEnv(t, "GRAVEN_CONFIG", missing)
	setEnv(t, "GRAVEN_LOCK_WAIT", "soon")

	text := mustRun(t, missing, "version")
	if !regexp.MustCompile(`^graven version \d+\.\d+\.\d+(-dev)? \(commit .+\)\n$`).MatchString(text) {
		t.Errorf("graven version printed %q", text)
	}
	if flag := mustRun(t, missing, "--version"); flag != text {
		t.Errorf("--version printed %q, but version printed %q", flag, text)
	}

	var got struct{ Version, Commit, Go, Platform string }
	if err := json.Unmarshal([]byte(mustRun(t, missing, "version", "-o", "json")), &got); err != nil {
		t.Fatal(err)
	}
	s := thisBuildSource()
	if got.Version != s.version() || got.Commit != s.commit || got.Go != runtime.Version() || got.Platform != runtime.GOOS+"/"+runtime.GOARCH {
		t.Errorf("the JSON output is %+v for %v", got, s)
	}

	for _, args := range [][]string{{"version", "extra"}, {"version", "-o", "xml"}} {
		cmd := command(t, missing, args...)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != cli.ExitUsage {
			t.Errorf("%q: exit code %d: %s", args, cmd.ProcessState.ExitCode(), out)
		}
	}
}

// TestStampScript checks that the program understands the stamps that
// deploy/packaging/stamp and `git archive` produce.
func TestStampScript(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	if parseStamp(archiveStamp).commit != "" {
		t.Skip("this source is from an archive, so the stamp file has no placeholder")
	}
	repo := t.TempDir()
	for _, name := range []string{".gitattributes", "deploy/packaging/stamp", "cmd/graven/version_stamp.txt"} {
		content, err := os.ReadFile(filepath.Join("..", "..", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(repo, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(repo, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	sh := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = repo
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	expect := func(script string, want buildSource) {
		t.Helper()
		if stamp := sh(script); parseStamp(stamp) != want {
			t.Errorf("%s printed %q, expected %#v", script, stamp, want)
		}
	}

	expect("sh deploy/packaging/stamp", buildSource{})
	sh("git init -q; git config user.name Test; git config user.email test@example.com; git add .; git commit -qm first")
	commit := sh("git rev-parse HEAD")
	expect("sh deploy/packaging/stamp", buildSource{commit: commit})
	sh("git tag v" + release)
	expect("sh deploy/packaging/stamp", buildSource{commit: commit, tagged: true})
	sh("git archive --prefix=unpacked/ HEAD | tar -xf -")
	expect("sh deploy/packaging/stamp", buildSource{commit: commit, tagged: true, modified: true})

	// An unpacked archive keeps its own commit, even inside another repository.
	sh("git commit -q --allow-empty -m second")
	expect("sh unpacked/deploy/packaging/stamp", buildSource{commit: commit, tagged: true})
}
