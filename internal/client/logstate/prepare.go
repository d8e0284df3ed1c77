package logstate

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/util/durable"
	"graven/internal/util/filelock"
	"graven/internal/util/private"
)

// Prepare returns [File], and creates its folder. If the file is missing, it starts with the newest checkpoint of that log
// that was saved anywhere in home: under a URL, or under another of the log's keys.
func Prepare(home, vkey string) (file string, err error) {
	file = File(home, vkey)
	if isSaved(file) {
		return file, nil
	}
	verifier, err := proof.NewVerifier(vkey)
	if err != nil {
		return "", err
	}
	if err := private.MkdirAll(filepath.Dir(file)); err != nil {
		return "", err
	}
	lock, err := os.OpenFile(file+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := filelock.Wait(lock, filelock.Exclusive); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return "", err
	}
	if isSaved(file) {
		return file, nil
	}
	note, handover := newest(home, verifier)
	if handover != nil { // first, because the checkpoint may verify only through it
		err = durable.WriteFiles(filepath.Dir(file), map[string][]byte{"checkpoint.handover": handover}, nil)
	}
	if note != nil && err == nil {
		err = durable.WriteFiles(filepath.Dir(file), map[string][]byte{"checkpoint": note}, nil)
	}
	return file, err
}

func isSaved(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

// newest returns the largest checkpoint in home that verifies, and the handover that leads to its key, if one is needed.
func newest(home string, given *proof.Verifier) (note, handover []byte) {
	var size uint64
	names, _ := fs.Glob(os.DirFS(home), "*/*/checkpoint*") // the pattern is valid
	for _, name := range names {
		if strings.Contains(filepath.Base(name), ".") { // a lock, a handover or evidence
			continue
		}
		name = filepath.Join(home, name)
		verifier, used := given, []byte(nil)
		if text, err := os.ReadFile(name + ".handover"); err == nil {
			if next, err := saved.ReadProof(bytes.NewReader(text), given.Follow); err == nil {
				verifier, used = next, text
			}
		}
		text, _ := os.ReadFile(name) // one that cannot be read does not verify
		if head, err := saved.ReadCheckpoint(bytes.NewReader(text), verifier.OpenKept); err == nil && head.Size > size {
			size, note, handover = head.Size, text, used
		}
	}
	return note, handover
}
