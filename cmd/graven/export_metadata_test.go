package main

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/testkit/tally"
)

// TestTreeComesBack: a tree with links, empty folders, executables and paths that changed their type
// is equal after import and export, in a new folder and over an earlier export.
func TestTreeComesBack(t *testing.T) {
	tally.FromCI(t)
	for _, flags := range []string{"--metadata", "--metadata --delete"} {
		t.Run(flags, func(t *testing.T) { localAndRemote(t, func(l *treeLab) { treeComesBack(l, flags) }) })
	}
}

func treeComesBack(l *treeLab, flags string) {
	l.create("d/-first", "d/run.sh", "d/secret", "d/chmod", "d/empty/", "d/sub/deep/empty/", "d/sub/report", "d/sub/tool", "d/sealed/x",
		"d/link -> run.sh", "d/dangling -> nowhere", "d/absolute -> /nonexistent/x", "d/sub/up -> ..", "d/moving -> one",
		"d/file-dir", "d/file-link", "d/dir-file/x", "d/dir-file/y/z", "d/dir-file/l -> x", "d/dir-link/x", "d/link-file -> x", "d/link-dir -> sub")
	l.check(os.Chmod("d/run.sh", 0o755), os.Chmod("d/secret", 0o600), os.Chmod("d/chmod", 0o644), os.Chmod("d/sub/tool", 0o777),
		os.Chmod("d/sub/report", 0o400), os.Chmod("d/sub", 0o750), os.Chmod("d/sealed", 0o555), os.Chmod("d/empty", 0o777|fs.ModeSticky))
	for i, path := range []string{"d/run.sh", "d/link", "d/empty", "d/sub", "d"} {
		l.touch(path, time.Date(2001+i, 2, 3, 4, 5, 6, 789, time.UTC))
	}
	first, line := l.snapshot("d"), "import d --prefix t/ "+flags
	then := l.lastSeq(l.ok(line))
	l.prints(line, "")
	l.prints("get t/run.sh", "d/run.sh")
	l.ok("export over --prefix t/")
	l.equal(first, "over")

	l.remove("d/file-dir", "d/file-link", "d/dir-file", "d/dir-link", "d/link-file", "d/link-dir", "d/moving")
	l.create("d/file-dir/x", "d/file-link -> secret", "d/dir-file", "d/dir-link -> sub", "d/link-file", "d/link-dir/x", "d/moving -> two")
	l.check(os.Chmod("d/chmod", 0o755))
	l.ok(line)
	l.prints(line, "")
	for _, dir := range []string{"fresh", "over"} {
		l.ok("export --prefix t/ " + dir)
		l.equal(l.snapshot("d"), dir)
	}
	l.ok("export past --prefix t/ --at " + then)
	l.equal(first, "past")
	l.ok("export over --prefix t/ --at " + then)
	l.equal(first, "over")
	l.ok("export all")
	l.equal(l.snapshot("d"), "all/t")
	l.ok("export sub --prefix t/sub/")
	l.equal(l.snapshot("d/sub"), "sub")
	l.ok("export partial --prefix t/sub/to")
	l.hasMode("partial/ol", 0o777)
}

func TestTreeChangesTypeWithoutMetadata(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/a", "d/b/x", "d/c/x")
	l.ok("import d --prefix t/")
	l.ok("export out --prefix t/")
	l.remove("d")
	l.create("d/a/x", "d/b", "d/c", "out/c/mine")
	l.ok("import d --prefix t/")
	l.exits(cli.ExitOther, "export both --prefix t/", `the key "t/a" is a file`, "--delete or --metadata")
	l.ok("import d --prefix t/ --delete")
	l.exits(cli.ExitOther, "export out --prefix t/", "out/c/mine, which export will not remove")
	readFile(t, "out/c/x")
	l.remove("out/c/mine")
	l.ok("export out --prefix t/")
	sameExport := func(a, b string) string {
		want, err1 := tree(a)
		got, err2 := tree(b)
		l.check(err1, err2)
		return differ(want, got)
	}
	if why := sameExport("d", "out"); why != "" {
		t.Error(why)
	}
}

func TestTreeMetadataFollowsChanges(t *testing.T) {
	tally.FromCI(t)
	l := newTreeLab(t)
	const line = "import d --prefix t/ --metadata"
	l.create("d/file", "d/link -> file", "d/empty/", "d/sub/x", "d/sub/link -> x", "d/kept/a.tmp -> x")
	l.ok(line)
	for i := range 9 { // enough changes of mode alone to merge the parts
		l.check(os.Chmod("d/file", 0o600+fs.FileMode(i)))
		l.prints(line+" --dry-run", "record t/file")
		l.ok(line, "imported 0 files", "1 metadata change")
	}
	l.prints("list t/.graven", "t/.graven-meta.00000009 t/.graven-meta.00000010")
	l.ok("export merged --prefix t/")
	l.equal(l.snapshot("d"), "merged")

	// What is gone stays until --delete, which needs no --metadata to remove it.
	whole := l.snapshot("d")
	l.remove("d/link", "d/empty", "d/sub", "d/kept")
	l.ok("import d --prefix t/")
	l.ok("export undeleted --prefix t/")
	l.equal(whole, "undeleted")
	l.prints("import d --prefix t/ --delete --exclude *.tmp --dry-run", "delete t/sub/x delete t/sub/link delete t/sub/ delete t/empty/ delete t/link")
	l.ok("import d --prefix t/ --delete --exclude *.tmp", "5 deleted")
	l.ok("export deleted --prefix t/")
	for _, path := range []string{"/link", "/empty", "/sub", "/sub/x", "/sub/link"} {
		delete(whole, path)
	}
	l.equal(whole, "deleted")

	// A value that was written later keeps the mode, but not the time of the earlier one.
	l.touch("d/file", time.Unix(1e9, 0))
	l.ok(line)
	l.ok("put t/file")
	l.ok("export rewritten --prefix t/")
	l.hasMode("rewritten/file", 0o610)
	if info, err := os.Stat("rewritten/file"); err != nil || info.ModTime().Unix() == 1e9 {
		t.Errorf("the new value has the old time, or %v", err)
	}
}

func TestTreeFileNamedLikeMetadata(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/"+treemeta.Key("", 1), "d/x")
	l.ok("import d --prefix t/ --metadata")
	l.ok("export out --prefix t/")
	l.equal(l.snapshot("d"), "out")
	l.ok("export raw --prefix t/ --no-metadata")
	l.prints("import raw --prefix t/", "")
	l.create("d/" + treemeta.Key("", 2))
	l.exits(cli.ExitOther, "import d --prefix t/", "its key holds the folder's metadata")
}

func TestExportDistrustsMetadata(t *testing.T) {
	l := newTreeLab(t)
	l.create("outside/victim")
	outside := l.snapshot("outside")
	part := func(stem string, lines ...string) {
		l.check(os.WriteFile("part", []byte(`{"format":"graven/tree","v":1}`+"\n"+strings.Join(lines, "\n")), 0o666))
		l.ok(fmt.Sprintf("put %s part --type %s", treemeta.Key(stem, 1), treemeta.MediaType))
	}
	l.ok("put t/hidden/victim")
	l.ok("put t/suid")
	part("t/", `{"name":"hidden","type":"link","target":"../outside"}`, `{"name":"door","type":"link","target":"../outside"}`,
		`{"name":"aim","type":"link","target":"../outside/victim","mtime":"2001-01-01T00:00:00Z"}`,
		`{"name":"suid","type":"file","mode":"6755"}`, `{"name":".","type":"dir","mode":"0777"}`)
	l.check(os.Mkdir("out", 0o700))
	l.ok("export out --prefix t/", "note t/hidden/: left out", "note t/suid: its mode is 0755, not the recorded 6755")
	l.hasMode("out/suid", 0o755)
	l.hasMode("out", 0o700)

	// Now the links are on disk, and later keys lead through them.
	l.ok("put t/door/victim")
	l.ok("put t/aim")
	part("t/hidden/", `{"name":".","type":"dir","mode":"0777"}`)
	part("t/bad/", `{"name":"../../outside/new","type":"link","target":"x"}`)
	part("t/../outside/", `{"name":".","type":"dir","mode":"0777"}`)
	l.exits(cli.ExitOther, "export out --prefix t/", "door is a symbolic link", "line 2: name", "the path has the component ..")
	l.equal(outside, "outside")

	// Nor does metadata reach a store.
	part("s/", `{"name":"graven-data","type":"link","target":"x"}`)
	l.exits(cli.ExitOther, "export . --prefix s/", "graven-data is a store")
	l.ok("check")
}

func TestReplacedFilesKeepPermissions(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/key", "d/tool", "d/sub/x")
	l.check(os.Chmod("d/key", 0o644), os.Chmod("d/tool", 0o755), os.Chmod("d/sub", 0o755))
	l.ok("import d --prefix plain/")
	l.ok("import d --prefix meta/ --metadata")
	l.create("out/key", "out/tool", "out/sub/", "link -> out/key")
	l.check(os.Chmod("out/key", 0o600), os.Chmod("out/tool", 0o640), os.Chmod("out/sub", 0o700))
	l.ok("export out --prefix plain/")
	l.ok("export out --prefix meta/", "note meta/key: its mode is 0600, not the recorded 0644")
	l.ok("get plain/key --out out/key")
	l.ok("prove plain/key --out out/tool")
	l.ok("get plain/tool --out link")
	l.hasMode("out/key", 0o600)
	l.hasMode("out/tool", 0o640)
	l.hasMode("out/sub", 0o700)
	l.hasMode("link", 0o600)
}

func TestGetOutToDescriptor(t *testing.T) {
	l := newTreeLab(t)
	l.ok("put k")
	f, err := os.Create("redirected")
	l.check(err)
	defer f.Close()
	l.ok(fmt.Sprint("get k --range 0-3 --out /dev/fd/", f.Fd()))
	if got := string(readFile(t, "redirected")); got != "from" {
		t.Errorf("got %q", got)
	}
}
