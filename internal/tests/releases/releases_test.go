// Package releases_test checks that the current command still works with the stores, backups and
// proofs that released versions wrote. testdata/releases/README.md describes the archives.
package releases_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const repository = "../../.."

func TestReleasedFormats(t *testing.T) {
	tally.FromCI(t)
	archives, err := filepath.Glob(filepath.Join(repository, "testdata", "releases", "*.tar.xz"))
	must(t, err)
	if len(archives) == 0 {
		t.Fatal("testdata/releases holds no archive")
	}
	binary := proctest.Program(t)
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			original := t.TempDir()
			unpack(t, archive, original)
			checkDescriptions(t, original)
			applyCorrections(t, archive, "", original)
			for name, scenario := range map[string]func(*testing.T, fixture){
				"answers": testAnswers,
				"proofs":  testNewProofs,
				"restore": testRestore,
				"rebuild": testRebuild,
				"write":   testWrite,
				"damage":  testDamageIsNoticed,
			} {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					// Each scenario gets the files exactly as the release left them.
					f := fixture{binary: binary, dir: t.TempDir(), home: t.TempDir()}
					copyTree(t, original, f.dir)
					scenario(t, f)
				})
			}
		})
	}
}

// testAnswers reads the old files. The questions include the verification of every old proof.
func testAnswers(t *testing.T, f fixture) {
	f.checkAnswers(t, "store", "")
	f.checkAnswers(t, "mirror", "main-")
	f.checkVaults(t, "store", "mirror", "sealed")
	f.run(t, 0, "snapshot", "verify", "--replay")
}

// testNewProofs proves old records again. Each new proof must say what the old one said.
func testNewProofs(t *testing.T, f fixture) {
	for _, row := range f.table(t, "provings", 3) {
		name, file := row[0], "new-"+row[0]+".proof"
		f.run(t, 0, append([]string{"prove", "--out", file}, words(t, row[1])...)...)
		verify := append([]string{"verify", file, "-o", "json"}, words(t, row[2])...)
		if err := f.ask(t, "store", "verify-"+name, verify); err != nil {
			t.Error(err)
		}
	}
}

func testRestore(t *testing.T, f fixture) {
	f.run(t, 0, "restore", "backup", "--store", "restored")
	f.checkAnswers(t, "restored", "main-")
	f.run(t, 0, "restore", "--ledger-only", "backup.tar.zst", "--store", "streamed")
	f.checkAnswers(t, "streamed", "main-l")
	f.run(t, 0, "sync", "files:stick", "carried", "--vault", "main")
	f.checkAnswers(t, "carried", "main-l")

	put := []string{"--store", "restored", "put", "new", "input/v1.txt"}
	f.run(t, exitDenied, put...)
	f.run(t, 0, "--store", "restored", "adopt", "--newest", "keys/main.checkpoint")
	f.run(t, 0, put...)
	f.checkVaults(t, "restored", "streamed", "carried")
}

func testRebuild(t *testing.T, f fixture) {
	f.run(t, 0, "rebuild")
	f.checkAnswers(t, "store", "main-")
	f.checkVaults(t, "store")
}

// testWrite adds to the old files. Request IDs, the vault policy and SQL constraints still apply.
func testWrite(t *testing.T, f fixture) {
	f.run(t, 0, "put", "doc/a", "input/v1.txt", "--type", "text/plain", "--actor", "ann", "--id", "first")
	f.checkValue(t, "store", "doc/a", "input/v3.txt") // the repeated request wrote nothing
	f.run(t, exitConflict, "put", "doc/a", "input/v2.txt", "--actor", "ann", "--id", "first")
	f.run(t, exitDenied, "put", "signed/b", "input/v1.txt", "--actor", "alice")
	f.run(t, 0, "put", "signed/b", "input/v1.txt", "--actor", "alice", "--sign", "keys/alice.skey")
	f.run(t, exitDenied, "put", "once/x", "input/v2.txt")
	f.run(t, 0, "put", "doc/a", "input/big.txt")
	f.run(t, 0, "--store", "sealed", "put", "b", "input/v2.txt", "--passphrase-file", "keys/passphrase")

	const uniqueViolation = "23505"
	if r := f.exec(t, "store", "sql", "INSERT INTO people (name) VALUES ('Ada')"); r.code == 0 || !strings.Contains(r.stderr, uniqueViolation) {
		t.Errorf("a duplicate row: exit code %d, expected error %s\n%s", r.code, uniqueViolation, r.stderr)
	}
	f.run(t, 0, "sql", "INSERT INTO people (name) VALUES ('Grace'); DELETE FROM people WHERE name = 'Alan'")
	f.run(t, 0, "sql", "SELECT graven_check('orders'), graven_check('people')")

	oldSize := strings.Split(f.read(t, "keys/main.checkpoint"), "\n")[1]
	f.run(t, 0, "prove", "--consistency", oldSize, "--out", "grown.proof")
	f.run(t, 0, "verify", "grown.proof", "--vkey", "@keys/main-2.vkey", "--old", "keys/main.checkpoint")

	f.run(t, 0, "backup", "--ledger-only", "backup")
	f.run(t, 0, "restore", "--ledger-only", "backup", "--store", "restored")
	f.run(t, 0, "sync", "store", "mirror", "--vault", "main")
	for _, store := range []string{"store", "mirror", "restored"} {
		f.checkValue(t, store, "doc/a", "input/big.txt")
	}
	f.checkVaults(t, "store", "mirror", "restored", "sealed")
}

// testDamageIsNoticed shows that the comparisons of the other scenarios can fail.
func testDamageIsNoticed(t *testing.T, f fixture) {
	if err := f.ask(t, "store", "main-get", []string{"get", "doc/back", "--range", "0-3"}); err == nil {
		t.Error("a different answer was accepted")
	}

	flipBit(t, filepath.Join(f.dir, "proofs", "key.proof"))
	if f.answers(t, "store", "verify-key") == nil {
		t.Error("a damaged proof was accepted")
	}

	blocks, err := filepath.Glob(filepath.Join(f.dir, "store", "vaults", "main", "blocks", "sealed", "*", "*.blk"))
	must(t, err)
	for _, block := range blocks {
		flipBit(t, block)
	}
	if f.answers(t, "store", "main-get-big") == nil {
		t.Error("a value in a damaged block was accepted")
	}
	if f.vaults(t, "store") == nil {
		t.Error("a damaged store passed the check")
	}
}

func flipBit(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	data[len(data)/2] ^= 1
	must(t, os.WriteFile(path, data, 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
