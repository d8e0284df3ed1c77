package readertest

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Reseal does what the owner of the log's key can do after changing a package: it makes the checksums, the index of
// the page and the signature fit again. Only the proofs are left to expose the change.
func Reseal(t testing.TB, folder string, signer *proof.MessageSigner) {
	t.Helper()
	at := func(name string) string { return filepath.Join(folder, name) }
	sumLine := func(name string) string {
		return fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(read(t, at(name)))), name)
	}
	summary, _, _ := strings.Cut(read(t, at("report.txt")), "sums sha256:")
	if index, err := os.ReadFile(at("pages/index.js")); err == nil {
		write(t, at("pages/index.js"), indexSummary.ReplaceAllLiteralString(string(index), "gravenIndex("+string(record.AppendString(nil, summary))))
	}
	var sums strings.Builder
	for line := range strings.Lines(read(t, at("SHA256SUMS"))) {
		_, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if info, err := os.Stat(at(name)); err == nil && !info.IsDir() && name != "report.txt" {
			sums.WriteString(sumLine(name))
		}
	}
	text := fmt.Sprintf("%ssums sha256:%x\n", summary, sha256.Sum256([]byte(sums.String())))
	signature, err := signer.Sign([]byte(text))
	must(t, err)
	name, digits, _ := strings.Cut(signature.Key, "+")
	id, err := hex.DecodeString(digits)
	must(t, err)
	write(t, at("report.txt"), fmt.Sprintf("%s\n— %s %s\n", text, name, base64.StdEncoding.EncodeToString(append(id, signature.Sig...))))
	write(t, at("SHA256SUMS"), sums.String()+sumLine("report.txt"))
}

var (
	indexSummary = regexp.MustCompile(`\AgravenIndex\("[^"]*"`)
	digits       = regexp.MustCompile(`[0-9]`)
)

// textEdits change the text of a file, which is not empty.
var textEdits = []struct {
	name  string
	apply func(*rand.Rand, string) string
}{
	{"a flipped bit", func(r *rand.Rand, text string) string {
		data := []byte(text)
		data[r.IntN(len(data))] ^= 1 << r.IntN(8)
		return string(data)
	}},
	{"another digit", func(r *rand.Rand, text string) string {
		places := digits.FindAllStringIndex(text, -1)
		if places == nil {
			return text + "0"
		}
		at := places[r.IntN(len(places))][0]
		return text[:at] + fmt.Sprint((int(text[at]-'0')+1+r.IntN(9))%10) + text[at+1:]
	}},
	{"a missing byte", func(r *rand.Rand, text string) string {
		at := r.IntN(len(text))
		return text[:at] + text[at+1:]
	}},
	{"a missing end", func(r *rand.Rand, text string) string { return text[:r.IntN(len(text))] }},
	{"a missing line", func(r *rand.Rand, text string) string {
		lines := slices.Collect(strings.Lines(text))
		at := r.IntN(len(lines))
		return strings.Join(slices.Delete(lines, at, at+1), "")
	}},
	{"a repeated line", func(r *rand.Rand, text string) string {
		lines := slices.Collect(strings.Lines(text))
		at := r.IntN(len(lines))
		return strings.Join(slices.Insert(lines, at, lines[at]), "")
	}},
}

// EditAtRandom makes one change in a package, and describes it. In half of the cases it then reseals the package, so
// that the verifier has to get past the checksums. Such a package is genuine if no proof covers the change.
func EditAtRandom(t testing.TB, r *rand.Rand, folder string, signer *proof.MessageSigner) string {
	t.Helper()
	name := randomFile(t, r, folder)
	path := filepath.Join(folder, name)
	text, what := read(t, path), ""
	switch n := r.IntN(len(textEdits) + 2); {
	case n < len(textEdits) && text != "":
		what = textEdits[n].name
		write(t, path, textEdits[n].apply(r, text))
	case n == len(textEdits):
		what = "a second copy"
		write(t, path+".2", text)
	default:
		what = "a missing file"
		must(t, os.Remove(path))
	}
	if r.IntN(2) == 0 && name != "report.txt" && name != "SHA256SUMS" {
		Reseal(t, folder, signer)
		what += ", resealed"
	}
	return name + ": " + what
}

// randomFile gives each file at the top, and each folder there, the same chance. Otherwise most would be values.
func randomFile(t testing.TB, r *rand.Rand, folder string) string {
	top, err := os.ReadDir(folder)
	must(t, err)
	var names []string
	must(t, fs.WalkDir(os.DirFS(folder), top[r.IntN(len(top))].Name(), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names[r.IntN(len(names))]
}
