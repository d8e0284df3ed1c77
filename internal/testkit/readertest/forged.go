package readertest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
)

// WithoutInputs returns the start of a forged sample: what readers trust and ask for, but nothing to read.
func (s Sample) WithoutInputs() Sample {
	return Sample{Vault: s.Vault, VKey: s.VKey, Env: s.Env, Record: s.Record, Keys: s.Keys}
}

// WithCopyOfStore returns a sample that has only a copy of the store, for a forger to change.
func (s Sample) WithCopyOfStore(t testing.TB) Sample {
	forged := s.WithoutInputs()
	forged.Store = Copy(t, s.Store)
	forged.Folder = forged.VaultFolder()
	return forged
}

// VaultFolder returns the folder of the vault in the store.
func (s Sample) VaultFolder() string { return filepath.Join(s.Store, "vaults", s.Vault) }

// Records returns the lines of the store's log, each with its line feed.
func (s Sample) Records(t testing.TB) (lines []string) {
	names, err := filepath.Glob(filepath.Join(s.VaultFolder(), "log", "log-*"))
	must(t, err)
	for _, name := range names {
		lines = slices.AppendSeq(lines, strings.Lines(read(t, name)))
	}
	return lines
}

// Signer returns the log's signing key, or nil if the store lacks it.
func (s Sample) Signer(t testing.TB) *proof.MessageSigner {
	key, err := os.ReadFile(filepath.Join(s.VaultFolder(), "meta", "keys", "priv", "log.skey"))
	if os.IsNotExist(err) {
		return nil
	}
	must(t, err)
	signer, err := proof.NewMessageSigner(strings.TrimSpace(string(key)))
	must(t, err)
	return signer
}

// EditFile returns a copy of some evidence after a change. A package is resealed if the store has the log's key.
func (s Sample) EditFile(t testing.TB, file File, change func(path string)) File {
	file.Path = Copy(t, file.Path)
	change(file.Path)
	if signer := s.Signer(t); signer != nil && file.IsPackage() {
		Reseal(t, file.Path, signer)
	}
	return file
}

var hashInRecord = regexp.MustCompile(`sha256:([0-9a-f]{64})`)

// WithEditedRecord changes the last hash in the sample's record: in the log, in the server's answers, and in the files.
func (s Sample) WithEditedRecord(t *testing.T, files ...File) Sample {
	hashes := hashInRecord.FindAllStringSubmatch(s.Records(t)[s.Record], -1)
	hash := hashes[len(hashes)-1][1]
	edit := Edit{Old: hash, New: strings.Repeat("0", 8) + hash[8:]}
	forged := s.WithCopyOfStore(t)
	edit.InFiles(t, filepath.Join(forged.Folder, "log"))
	forged.Log = edit.InAnswers(t, s.Log)
	forged.API = forged.Log
	for _, file := range files {
		forged.Files = append(forged.Files, s.EditFile(t, file, func(path string) { edit.InFiles(t, path) }))
	}
	return forged
}

// WithShortenedLog removes the last group from the log, and makes the mark of a clean shutdown fit.
func (s Sample) WithShortenedLog(t testing.TB) Sample {
	forged := s.WithCopyOfStore(t)
	lines := s.Records(t)
	size := len(lines) - 1
	for !strings.HasPrefix(lines[size-1], `{"v":1,"kind":"commit"`) {
		size--
	}
	names, err := filepath.Glob(filepath.Join(forged.Folder, "log", "log-*"))
	must(t, err)
	for _, name := range names {
		write(t, name, strings.TrimSuffix(read(t, name), strings.Join(lines[size:], "")))
	}
	must(t, os.RemoveAll(filepath.Join(forged.Folder, "wal"))) // it still has the group
	must(t, os.Mkdir(filepath.Join(forged.Folder, "wal"), 0o700))
	write(t, filepath.Join(forged.Folder, "meta", "host", "clean"), fmt.Sprintln("clean", size))
	return forged
}

// Require fails the test if an answer has another verdict.
func Require(t testing.TB, expected Verdict, answers []Answer) {
	t.Helper()
	for _, a := range answers {
		if a.Verdict != expected {
			t.Errorf("expected %q, got %v", expected, a)
		}
	}
}
