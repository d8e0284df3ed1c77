package archive

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFolderIsCheckedInTurns(t *testing.T) {
	const manifest = "# graven-backup 2\n# length 1\n00  a\n# length 1\n00  a\n# length 1\n00  b\n# end 3 00\n"
	dir, b := t.TempDir(), writtenBackup{}
	turn := func(change error, want bool) {
		t.Helper()
		if got := b.hasFiles(dir, strings.NewReader(manifest[b.next:]), 2); got != want || change != nil {
			t.Fatalf("at offset %d, the files are there: %v; %v", b.next, got, change)
		}
	}
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	turn(write("a", "x"), true)
	turn(nil, false)
	turn(errors.Join(write("b", "longer"), write("a", "")), true)
	turn(nil, false)
}
