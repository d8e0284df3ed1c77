//go:build unix

package upgrade_test

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/readertest"
)

// forgery makes a sample that has only the inputs which it has changed.
type forgery struct {
	name string
	make func(s *specimen) readertest.Sample
}

type forgedSample struct {
	name   string
	sample readertest.Sample
}

func (s *specimen) forge(r matrixRow) (all []forgedSample) {
	forgeries := r.forgeries
	if !r.isOutsideTheLog {
		forgeries = append([]forgery{editedRecord}, forgeries...)
	}
	for _, f := range forgeries {
		all = append(all, forgedSample{f.name, f.make(s)})
	}
	return all
}

func (s *specimen) file(name string) readertest.File {
	i := slices.IndexFunc(s.honest.Files, func(f readertest.File) bool { return filepath.Base(f.Path) == name })
	if i < 0 {
		s.t.Fatalf("the sample has no file %s", name)
	}
	return s.honest.Files[i]
}

// editFile returns a sample that has only a changed copy of one file.
func (s *specimen) editFile(name string, change func(path string)) readertest.Sample {
	forged := s.honest.WithoutInputs()
	forged.Files = []readertest.File{s.honest.EditFile(s.t, s.file(name), change)}
	return forged
}

// editedRecord changes the feature's record, wherever a reader gets that record from.
var editedRecord = forgery{"an edited record", func(s *specimen) readertest.Sample {
	return s.honest.WithEditedRecord(s.t, s.file("record.proof"), s.file("package"))
}}

// editedEvidence changes a text in one of the row's files.
func editedEvidence(name, old, with string) forgery {
	return forgery{with + " for " + old, func(s *specimen) readertest.Sample {
		return s.editFile(name, func(path string) { readertest.Edit{Old: old, New: with}.InFiles(s.t, path) })
	}}
}

// editedOnDisk changes a text in some files of the vault's folder.
func editedOnDisk(below, old, with string) forgery {
	return forgery{with + " for " + old + " in " + below, func(s *specimen) readertest.Sample {
		forged := s.honest.WithCopyOfStore(s.t)
		readertest.Edit{Old: old, New: with}.InFiles(s.t, filepath.Join(forged.Folder, below))
		return forged
	}}
}

// editedBackup changes a text in the folder that the row gives to reader.py and rescue.sh.
func editedBackup(old, with string) forgery {
	return forgery{with + " for " + old, func(s *specimen) readertest.Sample {
		forged := s.honest.WithoutInputs()
		forged.Folder = readertest.Copy(s.t, s.honest.Folder)
		readertest.Edit{Old: old, New: with}.InFiles(s.t, forged.Folder)
		return forged
	}}
}

// breach is a deletion that breaks a rule. The operator has signed it, so every hash is right. The space is in hex, or
// empty for the users' keys.
func breach(space, prefix string) forgery {
	return forgery{"a signed deletion under " + prefix, func(s *specimen) readertest.Sample {
		key, _ := s.newestKey(space, prefix)
		spaceByte, err := hex.DecodeString(cmp.Or(space, "6b"))
		must(s.t, err)
		forged := s.honest.WithCopyOfStore(s.t)
		forgetest.ForgeIn(s.t, forged.Store, forgetest.Forgery{Space: spaceByte[0], Writes: []forgetest.Write{{Key: key}}})
		forged.Log = s.bench.Serve(s.t, forged)
		return forged
	}}
}

// wrongState is a signed commit whose state root does not follow from the log. No server opens such a vault.
var wrongState = forgery{"a signed, wrong state", func(s *specimen) readertest.Sample {
	forged := s.honest.WithCopyOfStore(s.t)
	forgetest.ForgeIn(s.t, forged.Store, forgetest.Forgery{Space: record.SpaceUser, Writes: []forgetest.Write{{Key: "plain"}}, Edit: func(line []byte) []byte {
		if before, _, isCommit := bytes.Cut(line, []byte(`"state":"`)); isCommit {
			return append(before, `"state":"`+strings.Repeat("A", 43)+`="}`...)
		}
		return line
	}})
	return forged
}}

// falseErasure withholds the value of a key. The server gives the true reason why the last put of another is gone.
func falseErasure(key, erased string) forgery {
	return forgery{"the erasure of " + erased + " for " + key, func(s *specimen) readertest.Sample {
		forged := s.editFile("package", func(folder string) {
			name := filepath.Join(folder, "trail.jsonl")
			trail, err := os.ReadFile(name)
			must(s.t, err)
			reason := regexp.MustCompile(`"key":"` + erased + `".*("(?:erased|lost)":\d+)`).FindSubmatch(trail)[1]
			file := regexp.MustCompile(`"key":"` + key + `".*("file":"[^"]*")`).FindSubmatch(trail)[1]
			must(s.t, os.WriteFile(name, bytes.Replace(trail, file, reason, 1), 0o600))
		})
		_, seq := s.newestKey("", erased)
		forged.API = readertest.Withhold(s.t, s.honest.API, key, erased, seq)
		forged.Keys = []string{key}
		return forged
	}}
}

// wrongStampSignature changes the last byte of an evidence record in the package, which is part of the token's signature.
var wrongStampSignature = forgery{"a wrong signature of a time stamp", func(s *specimen) readertest.Sample {
	return s.editFile("package", func(folder string) {
		names, err := filepath.Glob(filepath.Join(folder, "evidence", "*", "*.ers"))
		must(s.t, err)
		data, err := os.ReadFile(names[0])
		must(s.t, err)
		data[len(data)-1] ^= 1
		must(s.t, os.WriteFile(names[0], data, 0o600))
	})
}}
