package main

import (
	"os"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func (l *treeLab) omits(line, text string) {
	l.Helper()
	var said strings.Builder
	if code := run(l.Context(), append(strings.Fields(line), l.global...), strings.NewReader(""), l.Output(), &said); code != cli.ExitOK || strings.Contains(said.String(), text) {
		l.Errorf("graven %s: exit code %d, expected 0 and no %q:\n%s", line, code, text, &said)
	}
}

func TestImportDeleteFromEmptyFolder(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/a", "mnt/lost+found/", "mnt/.DS_Store")
	const line = "import mnt --delete --exclude .DS_Store"
	l.ok(line + " --prefix t/") // there is nothing to lose yet
	l.ok("import d --prefix t/")
	for _, flags := range []string{"", " --prefix t/", " --prefix t/ --metadata", " --prefix t/ --dry-run"} {
		l.exits(cli.ExitUsage, line+flags, "no files", "--allow-empty")
	}
	l.exits(cli.ExitUsage, "import mnt --allow-empty", "only to --delete")
	l.prints("list", "t/a")
	l.ok(line+" --prefix t/ --allow-empty", "1 deleted")
}

func TestImportLeavesOutSigningKeys(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/plain")
	l.omits("import d", "warning")
	l.ok("keygen alice --out d/alice.txt")
	for _, line := range []string{"import d --dry-run", "import d"} {
		l.exits(7, line, "d/alice.txt: it holds a private key")
	}
	l.omits("list", "alice.txt")
	l.omits("import d --exclude alice.txt", "warning")
}

func TestImportNotesStaleMetadata(t *testing.T) {
	localAndRemote(t, func(l *treeLab) {
		const note = "import again with --metadata"
		l.create("d/sub/a")
		l.omits("import d --prefix t/", note)
		l.ok("import d --prefix t/ --metadata")
		l.omits("import d --prefix t/", note)
		l.check(os.Chmod("d/sub/a", 0o700))
		l.ok("import d --prefix t/", note)
		l.ok("import d --prefix t/ --delete --dry-run", note)
		l.omits("import d --prefix t/ --metadata", note)
		l.omits("import d --prefix t/", note)

		l.ok("import d/sub --prefix u/sub/ --metadata")
		l.check(os.WriteFile("d/sub/a", nil, 0o600))
		l.ok("import d --prefix u/", note)
	})
}

func TestPrefixSlips(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/a")
	l.omits("import d --prefix t/", "note")
	l.omits("export out --prefix t/", "note")
	l.ok("export out --prefix nope/", "no key begins with nope/")
	l.exits(cli.ExitOther, "export out --prefix t", "use --prefix t/")
	l.ok("import d --prefix v", "use --prefix v/")
	l.ok("import d --prefix ./x/", "will skip keys such as ./x/FILE")
	l.ok("import d --prefix /abs/", "will skip keys such as /abs/FILE")
	l.ok("capture r/ --env HOME,PATH -- true", "repeat the flag", "will skip keys such as r//stdout")
	l.exits(cli.ExitUsage, "import d --exclude *.{pdf,o}", "its own --exclude")
}

func TestGrantLimitsDryRunAndDiff(t *testing.T) {
	l := newTreeLab(t)
	l.create("d/mine/a", "d/theirs/a")
	token := strings.TrimSpace(l.ok("grant robot --role append --prefix t/mine/").out)
	l.serve()
	before := l.ok("checkpoint").out
	admin := os.Getenv("GRAVEN_TOKEN")
	t.Setenv("GRAVEN_TOKEN", token)
	if out := l.exits(cli.ExitDenied, "import d --prefix t/ --dry-run", "skipped d/theirs/a: denied", "would import 1 file").out; out != "store t/mine/a\n" {
		t.Errorf("the dry run plans %q", out)
	}
	var said strings.Builder
	if code := run(t.Context(), append([]string{"diff", "--from", "1"}, l.global...), strings.NewReader(""), &said, &said); code != cli.ExitDenied || strings.Count(said.String(), "denied") != 1 {
		t.Errorf("diff: exit code %d, expected one denial:\n%s", code, &said)
	}
	t.Setenv("GRAVEN_TOKEN", admin)
	if after := l.ok("checkpoint").out; after != before {
		t.Errorf("a dry run changed the vault:\n%s%s", before, after)
	}
}
