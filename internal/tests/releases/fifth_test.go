package releases_test

import (
	"os"
	"path/filepath"
	"testing"

	"graven/internal/format/rescue"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// additionsOf050 is the folder of an archive with the data that 0.4.0 could not store.
const additionsOf050 = "fifth/"

// TestAdditionsOfRelease050 uses what 0.5.0 can store and 0.4.0 cannot. Each scenario has a copy of the files.
func TestAdditionsOfRelease050(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	binary, original := proctest.Program(t), t.TempDir()
	archive := filepath.Join(repository, "testdata", "releases", "store-5e02791f.tar.xz")
	unpackFolder(t, archive, additionsOf050, original)
	checkDescriptions(t, original)
	applyCorrections(t, archive, additionsOf050, original)
	for name, scenario := range map[string]func(*testing.T, fixture){
		"answers":   testAnswersAndNewPackage,
		"copies":    testRestoreAndRebuildOfAllVaults,
		"sql":       testStoredLetterCaseApplies,
		"retention": testStoredHoldAndReopeningApply,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := fixture{binary: binary, dir: t.TempDir(), home: t.TempDir()}
			copyTree(t, original, f.dir)
			scenario(t, f)
		})
	}
}

func testAnswersAndNewPackage(t *testing.T, f fixture) {
	f.checkAnswers(t, "store", "")
	f.checkVaults(t, "store")
	for _, name := range []string{"README.txt", "rescue.sh"} { // otherwise every check after an upgrade would warn of them
		if text, err := os.ReadFile(filepath.Join(f.dir, "store", "vaults", "ascii", name)); err != nil || !rescue.IsEarlier(text) {
			t.Errorf("the %s of that release is not recognised (%v)", name, err)
		}
	}
	f.run(t, 0, "export", "again", "--audit-package")
	f.run(t, 0, "verify", "again", "--vkey", "@keys/main.vkey")
}

func testRestoreAndRebuildOfAllVaults(t *testing.T, f fixture) {
	f.run(t, 0, "--store", "restored", "restore", "backup", "--recovery-key", "keys/recovery.key")
	f.run(t, 0, "rebuild")
	for _, vault := range []string{"main", "ascii", "unicode", "many"} {
		f.checkAnswers(t, "restored", vault+"-")
		f.checkAnswers(t, "store", vault+"-")
	}
}

func testStoredLetterCaseApplies(t *testing.T, f fixture) {
	const uniqueViolation = "23505"
	f.checkPrints(t, uniqueViolation, "--vault", "unicode", "sql", "INSERT INTO names VALUES (4, 'ÖL')")
	f.checkPrints(t, uniqueViolation, "--vault", "ascii", "sql", "INSERT INTO names VALUES (4, 'OAK')")
	f.run(t, 0, "--vault", "ascii", "sql", "INSERT INTO names VALUES (5, 'Äpfel'), (6, 'äpfel'); SELECT graven_check('names')")
	f.run(t, 0, "--vault", "many", "sql", "DELETE FROM numbers WHERE n % 100 = 0; SELECT graven_check('numbers')")
	f.checkVaults(t, "store")
}

func testStoredHoldAndReopeningApply(t *testing.T, f fixture) {
	f.run(t, 0, "retention", "confirm-clock", "--reason", "upgrade")
	f.run(t, 0, "dispose", "--reason", "schedule")
	for _, name := range []string{"main-held", "main-kept", "main-reopened", "main-survivor"} {
		f.checkAnswers(t, "store", name)
	}
	f.run(t, 0, "hold", "release", "matter", "--reason", "settled", "--vault", "main")
	f.run(t, 0, "dispose", "--reason", "schedule")
	f.run(t, exitNotFound, "get", "dated/held")
	f.checkVaults(t, "store")
}
