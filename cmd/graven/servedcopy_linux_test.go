package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/deploy"
	"graven/internal/testkit/lifetest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// A practice copy is often served with the settings of its original.
func TestServedCopyRemovesNoKeyFromTheBackup(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	for _, kind := range []deploy.Kind{deploy.Server, deploy.Tenant} {
		t.Run(string(kind), func(t *testing.T) {
			dir := t.TempDir()
			run := func(name string, args ...string) string {
				t.Helper()
				var talk strings.Builder
				cmd := exec.CommandContext(t.Context(), name, args...)
				cmd.Dir, cmd.Stderr, cmd.Env = dir, &talk, append(os.Environ(), "XDG_STATE_HOME="+t.TempDir(), "GRAVEN="+program)
				out, err := cmd.Output()
				if err != nil {
					t.Fatalf("%s: %v\n%s", args, err, &talk)
				}
				return string(out)
			}
			run("sh", "-ec", `chmod 711 . ..; mkdir keys; export GRAVEN_STORE=live
				"$GRAVEN" keygen --type recovery --out recovery.key >recovery.pub
				"$GRAVEN" init
				"$GRAVEN" retention set main --encrypt
				for name in ann bob; do echo $name | "$GRAVEN" put $name --data-subject $name; done`)
			shred := func(store, person string, marks int) {
				t.Helper()
				flags := []string{"--key-backup", filepath.Join(dir, "keys"), "--recovery-key", filepath.Join(dir, "recovery.pub")}
				d := deploy.Start(t, deploy.Options{Kind: kind, Program: program, Store: filepath.Join(dir, store), Token: lifetest.Token, Flags: flags})
				run(program, "shred", "--data-subject", person, "--server", d.URL, "--token-file", d.TokenFile, "--trust-first-key")
				if err := d.Stop(); err != nil { // its last round saves the keys
					t.Fatal(err)
				}
				if got := shredMarks(t, os.DirFS(flags[1])); got != marks {
					t.Fatalf("after a shred of %s in %s, the backup has %d marks, expected %d", person, store, got, marks)
				}
			}
			shred("live", "bob", 1)
			run("cp", "-a", "live", "practice")
			keys := filepath.Join(dir, "keys")
			if kind == deploy.Tenant {
				keys = filepath.Join(keys, "acme")
			}
			run("sh", "-c", `"$GRAVEN" serve --store practice --listen 127.0.0.1:0 --key-backup "$0" --recovery-key recovery.pub 2>said
				[ $? = 6 ] && grep -q 'another copy of this store' said`, keys)
		})
	}
}

func shredMarks(t *testing.T, backup fs.FS) (marks int) {
	err := fs.WalkDir(backup, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".keys") {
			return err
		}
		text, err := fs.ReadFile(backup, name)
		marks += strings.Count(string(text), " shredded ")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return marks
}
