package archive_test

import (
	"strings"
	"testing"

	"graven/internal/format/notice"
	"graven/internal/testkit/archivetest"
)

func TestBackupToACopyNotesOnlyDamage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	for _, damaged := range []string{"", f.under("blocks/sealed/")[0].Key} {
		f.bucket.Each(func(v *archivetest.Version) {
			if v.Version += "-copy"; v.Key == damaged {
				v.Data = make([]byte, len(v.Data))
			}
		})
		f.put("later"+damaged, "", 100)
		_, named, _ := strings.Cut(strings.Join(notice.Texts(f.backup().Notes), "\n"), "uploaded again: ")
		if named, _, _ = strings.Cut(named, "\n"); named != strings.TrimPrefix(damaged, place.Prefix) {
			t.Errorf("the note names %q, expected %q", named, damaged)
		}
		f.mustRestore(f.bucket)
	}
}
