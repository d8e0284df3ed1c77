package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// day writes the file of a day, and points the log's link at it.
func (f *followedLog) day(name string) {
	f.must(os.MkdirAll(filepath.Dir(f.path(name)), 0o700))
	f.write(name, "")
	f.must(os.Symlink(name, f.path("link")))
	f.must(os.Rename(f.path("link"), f.path("app.log")))
	f.log(logRows(name, 10, 5))
}

func newLinkedLog(t *testing.T) *followedLog {
	if runtime.GOOS == "windows" {
		t.Skip("links require a privilege")
	}
	return &followedLog{eventStore: newEventStore(t)}
}

func TestFollowerCatchesUpBehindALink(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, pattern := range []string{"shop-2025-03-0#.log", "app-2025030#.log", "shop.log.2025-03-0#", "days/2025/03/0#/shop.log", "shop_2025_03_01T0#z.json", "access.174000000#"} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			f := newLinkedLog(t)
			name := func(day string) string { return strings.Replace(pattern, "#", day, 1) }
			f.day(name("1"))
			f.must(os.Chtimes(f.path(name("1")), time.Time{}, time.Now().Add(-time.Hour)))
			f.all = "" // the first run reads no older file
			f.day(name("2"))
			f.start()
			f.Kill()

			f.log(logRows("unread", 10, 1))
			for _, day := range []string{"3", "4", "5"} {
				f.day(name(day))
			}
			f.must(os.Chtimes(f.path(name("4")), time.Time{}, time.Now().Add(-time.Hour))) // the dates decide, not these times
			for _, other := range []string{name("3") + ".bak", filepath.Join(filepath.Dir(name("3")), "other-"+filepath.Base(name("3")))} {
				f.write(other, logRows(other, 10, 1))
			}
			f.start()
			f.day(name("6")) // while it runs
			f.await(f.Process, f.all)
			f.Kill()
			said := f.Logged()

			f.log(logRows("last", 10, 1))
			f.start()
			if said += f.Logged(); regexp.MustCompile("MISSING|edited|twice").MatchString(said) {
				t.Error(said)
			}
		})
	}
}

func TestFollowerNamesWhatMayBeMissingBehindALink(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := newLinkedLog(t)
	f.day("w1-2025-03-01.log")
	f.start()
	f.Kill()
	f.write("w2-2025-03-02.log", logRows("another worker", 10, 1))
	f.write("w1-2025-03-09.log", logRows("not yet linked", 10, 1))
	f.day("w1-2025-03-03.log")
	f.startAndStop("cannot tell whether", "w2-2025-03-02.log")
	f.start()
	wantParts(t, f.gaps(), "no file has the date 20250302", "w2-2025-03-02.log, whose name differs")
}

// pino-roll and winston also begin a new file when one is full.
func TestFollowerCatchesUpWithNumberedFilesBehindALink(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, names := range []string{
		"shop.2025-03-01.9.log shop.2025-03-01.10.log shop.2025-03-02.1.log shop.2025-03-02.2.log shop.2025-03-02.3.log",
		"shop-2025-03-01.log shop-2025-03-01.1.log shop-2025-03-02.log shop-2025-03-02.1.log shop-2025-03-03.log",
		"shop-2025-03-01.log shop-2025-03-01-1.log shop-2025-03-02.log shop-2025-03-02_001.log shop-2025-03-03.log",
		"shop-01-03-2025.log shop-02-03-2025.log shop-03-03-2025.log shop-04-03-2025.log shop-05-03-2025.log",
		"shop.8.log shop.9.log shop.10.log shop.11.log shop.12.log",
		"shop-008.log shop-009.log shop-010.log shop-011.log shop-012.log",
	} {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			f, files := newLinkedLog(t), strings.Fields(names)
			f.day(files[0])
			f.start()
			f.Kill()
			f.log(logRows("unread", 10, 1))
			for i, name := range files[:4] {
				if i > 0 {
					f.day(name)
				}
				f.must(os.Chtimes(f.path(name), time.Time{}, time.Now().Add(time.Duration(i)*time.Second))) // their order
			}
			f.must(os.Chtimes(f.write("shop.3.log", logRows("another worker", 10, 1)), time.Time{}, time.Now().Add(time.Second)))
			if names[:6] == "shop.8" {
				f.startAndStop("cannot tell whether", "shop.3.log")
			}
			f.start()
			f.day(files[4]) // while it runs
			f.await(f.Process, f.all)
			said := regexp.MustCompile(`.*skipped \S*shop\.3\.log,.*`).ReplaceAllString(f.Logged(), "")
			if regexp.MustCompile("MISSING|edited|twice").MatchString(said) {
				t.Error(said)
			}
		})
	}
}

func TestFollowerNamesTheFilesOfUnknownSeries(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, names := range []string{
		"shop-30-12-2026.log shop-31-12-2026.log shop-01-01-2027.log",
		"shop-Dec-30.log shop-Dec-31.log shop-Jan-01.log",
		"shop.log.20261230-111010.922 shop.log.20261231-090000.4000 shop.log.20270102-010101.55",
	} {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			f, files := newLinkedLog(t), strings.Fields(names)
			f.day(files[0])
			f.start()
			f.Kill()
			f.log(logRows("unread", 10, 1))
			f.must(os.Chtimes(f.write(files[1], logRows("missed", 10, 1)), time.Time{}, time.Now().Add(time.Second))) // after the first run, whatever the clock's tick
			f.day(files[2])
			f.startAndStop("cannot tell whether", files[1])
			f.start()
			wantParts(t, f.gaps(), files[1]+", whose name differs")
			if said := f.gaps() + f.Logged(); strings.Count(said, "skipped") != 1 || regexp.MustCompile("edited|twice").MatchString(said) {
				t.Error(said)
			}
		})
	}
}
