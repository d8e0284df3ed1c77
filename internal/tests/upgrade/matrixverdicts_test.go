//go:build unix

package upgrade_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/readertest"
	"graven/internal/testkit/tally"
)

// TestVerdictsWithoutAFeature gives every reader what belongs to no row: data of a newer release, and forgeries of a
// whole log. Each case names the readers that it must reach.
func TestVerdictsWithoutAFeature(t *testing.T) {
	tally.FromCI(t)
	const (
		ofFolders  = "check reader.py rescue.sh"
		ofLogs     = "check audit mirror reader.py rescue.sh"
		ofPackages = "verify page console"
	)
	bench := readertest.NewBench(t, program(t, current))
	for _, c := range []struct {
		forgery
		verdict readertest.Verdict
		says    string
		readers string
	}{
		{newerDocument(record.KindPolicy, ""), readertest.CannotTell, "zones/1", ofLogs},
		{newerDocument(record.KindPolicy, `{"v":5,"kind":"policy"}`), readertest.CannotTell, "policy/5", ofLogs},
		{newerDocument(record.KindAuthority, `{"v":3,"kind":"authority"}`), readertest.CannotTell, "authority/3", ofLogs},
		{newerCommit, readertest.CannotTell, "commit/2", ofFolders},
		{editedEvidence("key.proof", "graven-proof 1", "graven-proof 9"), readertest.CannotTell, "version|newer", "verify console Go Python TypeScript"},
		{newerPackage(true), readertest.CannotTell, "version 9", ofPackages},

		{newerPackage(false), readertest.Changed, "", ofPackages},
		{editedOnDisk("log", `{"v":1,"kind":"commit"`, `{"v":2,"kind":"commit"`), readertest.Changed, "", ofFolders},
		{editedOnDisk("log", `{"v":1,"kind":"genesis"`, `{"v":2,"kind":"genesis"`), readertest.Changed, "", ofFolders},
		{editedOnDisk("blocks", `"tx/1"`, `"tx/2"`), readertest.Changed, "", ofFolders},
		{changedValueOfNewerVault, readertest.Changed, "", ofFolders},
		{forgery{"a shortened log", func(s *specimen) readertest.Sample { return s.honest.WithShortenedLog(s.t) }}, readertest.Changed, "", ofFolders},
		{rewritten, readertest.Changed, "", ofFolders},
		{keyInVariable(rewritten), readertest.Changed, "", ofFolders},
		{otherLog, readertest.Changed, "", ofFolders},
		{keyInVariable(otherLog), readertest.Changed, "", ofFolders},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := matrixRow{replacesScenario: true, script: "put a two\nprove a --out key.proof", files: "key.proof"}
			sample, reached := c.make(newSpecimen(t, bench, "tx/1", r, nil)), []string{}
			for _, reader := range readertest.Readers {
				for _, a := range reader.Read(bench, t, sample) {
					reached = append(reached, reader.Name)
					if a.Verdict != c.verdict || !regexp.MustCompile(c.says).MatchString(a.Text) {
						t.Errorf("%s: expected %q with %q, got %v", reader.Name, c.verdict, c.says, a)
					}
					if c.verdict == readertest.CannotTell && accusation.MatchString(a.Text) {
						t.Errorf("%s accuses: %v", reader.Name, a)
					}
				}
			}
			if got := strings.Join(reached, " "); got != c.readers {
				t.Errorf("the case reached %s, expected %s", got, c.readers)
			}
		})
	}
}

var accusation = regexp.MustCompile(`(?i)damaged|damage:|dishonest|(failed verification|verification failed)`)

// newerDocument puts a document into force. Without a text, it is the present policy with an unknown feature.
func newerDocument(kind, text string) forgery {
	return forgery{"a newer " + kind + " " + text, func(s *specimen) readertest.Sample {
		forged := s.honest.WithCopyOfStore(s.t)
		current := filepath.Join(forged.Folder, "meta", kind, "current.json")
		if text == "" {
			text = strings.Replace(strings.TrimSpace(s.read(current)), `],"classes"`, `,"zones/1"],"classes"`, 1)
		}
		forgetest.Document(s.t, forged.Store, kind, text)
		s.write(current, text+"\n")
		forged.Log = s.bench.Serve(s.t, forged)
		return forged
	}}
}

var newerCommit = forgery{"a newer commit", func(s *specimen) readertest.Sample {
	forged := s.honest.WithCopyOfStore(s.t)
	forgetest.ForgeIn(s.t, forged.Store, forgetest.Forgery{Space: record.SpaceUser, Writes: []forgetest.Write{{Key: "a"}}, Edit: func(line []byte) []byte {
		return bytes.Replace(line, []byte(`{"v":1,"kind":"commit"`), []byte(`{"v":2,"kind":"commit"`), 1)
	}})
	return forged
}}

var changedValueOfNewerVault = forgery{"a changed value of a newer vault", func(s *specimen) readertest.Sample {
	forged := newerDocument(record.KindPolicy, "").make(s)
	forged.Log = ""
	readertest.Edit{Old: "second value", New: "SECOND VALUE"}.InFiles(s.t, filepath.Join(forged.Folder, "blocks"))
	return forged
}}

// newerPackage gives the report another version. A newer release would also sign that.
func newerPackage(isSigned bool) forgery {
	return forgery{fmt.Sprint("a package of version 9, signed: ", isSigned), func(s *specimen) readertest.Sample {
		forged := s.editFile("package", func(string) {})
		folder := forged.Files[0].Path
		report := filepath.Join(folder, "report.txt")
		s.write(report, regexp.MustCompile(`/v\d\n`).ReplaceAllString(s.read(report), "/v9\n"))
		if isSigned {
			readertest.Reseal(s.t, folder, s.honest.Signer(s.t))
		}
		return forged
	}}
}

// rewritten is a store that is intact in itself, and has the origin of the trusted key.
var rewritten = forgery{"a log that was rewritten under another key", func(s *specimen) readertest.Sample {
	origin, _, _ := strings.Cut(s.honest.VKey, "+")
	s.run("--store other init --origin " + origin + "\n--store other put a one")
	forged := s.honest.WithoutInputs()
	forged.Store = s.path("other")
	forged.Folder = forged.VaultFolder()
	must(s.t, os.RemoveAll(filepath.Join(forged.Folder, "meta", "keys", "priv")))
	return forged
}}

var otherLog = forgery{"another log", func(s *specimen) readertest.Sample {
	s.run("--store other init")
	forged := s.honest.WithoutInputs()
	forged.Store = s.path("other")
	forged.Folder = forged.VaultFolder()
	return forged
}}

func keyInVariable(f forgery) forgery {
	return forgery{f.name + ", with the key in a variable", func(s *specimen) readertest.Sample {
		forged := f.make(s)
		forged.Env = []string{"GRAVEN_LOG_KEY=" + forged.VKey}
		forged.VKey = ""
		return forged
	}}
}

// newBench returns a bench that verifies packages with the page of this release. A bench keeps the page of its first
// package, which could otherwise be a released one.
func newBench(t *testing.T) *readertest.Bench {
	bench := readertest.NewBench(t, program(t, current))
	fresh := newShell(t, "main")
	fresh.run("--store store init\n--store store put a one\n--store store export package --audit-package")
	vkey, _, _ := strings.Cut(fresh.run("--store store key").stdout, "\n")
	readertest.Require(t, readertest.Genuine, bench.Page(t, readertest.Sample{VKey: vkey, Files: []readertest.File{{Path: fresh.path("package")}}}))
	return bench
}

// TestReadersOfReleasedData gives the packages and vaults that releases have written to the readers of those.
func TestReadersOfReleasedData(t *testing.T) {
	tally.FromCI(t)
	bench := newBench(t)
	for _, part := range []string{"046d5e4d/more", "2f9acc6b/third", "05c13234/fourth", "5e02791f/fifth"} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			s := newShell(t, "main")
			s.unpack(part)
			packages, _ := filepath.Glob(s.path("package*"))
			vaults, _ := filepath.Glob(s.path("store/vaults/*"))
			if len(packages) == 0 || len(vaults) == 0 {
				t.Fatalf("the release has %d packages and %d vaults", len(packages), len(vaults))
			}
			var samples []readertest.Sample
			for _, folder := range packages {
				report := s.read(filepath.Join(folder, "report.txt"))
				file := readertest.File{Path: folder, Unsigned: !strings.Contains(report, "\n\n")}
				samples = append(samples, readertest.Sample{VKey: regexp.MustCompile(`\nkey (.*)`).FindStringSubmatch(report)[1], Files: []readertest.File{file}})
			}
			for _, folder := range vaults {
				samples = append(samples, readertest.Sample{VKey: strings.TrimSpace(s.read(filepath.Join(folder, "meta/keys/pub/log.vkey"))), Folder: folder})
			}
			for _, sample := range samples {
				for _, reader := range readertest.Readers {
					readertest.Require(t, readertest.Genuine, reader.Read(bench, t, sample))
				}
			}
		})
	}
}
