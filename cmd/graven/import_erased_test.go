package main

import (
	"os"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

const importOfAnn = "import d --prefix p/ --class people --data-subject ann"

// rewrite saves files again with the same contents, as a copy of their folder does.
func (l *treeLab) rewrite(names ...string) {
	for _, name := range names {
		text, err := os.ReadFile(name)
		l.check(err, os.Remove(name), os.WriteFile(name, text, 0o666))
	}
}

func TestShreddedValueOfADeletedKeyStaysErased(t *testing.T) {
	localAndRemote(t, func(l *treeLab) {
		l.create("d/a", "d/b")
		l.ok(importOfAnn)
		l.ok("shred --data-subject ann --reason asked")
		l.ok("delete p/a")
		l.rewrite("d/a", "d/b")
		l.ok(importOfAnn, "0 files, 0 unchanged, 2 skipped")

		l.check(os.RemoveAll("state/graven/imports"))
		l.create("d/new") // its digest says nothing about the others
		for range 3 {
			l.exits(cli.ExitOther, importOfAnn, "d/a: its value was erased, and nothing shows whether", "d/b: its value was erased")
		}
		l.exits(cli.ExitNotFound, "get p/a")
		l.exits(cli.ExitNotFound, "get p/b")

		l.check(os.WriteFile("d/a", []byte("another text"), 0o666), os.Remove("d/b"))
		l.ok(importOfAnn, "1 file")
	}, "retention set people --encrypt")
}

func TestErasureOutlastsAChangeOfTheGrant(t *testing.T) {
	grants := []string{"--role append,read", "--role append", "--role append,read,prove --prefix p/"}
	for _, first := range grants {
		for _, second := range grants {
			t.Run(strings.ReplaceAll(first+" then "+second, "/", ""), func(t *testing.T) {
				l := newTreeLab(t)
				l.create("d/a")
				l.ok("retention set people --encrypt")
				tokens := []string{l.ok("grant one " + first).out, l.ok("grant two " + second).out}
				l.serve()
				admin := os.Getenv("GRAVEN_TOKEN")
				importAs := func(i int, says string) {
					t.Setenv("GRAVEN_TOKEN", strings.TrimSpace(tokens[i]))
					l.ok(importOfAnn, says)
					t.Setenv("GRAVEN_TOKEN", admin)
				}
				importAs(0, "imported 1 file")
				l.ok("shred --data-subject ann --reason asked")
				l.rewrite("d/a")
				importAs(1, "imported 0 files")
				importAs(0, "imported 0 files")
				l.exits(cli.ExitNotFound, "get p/a", "erased")
			})
		}
	}
}
