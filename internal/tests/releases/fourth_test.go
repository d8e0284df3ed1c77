package releases_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// additionsOf040 is the folder of an archive with the data that 0.3.0 could not store.
const additionsOf040 = "fourth/"

// TestAdditionsOfRelease040 uses what 0.4.0 can store and 0.3.0 cannot. Most scenarios write to the same store, so each
// has a copy of the files.
func TestAdditionsOfRelease040(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	binary, original := proctest.Program(t), t.TempDir()
	archive := filepath.Join(repository, "testdata", "releases", "store-05c13234.tar.xz")
	unpackFolder(t, archive, additionsOf040, original)
	checkDescriptions(t, original)
	applyCorrections(t, archive, additionsOf040, original)
	for name, scenario := range map[string]func(*testing.T, fixture){
		"answers":    func(t *testing.T, f fixture) { f.checkAnswers(t, "store", "") },
		"events":     testStoredTimeRulesApply,
		"sql":        testStoredIndexAndCopyMarkApply,
		"moves":      testMovedValuesSurvive,
		"archive":    testRestoreOfFolderArchive,
		"key-backup": testKeyBackupKnowsItsOwner,
		"evictor":    testArchiveKnowsItsEvictor,
		"cluster":    func(t *testing.T, f fixture) { f.checkVaults(t, "cluster/a", "cluster/c") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := fixture{binary: binary, dir: t.TempDir(), home: t.TempDir()}
			copyTree(t, original, f.dir)
			scenario(t, f)
		})
	}
}

// checkPrints requires a text in the output of a command, whatever its exit code.
func (f fixture) checkPrints(t *testing.T, text string, args ...string) {
	t.Helper()
	if r := f.exec(t, "store", args...); !strings.Contains(r.stdout+r.stderr, text) {
		t.Errorf("graven %q does not print %q:\n%s%s", args, text, r.stdout, r.stderr)
	}
}

// checkMovedValues asks about the moved, held and pruned values, and about their history and policy.
func (f fixture) checkMovedValues(t *testing.T, store string) {
	t.Helper()
	for _, prefix := range []string{"files-moved", "files-h", "files-p"} {
		f.checkAnswers(t, store, prefix)
	}
}

func testStoredTimeRulesApply(t *testing.T, f fixture) {
	f.run(t, 0, "retention", "confirm-clock", "--reason", "upgrade")
	for _, event := range []struct{ stream, minute, line string }{
		{"local", "2020-08-03T22:30", "04/08/2020 00:30:05 later"},
		{"syslog", "2020-02-29T10:00", "Feb 29 10:00:05 till shop[7]: later"},
		{"packed", "2020-05-01T00:00", `{"time":"2020-05-01T00:00:05Z"}`},
	} {
		must(t, os.WriteFile(filepath.Join(f.dir, "event"), []byte(event.line+"\n"), 0o600))
		f.run(t, 0, "events", "add", event.stream, "event")
		found := f.run(t, 0, "events", "search", event.stream, "--since", event.minute+":00Z", "--until", event.minute+":59Z")
		if found != event.line+"\n" {
			t.Errorf("%s has %q at %s, expected %q", event.stream, found, event.minute, event.line)
		}
		f.run(t, 0, "events", "search", event.stream, "--prove", "new-"+event.stream)
		f.run(t, 0, "verify", "new-"+event.stream, "--vkey", "@keys/main.vkey")
	}
}

func testStoredIndexAndCopyMarkApply(t *testing.T, f fixture) {
	const uniqueViolation = "23505"
	f.run(t, 0, "retention", "confirm-clock", "--reason", "upgrade")
	f.checkPrints(t, uniqueViolation, "sql", "INSERT INTO bins VALUES (4, 7, NULL)")
	f.run(t, 0, "sql", "INSERT INTO bins VALUES (4, 9, 'b'); DELETE FROM bins WHERE id = 2; SELECT graven_check('bins')")
	f.checkPrints(t, "mailing", "shred", "--data-subject", "s-free") // the table with a copy of the subject's row
	f.run(t, 0, "shred", "--data-subject", "s-free", "--partial")
	if events := f.run(t, 0, "events", "search", "visits"); events != "" {
		t.Errorf("the events of a shredded subject can be read:\n%s", events)
	}
	f.checkVaults(t, "store")
}

func testMovedValuesSurvive(t *testing.T, f fixture) {
	f.run(t, 0, "--vault", "files", "export", "moved", "--audit-package")
	f.run(t, 0, "verify", "moved", "--vkey", "@keys/files.vkey")
	f.run(t, 0, "sync", "store", "mirror", "--vault", "files") // the mirror is from before the moves
	f.checkMovedValues(t, "mirror")
	f.run(t, 0, "--vault", "files", "rebuild")
	f.checkMovedValues(t, "store")

	for _, vault := range []string{"files", "objects"} {
		f.run(t, 0, "--vault", vault, "retention", "confirm-clock", "--reason", "upgrade")
		f.run(t, 0, "--vault", vault, "dispose")
	}
	f.checkAnswers(t, "store", "object-not-expired")
	f.checkAnswers(t, "store", "files-held")
	f.run(t, 0, "--vault", "files", "hold", "release", "on-key", "--reason", "settled")
	f.run(t, 0, "--vault", "files", "dispose")
	f.checkAnswers(t, "store", "files-moved")
	f.checkVaults(t, "store", "mirror")
}

func testRestoreOfFolderArchive(t *testing.T, f fixture) {
	f.run(t, 0, "--store", "restored", "restore", "archive", "--key-backup", "key-backup", "--recovery-key", "keys/recovery.key", "--vkey", "@keys/main.vkey")
	f.checkMovedValues(t, "restored")
	f.checkAnswers(t, "restored", "main-events-visits")
	f.checkPrints(t, "REMOVED", "--store", "back", "restore", "--ledger-only", "archive", "--vault", "spent")
}

func testKeyBackupKnowsItsOwner(t *testing.T, f fixture) {
	const backup = "heir-keys --recovery-key keys/recovery.pub"
	f.run(t, exitConflict, strings.Fields("--store replaced keyring backup "+backup)...)
	f.run(t, 0, strings.Fields("--store heir keyring backup --take-over "+backup)...) // unpacking has moved the owner
}

// testArchiveKnowsItsEvictor relies on the unpacked vault being a copy of the one that evicted.
func testArchiveKnowsItsEvictor(t *testing.T, f fixture) {
	for _, store := range []string{"bucket", "evicted"} {
		f.run(t, 0, "--store", store, "retention", "confirm-clock", "--reason", "upgrade")
	}
	env := append(strings.Fields(f.read(t, "keys/bucket.env")), "HOME="+f.home, "AWS_EC2_METADATA_DISABLED=true")
	command := func(line string) *exec.Cmd {
		cmd := exec.Command(f.binary, strings.Fields(line)...)
		cmd.Dir, cmd.Env = f.dir, env
		return cmd
	}
	bucket := proctest.Start(t, command("--store bucket serve --listen 127.0.0.1:0 --s3-listen 127.0.0.1:0 --token-file keys/admin.token --drain 1ms"))
	env = append(env, "AWS_ENDPOINT_URL="+bucket.Fields(t, "s3")["s3"])
	if value, err := command("--store evicted get big").Output(); err != nil || string(value) != f.read(t, "input/big.txt") {
		t.Errorf("the evicted value differs from input/big.txt: %v", err)
	}
	f.run(t, 0, "--store", "evicted", "hold", "release", "matter", "--reason", "settled")
	if output, err := command("--store evicted backup s3://main/archive").CombinedOutput(); !strings.Contains(string(output), "evicted-by.json") {
		t.Errorf("the backup does not mention the copy that evicted: %v\n%s", err, output)
	}
	must(t, bucket.Stop())
}
