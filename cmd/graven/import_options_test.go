package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestImportFollowsLinkedFolder(t *testing.T) {
	l := newTreeLab(t)
	l.create("release/a", "release/sub/b", "release/empty/", "release/link -> a", "current -> release")
	l.ok("import current --prefix r/", "skipped current/empty: it is an empty folder", "skipped current/link: it is not a regular file")
	l.prints("list", "r/a r/sub/b")
}

func TestImportUsage(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/a")
	l.ok("put precious")
	for line, says := range map[string]string{
		"import d --exclude [a":                             "unclosed",
		"import d --exclude=":                               "--exclude is empty",
		"import d --exclude !keep":                          "negation",
		"import d --type=":                                  "--type",
		"import d --type " + strings.Repeat("x", 256):       "255 bytes",
		"import d --type application/vnd.graven.tree+jsonl": "reserved",
		"import d --delete --prefix pre":                    "ends with /",
		"import d --delete --prefix=":                       "--prefix is empty",
		"import d --delete":                                 "all of them would be deleted",
		"export out --tlog --no-metadata":                   "--no-metadata",
		"get precious --op 0":                               "--record",
		"get --record 2 --at 2":                             "--at",
		"get precious --out missing/":                       "directory",
	} {
		l.exits(cli.ExitUsage, line, says)
	}
	l.prints("list", "precious")
}

func TestImportMediaTypes(t *testing.T) {
	l := newTreeLab(t)
	hasType := func(key, want string) {
		t.Helper()
		_, rest, _ := strings.Cut(l.ok("get -o json "+key).out, `"type":"`)
		if got, _, _ := strings.Cut(rest, `"`); got != want {
			t.Errorf("%s has the type %q, want %q", key, got, want)
		}
	}
	l.create("d/a.PDF", "d/b.unknown", "d/old.json")
	l.ok("put t/old.json d/old.json") // as 0.1.0 imported it
	l.ok("import d --prefix t/", "imported 2 files, 1 unchanged")
	hasType("t/a.PDF", "application/pdf")
	hasType("t/b.unknown", "")
	hasType("t/old.json", "")
	l.ok("import d --prefix t/ --type text/x-mine", "imported 3 files")
	hasType("t/old.json", "text/x-mine")
	l.ok("policy set --once t/")
	l.prints("import d --prefix t/ --type text/x-mine", "")
	l.prints("import d --prefix t/", "")
}

func TestImportDelete(t *testing.T) {
	tally.FromCI(t)
	localAndRemote(t, func(l *treeLab) {
		l.create("d/stays", "d/goes", "d/sub/goes", "d/old.tmp", "d/build/x", "d/moved/x")
		l.ok("import d --prefix a/")
		for _, key := range []string{"a", "ab/x", "a//no-file"} {
			l.ok("put " + key)
		}
		l.remove("d/goes", "d/sub", "d/old.tmp", "d/build", "d/moved")
		l.create("d/new", "d/new.tmp", "d/moved -> elsewhere")
		const line = "import d --prefix a/ --delete --exclude *.tmp --exclude build/"
		before := l.ok("checkpoint").out
		l.prints(line+" --dry-run", "store a/new delete a/goes delete a/sub/goes")
		l.prints("import d --prefix a/ --dry-run --exclude *.tmp -o json", `{"action":"store","key":"a/new"}`)
		if after := l.ok("checkpoint").out; after != before {
			l.Errorf("a dry run changed the vault:\n%s%s", before, after)
		}
		l.exits(cli.ExitUsage, line+" --exclude e/stays", `"e/stays" matches nothing`)
		l.ok(line, "1 excluded, 2 deleted")
		l.prints("list", "a a//no-file a/build/x a/moved/x a/new a/old.tmp a/stays ab/x")
		l.prints(line, "")
	})
}

func TestImportDeleteWithoutPrefix(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/stays", "d/goes")
	const rows = "create table t (n int primary key); insert into t values (47110815);"
	var said strings.Builder
	if code := run(t.Context(), []string{"sql"}, strings.NewReader(rows), &said, &said); code != cli.ExitOK {
		t.Fatal(&said)
	}
	l.ok("grant alice --role read")
	l.ok("import d --delete")
	l.remove("d/goes")
	l.ok("import d --delete", "1 deleted")
	l.prints("list", "stays")
	run(t.Context(), []string{"sql"}, strings.NewReader("select n from t;"), &said, &said)
	if grants := l.ok("grant list").out; !strings.Contains(grants, "alice") || !strings.Contains(said.String(), "47110815") {
		t.Errorf("grants: %s\nrows: %s", grants, &said)
	}
}

func TestImportWriteOnce(t *testing.T) {
	localAndRemote(t, func(l *treeLab) {
		l.create("d/changed", "d/gone", "d/linked", "d/same")
		l.ok("import d --prefix inv/ --metadata")
		l.check(os.WriteFile("d/changed", []byte("forged"), 0o666), os.Chmod("d/same", 0o600))
		l.remove("d/gone", "d/linked")
		l.create("d/a-new", "d/z-new", "d/linked -> changed")
		refusals := []string{"skipped d/changed: denied", "skipped d/gone: it is gone, but its key was not deleted", "skipped d/linked: denied: its type changed", "write-once"}
		if out := l.exits(cli.ExitDenied, "import d --prefix inv/ --metadata --delete --dry-run", refusals...).out; strings.Contains(out, "changed") || strings.Contains(out, "delete") {
			l.Errorf("the dry run plans what is refused:\n%s", out)
		}
		l.exits(cli.ExitDenied, "import d --prefix inv/ --metadata --delete", append(refusals, "imported 2 files")...)
		l.ok("export out --prefix inv/")
		for _, name := range []string{"a-new", "z-new", "changed", "gone", "linked"} {
			if got := string(readFile(l.T, "out/"+name)); got != "d/"+name {
				l.Errorf("out/%s holds %q", name, got)
			}
		}
		l.hasMode("out/same", 0o600)
	}, "policy set --once inv/")
}

func TestImportBeyondGrant(t *testing.T) {
	l := newTreeLab(t)
	token := strings.TrimSpace(l.ok("grant robot --role append --prefix t/mine/").out)
	l.serve()
	for i := range 3 {
		l.create(fmt.Sprint("d/mine/", i), fmt.Sprint("d/theirs/", i))
	}
	admin := os.Getenv("GRAVEN_TOKEN")
	t.Setenv("GRAVEN_TOKEN", token)
	l.exits(cli.ExitDenied, "import d --prefix t/", "skipped d/theirs/0: denied", "skipped d/theirs/2: denied", "imported 3 files")
	l.exits(cli.ExitDenied, "import d/mine --prefix t/mine/ --delete", "listing the keys")
	t.Setenv("GRAVEN_TOKEN", admin)
	l.prints("list", "t/mine/0 t/mine/1 t/mine/2")
}
