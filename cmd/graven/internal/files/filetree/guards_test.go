package filetree

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// treeOf writes files. A name that ends with a slash is an empty folder.
func treeOf(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		err := os.MkdirAll(filepath.Join(dir, folderOf(name)), 0o777)
		if !strings.HasSuffix(name, "/") {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func tryImport(t *testing.T, v Vault, dir string, o ImportOptions) (ImportResult, error) {
	tree, err := Scan(t.Context(), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	if err := tree.CheckExcludes(); err != nil {
		return ImportResult{}, err
	}
	return tree.Import(t.Context(), v)
}

func TestDeleteRefusesAFolderThatLostAllFiles(t *testing.T) {
	for other, empty := range map[string]string{
		"a/nas/": "a/nas", "a/nas/lost+found/": "a/nas", "a/": "a",
		"a/nas/2": "", "a/other": "", "a": "", "b/": "", // a file is left, or the folder is gone
	} {
		for _, allow := range []bool{false, true} {
			v := &memoryVault{values: map[string][]byte{"d/a/nas/1": nil}}
			files := map[string]string{"new": "", other: ""}
			if strings.HasPrefix(empty, "a/") {
				files["a/stays"] = ""
			}
			dir := treeOf(t, files)
			r, err := tryImport(t, v, dir, ImportOptions{Prefix: "d/", Delete: true, AllowEmpty: allow})
			refusal, refused := errors.AsType[*EmptyError](err)
			if empty == "" || allow {
				if err != nil || r.Deleted != 1 {
					t.Errorf("with %q, the import gives %+v, %v", other, r, err)
				}
			} else if !refused || refusal.Dir != filepath.Join(dir, empty) || v.commits > 0 {
				t.Errorf("with %q, the import gives %v after %d commits", other, err, v.commits)
			}
		}
	}
}

func TestExcludesThatMissAreRefused(t *testing.T) {
	dir := treeOf(t, map[string]string{"a.pem": "", "x,y": "", "app/config/secret": ""})
	for text, want := range map[string]string{
		"*.pem,.env": "one pattern", "*.pem .env": "one pattern", "config/secret": `write "**/config/secret"`,
		"x,y": "", `a\,b`: "", "*.tmp": "", "/secret": "", "app/config": "", "app/other": "", "**/other": "",
		"/config/secret": "first folder", "other/secret": "first folder",
	} {
		p, err := ParsePattern(text)
		if err == nil {
			_, err = tryImport(t, &memoryVault{values: map[string][]byte{}}, dir, ImportOptions{Exclude: []Pattern{p}})
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, expected %q", text, err, want)
		}
	}
}

func TestPrivateKeysAreNotImported(t *testing.T) {
	files := map[string]string{
		"signing": "PRIVATE+KEY+a+1+x\n", "saved on Windows": "\ufeffPRIVATE+KEY+a", "encrypted.skey": "?", "master": "graven-master-key 1 00", "data": "graven-keyring 1 00",
		"recovery": "# public key: age1x\r\nAGE-SECRET-KEY-1X\r\n",
		"manual":   "A key begins with\nPRIVATE+KEY+\n", "public": "age1x\n", "empty": "",
	}
	v := &memoryVault{values: map[string][]byte{}}
	r, skipped := importInto(t, v, treeOf(t, files), ImportOptions{})
	if r.Failed != 6 || len(v.values) != 3 || strings.Count(strings.Join(skipped, ""), errPrivateKey.Error()) != 6 {
		t.Errorf("%+v, stored %q, skipped %q", r, v.values, skipped)
	}
}

func TestAMailHasTheLaterOfItsDates(t *testing.T) {
	const early, late = "Mon, 1 Jan 2001 00:00:00 +0000", "Tue, 1 Jan 2019 00:00:00 +0000"
	for header, year := range map[string]int{
		"Date: " + early: 2001,
		"Received: from a (b; c)\r\n\tby d;\r\n\t" + late + " (UTC)\r\nDate: " + early:    2019,
		"Received: by d; " + early + "\r\nDate: " + late:                                  2019,
		"Received: by d; " + early + "\r\nReceived: by e; " + late + "\r\nDate: " + early: 2001,
		"Received: by d; " + late: 2019,
	} {
		if date, _ := mailDate(strings.NewReader(header+"\r\n\r\ntext"), "a.eml"); date.Year() != year {
			t.Errorf("%q has the date %v", header, date)
		}
	}
}

// writeOnlyVault is one that the caller may not read.
type writeOnlyVault struct{ memoryVault }

func (*writeOnlyVault) Get([]byte) (ledger.Entry, error) { return ledger.Entry{}, base.ErrDenied }

func TestAWriteOnlyImportRemembersWhatItSent(t *testing.T) {
	v, dir := &writeOnlyVault{memoryVault{values: map[string][]byte{}}}, treeOf(t, map[string]string{"a": "1", "b": "1"})
	for _, memory := range []string{"", filepath.Join(dir, "a", "below a file")} {
		if _, err := tryImport(t, v, dir, ImportOptions{Memory: memory}); !errors.Is(err, errBlind) || v.commits > 0 {
			t.Errorf("with the memory %q, the import gives %v after %d commits", memory, err, v.commits)
		}
	}
	o := ImportOptions{Memory: filepath.Join(t.TempDir(), "memory"), Destination: "one log"}
	stores := func(step string, want int) {
		if r, _ := importInto(t, v, dir, o); r.Stored != want || r.Unchanged != 2-want {
			t.Errorf("%s: %+v", step, r)
		}
	}
	stores("the first night", 2)
	stores("the second", 0)
	stores("the third", 0)
	if err := os.WriteFile(filepath.Join(dir, "b"), []byte("2"), 0o666); err != nil {
		t.Fatal(err)
	}
	stores("a change", 1)
	o.Destination = "another log"
	stores(o.Destination, 2)
}

// erasedVault has only erased values. Those in untouched were written after the last change of their files.
type erasedVault struct {
	memoryVault
	untouched []ledger.Entry
}

func (*erasedVault) Keeps(ledger.Entry) (bool, error)         { return false, nil }
func (*erasedVault) StateOf(ledger.Entry) retention.State     { return retention.Erased }
func (*erasedVault) WriteValue(io.Writer, ledger.Entry) error { return retention.ErrErased }

func (v *erasedVault) ErasedSince([]byte, time.Time) ([]ledger.Entry, *ledger.Entry) {
	return v.untouched, nil
}

func TestAnErasedFileIsSkippedUntilItChanges(t *testing.T) {
	const text = "secret"
	ciphertext := strings.Repeat("x", len(text)+encryption.Overhead)
	version := func(value string) []ledger.Entry {
		return []ledger.Entry{{Size: uint64(len(value)), Value: record.IDOf([]byte(value))}}
	}
	for name, c := range map[string]struct {
		newest     string
		untouched  []ledger.Entry
		remembered string // the plaintext of the newest version
		want       error
	}{
		"clear text":            {newest: text, want: errErased},
		"other clear text":      {newest: "public", untouched: version("public")},
		"untouched":             {newest: ciphertext, untouched: version(ciphertext), want: errErased},
		"touched":               {newest: ciphertext, remembered: text, want: errErased},
		"changed":               {newest: ciphertext, remembered: "public"},
		"touched, no memory":    {newest: ciphertext, want: errMayBeErased},
		"another size":          {newest: ciphertext + "x", untouched: version(ciphertext + "x")},
		"replaced in the vault": {newest: "a clean version", untouched: version(text), want: errErased},
	} {
		o := ImportOptions{Memory: filepath.Join(t.TempDir(), "memory")}
		if m := loadMemory(o.Memory); c.remembered != "" {
			m.kept[valueEquality(record.IDOf([]byte(c.newest)), record.IDOf([]byte(c.remembered)))] = true
			if err := m.save(true); err != nil {
				t.Fatal(err)
			}
		}
		v, dir := &erasedVault{memoryVault{values: map[string][]byte{"f": []byte(c.newest)}}, c.untouched}, treeOf(t, map[string]string{"f": text})
		r, skipped := importInto(t, v, dir, o)
		if c.want == nil && r.Stored != 1 || c.want != nil && (v.commits > 0 || len(skipped) != 1 || skipped[0] != "f: "+c.want.Error()) || (r.Failed > 0) != (c.want == errMayBeErased) {
			t.Errorf("%s: %+v, skipped %q", name, r, skipped)
		}
		if v.untouched = nil; c.want == errErased && c.newest == ciphertext {
			if r, _ := importInto(t, v, dir, o); r.Skipped != 1 {
				t.Errorf("%s, and then touched: %+v", name, r)
			}
		}
	}
}

func TestAMailIsStoredAgainOnlyIfItArrivedMuchLater(t *testing.T) {
	sent := time.Date(2020, time.March, 1, 0, 0, 0, 0, time.UTC)
	im := &importer{Tree: &Tree{o: ImportOptions{
		Metadata: true, Now: sent.AddDate(1, 0, 0),
		RulesOf: func([]byte) retention.Class { return retention.Class{FromOwnDate: true} },
	}}}
	old := &version{mediaType: retain.WithDate("message/rfc822", sent)}
	for _, c := range []struct {
		delay         time.Duration
		mailed, again bool
	}{{24 * time.Hour, true, false}, {24*time.Hour + time.Second, true, true}, {time.Second, false, true}} {
		n := &node{mailed: c.mailed}
		if n.Time = sent.Add(c.delay); im.isDatedLater(n, old) != c.again {
			t.Errorf("%+v: expected the opposite", c)
		}
	}
}
