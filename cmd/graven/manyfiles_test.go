package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// With many files, an import lists its prefix, and an export asks a server for values ahead.
func TestManyFiles(t *testing.T) {
	tally.FromCI(t)
	locallyAndServed(t, func(s laneScene, remote bool) {
		s.bindAll()
		h, _ := s.atHome(remote)
		files := map[string]string{"charts/zoe/erased": "of zoe", "charts/zoe/deleted": "also of zoe", "charts/yan/kept": "of yan", "z/deleted": "clear"}
		for i := range 100 {
			files[fmt.Sprintf("a/%03d", i)] = strings.Repeat(fmt.Sprint(i%90), 1+i%50/49*200_000)
		}
		save := func() {
			for name, text := range files {
				s.save("tree/"+name, text)
			}
		}
		save()
		s.do("", h+"import $D/tree", 0, "104 files, 0 unchanged")
		s.do("", h+"import $D/tree", 0, "0 files, 104 unchanged")

		s.do("", h+"delete charts/zoe/deleted", 0, "")
		s.do("", h+"delete z/deleted", 0, "")
		s.do("", h+"shred --data-subject zoe --reason asked", 0, "")
		files["a/077"], files["z/new"] = "changed", "new"
		s.save("tree/a/077", "changed")
		s.save("tree/z/new", "new")
		s.do("", h+"import $D/tree", 0, "3 files, 100 unchanged, 2 skipped")
		s.do("", h+"get charts/zoe/deleted", cli.ExitNotFound, "")

		s.do("", h+"export $D/out", 0, "files=103")
		for name, want := range files {
			got, err := os.ReadFile(filepath.Join(s.dir, "out", name))
			if erased := strings.Contains(name, "zoe"); erased != (err != nil) || !erased && string(got) != want {
				s.t.Errorf("%s was exported with %d bytes: %v", name, len(got), err)
			}
		}

		times := map[string]string{}
		for line := range strings.Lines(s.do("", h+"list a/ --long -o csv", 0, "a/099")) {
			if fields := strings.Split(line, ","); strings.HasPrefix(line, "a/") {
				times[fields[3]] += fields[1] + " "
			}
		}
		if len(times) != 2 {
			s.t.Errorf("the records of two imports are listed with these times: %v", times)
		}
	})
}

func TestExportUnderARateLimit(t *testing.T) {
	tally.FromCI(t)
	l := newTreeLab(t)
	for i := range 40 {
		l.create(fmt.Sprint("d/", i))
	}
	l.ok("import d")
	l.rate = 4
	l.serve()
	if out := l.ok("export out").out; !strings.Contains(out, "files=40 ") {
		t.Error(out)
	}
}
