package readertest

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/format/proof/saved"
)

// Edit replaces a text by another of the same length, as a careful forger would: also inside base64 and JSON strings,
// and with correct checksums in proofs. Only hashes and signatures can then expose it.
type Edit struct{ Old, New string }

var (
	base64Run  = regexp.MustCompile(`[A-Za-z0-9+/]{40,}={0,2}`)
	jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	summed     = regexp.MustCompile(`(?s)(graven-(?:proof|time-proof|custody) \d\n.*?\n)sum [0-9a-f]{16}\n`)
)

// Apply returns the edited text.
func (e Edit) Apply(text string) string {
	edited := text
	if json.Valid([]byte(text)) {
		edited = jsonString.ReplaceAllStringFunc(text, e.applyInJSON)
	}
	edited = base64Run.ReplaceAllStringFunc(strings.ReplaceAll(edited, e.Old, e.New), e.applyInBase64)
	if edited == text {
		return text
	}
	return summed.ReplaceAllStringFunc(edited, func(proof string) string {
		head := summed.FindStringSubmatch(proof)[1]
		sum := sha256.Sum256([]byte(head))
		return fmt.Sprintf("%ssum %x\n", head, sum[:8])
	})
}

func (e Edit) applyInJSON(quoted string) string {
	var text string
	if json.Unmarshal([]byte(quoted), &text) != nil || e.Apply(text) == text {
		return quoted
	}
	edited, _ := json.Marshal(e.Apply(text)) // a string always has an encoding
	return string(edited)
}

func (e Edit) applyInBase64(run string) string {
	data, err := base64.StdEncoding.Strict().DecodeString(run)
	if err != nil {
		return run
	}
	return base64.StdEncoding.EncodeToString([]byte(e.Apply(string(data))))
}

// InFiles edits a file, or every file below a folder. It fails the test if nothing has the old text.
func (e Edit) InFiles(t testing.TB, path string) {
	t.Helper()
	found := false
	must(t, filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text := read(t, name)
		if edited := e.applyInFile(t, text); edited != text {
			write(t, name, edited)
			found = true
		}
		return nil
	}))
	if !found {
		t.Fatalf("%s does not have %q", path, e.Old)
	}
}

func (e Edit) applyInFile(t testing.TB, text string) string {
	if !strings.HasPrefix(text, "-----BEGIN GRAVEN") {
		return e.Apply(text)
	}
	plain, err := saved.ReadProof(strings.NewReader(text), func(file []byte) ([]byte, error) { return bytes.Clone(file), nil })
	must(t, err)
	return string(saved.Armor([]byte(e.Apply(string(plain)))))
}
