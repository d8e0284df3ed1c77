// Package readertest gives one sample to every program that judges a vault or its evidence, and returns their verdicts.
//
// The readers are the real ones: the commands, reader.py and rescue.sh as processes, the clients through their public
// API, and the console and a package's page in Chromium. A [Sample] has one field for each kind of input. A forged
// sample sets only the inputs that the forgery reaches, and a reader gives no answer without an input.
package readertest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/testkit/inputs"
)

// Verdict is what a reader concludes.
type Verdict string

// The three verdicts.
const (
	Genuine    Verdict = "genuine"
	Changed    Verdict = "changed"
	CannotTell Verdict = "cannot tell"
)

// Answer is a reader's verdict on one input.
type Answer struct {
	Input   string
	Verdict Verdict
	Text    string // everything that the reader said
	LeftOut string // the part of Text that says what the reader did not check
}

func (a Answer) String() string { return fmt.Sprintf("%q for %s: %.1500s", a.Verdict, a.Input, a.Text) }

// Sample is a vault and its evidence, as readers get them.
type Sample struct {
	Vault, VKey string
	Env         []string // for commands, such as the credentials of an archive

	Store  string // a store that no process has open
	Folder string // the folder of a vault, or of its backup
	Log    string // the URL of a server, for the readers of a whole log
	API    string // the URL of a server, for the readers that ask for Record and Keys
	Record uint64
	Keys   []string
	Files  []File
}

// File is a proof, or the folder of an audit package.
type File struct {
	Path    string
	VKey    string // empty for that of the sample
	TSARoot string // the file of a trusted time-stamp authority, if the evidence needs one
	// Unsigned accepts a package without a signature, as a mirror or a restored vault writes it.
	Unsigned bool
}

// IsPackage reports whether the file is the folder of an audit package.
func (f File) IsPackage() bool {
	info, err := os.Stat(f.Path)
	return err == nil && info.IsDir()
}

// Reader is a program that gives verdicts.
type Reader struct {
	Name string
	Read func(*Bench, *testing.T, Sample) []Answer
}

// Readers are all readers. A test is skipped if a reader's interpreter or browser is missing.
var Readers = []Reader{
	{"verify", (*Bench).Verify},
	{"check", (*Bench).check},
	{"audit", (*Bench).audit},
	{"mirror", (*Bench).mirror},
	{"page", (*Bench).Page},
	{"console", (*Bench).console},
	{"Go", (*Bench).goClient},
	{"Python", (*Bench).pythonClient},
	{"TypeScript", (*Bench).typeScriptClient},
	{"reader.py", (*Bench).readerPy},
	{"rescue.sh", (*Bench).rescueSh},
}

// Bench has the programs that all samples of a test share. It is safe for parallel subtests.
type Bench struct {
	program, root      string
	browser            *browser
	python, typeScript *driver
}

// NewBench prepares the readers for a test and its subtests. program is the path of graven.
func NewBench(t *testing.T, program string) *Bench {
	b := &Bench{program: program, root: findRoot(t)}
	for _, folder := range []string{"internal/console", "clients", "docs", "internal/format/rescue"} {
		inputs.Tree(t, filepath.Join(b.root, folder))
	}
	b.browser = startBrowser(t, b)
	b.python, b.typeScript = startDrivers(t, b.root)
	return b
}

func findRoot(t *testing.T) string {
	dir, err := os.Getwd()
	must(t, err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "docs", "reader.py")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run in the repository")
	return ""
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

// write also replaces a file that is read-only.
func write(t testing.TB, name, text string) {
	t.Helper()
	must(t, os.RemoveAll(name))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}
