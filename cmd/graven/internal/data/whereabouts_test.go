package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

// shell runs commands on one store or server.
type shell struct {
	*testing.T
	conf cli.Config
}

func (s shell) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s shell) try(args ...string) (stdout, stderr string, err error) {
	var out, talk bytes.Buffer
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(Commands(&cli.App{Out: &out, Err: &talk, Conf: s.conf, Now: time.Now()})...)
	root.SetArgs(args)
	err = root.ExecuteContext(s.Context())
	return out.String(), talk.String(), err
}

// says runs a command whose standard error must have some words, and returns its output.
func (s shell) says(words string, args ...string) string {
	s.Helper()
	out, talk, err := s.try(args...)
	if err != nil || !strings.Contains(talk, words) {
		s.Fatalf("%s: expected %q, got %v and:\n%s", args, words, err, talk)
	}
	return out
}

// lists compares the states in the JSON of a listing.
func (s shell) lists(want string, args ...string) {
	s.Helper()
	s.conf.Output = "json"
	var states []string
	for line := range strings.Lines(s.says("", args...)) {
		var item struct{ Whereabouts struct{ State string } }
		s.must(json.Unmarshal([]byte(line), &item))
		states = append(states, item.Whereabouts.State)
	}
	if got := strings.Join(states, ","); got != want {
		s.Errorf("%s: expected the states %q, got %q", args, want, got)
	}
}

func (s shell) folder(files map[string][]byte) string {
	dir := s.TempDir()
	for name, content := range files {
		s.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		s.must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return dir
}

// bothWays runs a test on a copy of a store, and through a server of another copy, with a grant that is no admin's.
// The copies lack the blocks that have the text "missing".
func bothWays(t *testing.T, f *retentiontest.Fixture, test func(shell)) {
	t.Helper()
	token, vkey := server.NewToken(), f.Vault.VKeys()[0]
	_, err := server.Grant{Credential: server.TokenCredential(token), Actor: "clerk", Roles: []string{"read", "append", "prove", "audit"}}.Put(t.Context(), f.Vault, retention.Change{})
	f.Must(errors.Join(err, f.Store.Close()))
	files := retentiontest.Files(t, f.Disk)
	maps.DeleteFunc(files, func(name string, content []byte) bool {
		return strings.Contains(name, "/blocks/") && bytes.Contains(content, []byte("missing"))
	})
	t.Run("local", func(t *testing.T) {
		test(shell{t, cli.Config{Store: shell{T: t}.folder(files), Vault: "main"}})
	})
	t.Run("server", func(t *testing.T) {
		s := shell{T: t}
		store, err := local.Open(t.Context(), s.folder(files), base.Options{})
		s.must(err)
		defer store.Close()
		handler, err := server.New(store, server.Options{Token: server.NewToken()})
		s.must(err)
		defer handler.Close()
		site := httptest.NewServer(handler)
		defer site.Close()
		s.conf = cli.Config{Server: site.URL, Vault: "main", LogKey: vkey, Env: cli.Env{"GRAVEN_TOKEN": token, "XDG_STATE_HOME": t.TempDir()}}
		test(s)
	})
}

func TestErasedVersionDoesNotLookPresent(t *testing.T) {
	t.Parallel()
	f, content := retentiontest.New(t, base.Options{}), []byte("evidence")
	f.Class("old", "1d", retention.Governance, false)
	f.Put("a", content, "", "") // the same bytes stay in another class
	seq := f.Put("b", content, "old", "")
	class := retention.Class{Name: "old", Keep: retention.Period{Seconds: 86400}, Mode: retention.Governance, Closed: true}
	_, err := retentionadmin.New(f.Vault).SetClass(t.Context(), class, retentiontest.By)
	f.Must(err)
	f.Clock.Pass(48 * time.Hour)
	r, err := disposal.RetentionOf(f.Vault).Dispose(t.Context(), retention.DisposeRequest{})
	f.Must(err)
	bothWays(t, f, func(s shell) {
		note, id := fmt.Sprintf("the value of record %d was erased by record %d", seq, r.Disposed[0].Seq), record.IDOf(content).String()
		if out := s.says(note, "list"); out != "a\nb\n" {
			s.Errorf("list prints %q", out)
		}
		if out := s.says(note, "find", id); strings.Count(out, "*") != 1 {
			s.Errorf("only one key still has the value, but find prints:\n%s", out)
		}
		s.lists(",erased", "list")
		s.lists(",erased", "find", id)
		if _, _, err := s.try("get", "--record", fmt.Sprint(seq)); !errors.Is(err, retention.ErrErased) {
			s.Errorf("reading the op gives %v", err)
		}
		dir := s.folder(map[string][]byte{"a": content, "b": content})
		s.says("would import 0 files, 1 unchanged, 1 skipped", "import", dir, "--dry-run", "--delete")
		s.says("imported 0 files, 1 unchanged, 1 skipped", "import", dir)
		s.lists("erased", "history", "b")
	})
}

func TestMissingVersionIsDamage(t *testing.T) {
	t.Parallel()
	f, content := retentiontest.New(t, base.Options{}), bytes.Repeat([]byte("missing"), 40<<10)
	f.Put("a", content, "", "")
	_, err := f.Vault.Snapshot(t.Context()) // so the store opens without the block
	f.Must(err)
	bothWays(t, f, func(s shell) {
		s.says("is missing", "history", "a")
		s.lists("missing", "list")
		for _, args := range [][]string{{"import", s.folder(map[string][]byte{"a": content}), "--dry-run"}, {"get", "a"}} {
			if _, talk, err := s.try(args...); !errors.Is(err, base.ErrDamaged) {
				s.Errorf("%s gives %v and:\n%s", args[0], err, talk)
			}
		}
	})
}

func TestObjectsThatAreCurrentAgain(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	// A key spells its versions: v is a value and m a delete marker. Those in upper case are deleted through S3.
	// Each has the number of the version that get gives.
	long := strings.Repeat("x", 801) // the names of its versions have only its hash
	want := map[string]string{"1vV": "1", "2vM": "1", "3vvMV": "2", "4vVv": "3", "5V": "1", "6vmM": "", "7VM": "", "8vM": "1", long + "vM": "1"}
	commit := func(tx *vault.Tx) {
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	hide := &vault.Tx{}
	hide.In(record.SpaceHidden)
	for key := range want {
		for i, kind := range strings.TrimLeft(key[1:], "x") {
			if kind == 'v' || kind == 'V' {
				f.Put(key, fmt.Append(nil, i+1), "", "")
			} else {
				tx := &vault.Tx{}
				tx.Delete([]byte(key), vault.DeleteOptions{AllowAbsent: true})
				commit(tx)
			}
			if kind < 'a' {
				hide.Put([]byte(retention.VersionScope([]byte(key), uint64(i+1)).Value), vault.Bytes(nil), vault.PutOptions{})
			}
		}
	}
	before := fmt.Sprint(f.Vault.View().Seq())
	commit(hide)
	bothWays(t, f, func(s shell) {
		dir := s.TempDir()
		s.says("current again", "export", dir, "--prefix", long)
		if out, _, _ := s.try("export", dir); !strings.Contains(out, "files=6 bytes=6 skipped=1 ") { // the long key is no file name
			s.Errorf("export prints %s", out)
		}
		for key, version := range want {
			name := strings.TrimPrefix(key, long)
			out, _, err := s.try("get", key)
			file, _ := os.ReadFile(filepath.Join(dir, name))
			if out != version || string(file) != version || errors.Is(err, base.ErrNotFound) != (version == "") {
				s.Errorf("%s: expected %q, but get gives %q and %v, and export %q", name, version, out, err, file)
			}
		}
		if out := s.says("", "get", "1vV", "--at", before); out != "2" {
			s.Errorf("before the deletion, get gives %q", out)
		}
		s.says("deleted this version through S3", "get", "5V")
		s.says("imported 1 file, 0 unchanged", "import", s.folder(map[string][]byte{"1vV": []byte("2")}))
		s.says("imported 1 file", "import", s.folder(map[string][]byte{"8vM": nil}), "--delete")
		if out, _, err := s.try("get", "2vM"); !errors.Is(err, base.ErrNotFound) {
			s.Errorf("after an import with --delete, get gives %q and %v", out, err)
		}
	})
}

func TestAStandInIsAnOrdinaryValue(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	f.Put("k", []byte("first"), "", "")
	f.Put("k", []byte("withdrawn"), "", "")
	for _, n := range []uint64{2, 3} {
		tx := &vault.Tx{}
		if n == 3 {
			tx.Put([]byte("k"), vault.Bytes([]byte("first")), vault.PutOptions{})
		}
		tx.In(record.SpaceHidden)
		tx.Put([]byte(retention.VersionScope([]byte("k"), n).Value), vault.Bytes(nil), vault.PutOptions{})
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	bothWays(t, f, func(s shell) {
		if out, notes, err := s.try("get", "k"); out != "first" || strings.Contains(notes, "S3") || err != nil {
			s.Errorf("get gives %q, %q and %v", out, notes, err)
		}
		if out, notes, err := s.try("export", s.TempDir()); !strings.Contains(out, "files=1 bytes=5 ") || strings.Contains(notes, "S3") || err != nil {
			s.Errorf("export gives %q, %q and %v", out, notes, err)
		}
		s.says("1 unchanged", "import", s.folder(map[string][]byte{"k": []byte("first")}))
	})
}
