package main

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
	"graven/internal/util/spool"
)

const boundSecret = "DIAGNOSIS-4711 "

func (s laneScene) bindAll() {
	for _, line := range []string{
		"set people --encrypt", "set logs --keep 1d", "bind logs --prefix logs/",
		"bind people --prefix charts/ --subject-segment 2", "bind people --prefix wards/ --subject-segment 3", "bind people --prefix forms/ --require-subject",
	} {
		s.do("", "retention "+line, 0, "")
	}
}

// atHome returns the flags that select home, and home's folder.
func (s laneScene) atHome(remote bool) (flags, folder string) {
	if !remote {
		return "", "store"
	}
	url, stop := serveFixture(s.t, s.dir)
	s.t.Cleanup(func() { stop() })
	s.save("token", fixtureToken)
	return fmt.Sprintf("--server %s --vkey @$D/home.vkey --token-file $D/token ", url), "served"
}

func wantNoBoundSecret(t *testing.T, dir string) {
	t.Helper()
	cli.Must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(strings.TrimSpace(boundSecret))) { // a server removes files meanwhile
			t.Errorf("%s has clear text", path)
		}
		return err
	}))
}

func locallyAndServed(t *testing.T, test func(s laneScene, remote bool)) {
	t.Parallel()
	for name, remote := range map[string]bool{"local": false, "server": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newLaneScene(t), remote)
		})
	}
}

func TestBoundWrites(t *testing.T) {
	tally.FromCI(t)
	locallyAndServed(t, func(s laneScene, remote bool) {
		s.do("early", "put charts/bob/early", 0, "")
		s.bindAll()
		h, folder := s.atHome(remote)
		large := strings.Repeat(boundSecret, 20_000)
		s.do(large, h+"put forms/1", cli.ExitDenied, "--data-subject SUBJECT")
		s.do(large, h+"put forms/1 --data-subject ann --reason "+boundSecret, 0, "")
		s.do("", h+"history forms/1", 0, `  reason: "DIAGNOSIS-4711"`)
		s.do(`{"op":"put","key":"forms/2","text":"x"}`+"\n"+`{"op":"put","key":"open","text":"`+large+`"}`, h+"apply --data-subject ann", cli.ExitUsage, "not encrypted")

		s.save("tree/charts/ann/a", large)
		s.save("tree/charts/bob/early", "early")
		s.save("tree/wards/east/bob/b", boundSecret)
		s.save("tree/logs/1", "log")
		s.save("tree/open", "open")
		s.do("", h+"import $D/tree --metadata --dry-run", 0, "would import 5 files")
		s.do("", h+"import $D/tree --metadata --reason nightly", 0, "5 files, 0 unchanged, 1 skipped")
		s.do("", h+"import $D/tree --metadata", 0, "0 files, 5 unchanged, 1 skipped, 0 metadata changes")
		s.do("", h+"log --prefix logs/1 -o json", 0, `"class":"logs"`)
		s.save("more/forms/3", boundSecret)
		s.do("", h+"import $D/more", cli.ExitDenied, "--data-subject SUBJECT")
		s.do("", h+"import $D/more --data-subject bob --metadata", 0, "1 file")
		s.do("", h+"import $D/more --data-subject bob", 0, "1 unchanged")
		wantNoBoundSecret(s.t, filepath.Join(s.dir, folder))

		s.do("", h+"shred --data-subject ann --reason asked", 0, "")
		s.do("", h+"history forms/1 -o json", 0, `"reason_missing":"erased"`)
		s.do("", h+"log", 0, "; reason: (erased)")
		s.do("", h+"get charts/ann/.graven-meta.00000001", cli.ExitNotFound, "erased")
		s.do("", h+"get charts/bob/.graven-meta.00000001", 0, "early")
		s.do("", h+"import $D/tree --metadata", 0, "charts/ann/a: its value was erased, and the file has not changed")
	})
}

func TestWarningsAndReasonsOfWrites(t *testing.T) {
	tally.FromCI(t)
	locallyAndServed(t, func(s laneScene, remote bool) {
		s.do("", "retention set people --encrypt", 0, "")
		h, _ := s.atHome(remote)
		var ops string
		for i := range 70 {
			ops += fmt.Sprintf(`{"op":"put","key":"k%d","text":"x"}`+"\n", i)
		}
		s.do(ops, h+"apply --class people --reason wide", 0, "")
		if remote { // the command verifies its receipt, so it must know the class
			s.do("y", h+"put k0", cli.ExitDenied, `belongs to class "people"`)
			s.do("y", h+"put k0 --class people", 0, "")
		} else {
			s.do("y", h+"put k0", 0, "")
		}
		s.do("", h+"retention show k0", 0, "people, encrypted")
		if out := s.do("z", h+"put k1 --class main -o json", 0, ""); strings.Contains(out, "warnings") {
			s.t.Errorf("a receipt without warnings: %s", out)
		}
		s.do("", h+"delete k0 --reason ~", cli.ExitUsage, "blank")
		s.do("", h+"delete k0 --reason wrong~file", 0, "")
		s.do("", h+"log", 0, `delete k0; reason: "wrong file"`)
		if out := s.do("", h+"history k0", 0, `reason: "wide"`); strings.Count(out, "reason:") != 2 {
			s.t.Errorf("two of three versions have a reason:\n%s", out)
		}
		seq := strings.TrimPrefix(strings.Fields(s.do("event", h+"append --reason late", 0, ""))[0], "seq=")
		s.do("", h+"get --record "+seq, 0, "event")
		s.do("", h+"show "+seq, 0, `reason  "late"`)
		s.do("", h+"show -o json "+seq, 0, `"reason":"late"`)
	})
}

func TestWarningsAreBounded(t *testing.T) {
	t.Parallel()
	var said strings.Builder
	a := &cli.App{Err: &said}
	for i := range 100 {
		a.Warn("same", fmt.Sprint(i))
	}
	if text := said.String(); strings.Count(text, "\n") != 11 || strings.Count(text, "same") != 1 || !strings.Contains(text, "further") {
		t.Error(text)
	}
}

func TestBoundLaneWrites(t *testing.T) {
	tally.FromCI(t)
	locallyAndServed(t, func(s laneScene, remote bool) {
		s.do("", "L lane init --home $D/store", 0, "")
		s.do(boundSecret, "L put charts/ann/1 --reason visit", 0, "")
		s.do("", "L history charts/ann/1", 0, `  ""  reason: "visit"`)
		s.do(strings.Repeat(boundSecret, 20_000), "L put charts/ann/2 --reason "+boundSecret, 0, "")
		s.do(boundSecret, "L put forms/1 --reason signed", 0, "")
		s.do("home", "put charts/ann/2", 0, "")
		s.bindAll()
		h, folder := s.atHome(remote)
		s.save("usb/.keep", "")
		s.do("", "L lane send files:$D/usb", 0, "")
		s.do("", "lane merge "+strings.Replace(h, "--vkey", "--server-vkey", 1)+"files:$D/usb --reason evening --vkey $D/laptop$K", 0, "has 6 values in clear text")
		s.do("", "lane merge "+strings.Replace(h, "--vkey", "--server-vkey", 1)+"files:$D/usb", 0, "0 transactions applied")
		s.do("", h+"history charts/ann/1", 0, `reason: "visit; evening"`)
		s.do("", h+"lane origin charts/ann/1", 0, "lane laptop")

		conflicts := s.do("", h+"lane conflicts", 0, "")
		number := regexp.MustCompile(`conflict (\d+):.*requires a data subject`).FindStringSubmatch(conflicts)[1]
		s.do("", h+"lane resolve --take lane "+number, cli.ExitDenied, "--data-subject")
		s.do("", h+"lane resolve --take lane --data-subject ann --reason checked "+number, 0, "")
		s.do("", h+"history forms/1", 0, `reason: "signed; checked"`)

		s.do("", "L lane refresh --home files:$D/usb", 0, "unmerged   0")
		s.do("x", "L put charts/ann/3", cli.ExitDenied, "data keys")
		s.do("", "L delete charts/ann/1 --reason why", cli.ExitDenied, "data keys")
		s.save("tree/charts/ann/3", "x")
		s.save("tree/logs/1", "x")
		s.do("", "L import $D/tree", cli.ExitDenied, "imported 1 file, 0 unchanged, 1 skipped")
		s.do("", "L lane send files:$D/usb", 0, "")
		s.do("", "lane merge "+strings.Replace(h, "--vkey", "--server-vkey", 1)+"files:$D/usb", 0, "1 transaction applied")
		if wantNoBoundSecret(s.t, filepath.Join(s.dir, folder)); remote {
			wantNoBoundSecret(s.t, filepath.Join(s.dir, "state"))
		}

		kept := regexp.MustCompile(`\.graven-lanes/values/(\w+/\d+)/\w+`).FindAllStringSubmatch(conflicts, -1)
		s.do("", h+"shred --data-subject ann --partial --reason asked", 0, `"charts/ann/2" without encryption`)
		s.do("", h+"shred --reason resolved --data-subject conflict/"+kept[3][1], 0, "")
		for _, key := range append(kept, []string{"forms/1"}, []string{"charts/ann/1"}) {
			s.do("", h+"get "+key[0], cli.ExitNotFound, "erased")
		}
	})
}

func TestBoundFetch(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b := newFetchParty(t, "a"), newFetchParty(t, "b")
	a.ok("", "retention", "set", "people", "--encrypt")
	a.ok(boundSecret, "put", "p/east/ann", "--class", "people")
	a.ok("x", "put", "p/index")
	a.serve(a.dir)
	b.ok("", "retention", "set", "people", "--encrypt")
	b.ok("", "retention", "bind", "people", "--prefix", "p/", "--subject-segment", "3")
	b.wantRun("", a.fetch("--prefix", "p/", "--reason", "referral"), cli.ExitDenied, "fetched=1 ", "no such segment")
	b.wantNoWrite(a.fetch("p/east/ann"), cli.ExitOK, "unchanged=1")
	b.wantRun("", []string{"history", "p/east/ann"}, cli.ExitOK, `"referral"`)
	b.custody("p/east/ann")
	wantNoBoundSecret(t, b.dir)
	b.ok("", "shred", "--data-subject", "ann", "--reason", "asked")
	b.wantNoWrite(a.fetch("p/east/ann"), cli.ExitNotFound, "erased")
}

// TestBoundCaptureThatFails moves the store away while the command runs.
func TestBoundCaptureThatFails(t *testing.T) {
	t.Parallel()
	s := scratchStore{t, filepath.Join(t.TempDir(), "store")}
	s.ok("", "init")
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("", "retention", "bind", "people", "--prefix", "runs/")
	_, _, said := s.run(strings.NewReader(boundSecret), "capture", "runs/1", "--", "sh", "-c", `cat; mv "$0" "$0.moved"`, s.dir)
	found := regexp.MustCompile(`stdout: openssl .* -K (\w+) -iv 0{32} -in '?([^'\n]+)`).FindStringSubmatch(said)
	if found == nil {
		t.Fatal(said)
	}
	defer os.RemoveAll(filepath.Dir(found[2]))
	wantNoBoundSecret(t, filepath.Dir(found[2]))
	var key spool.Key
	_, err := hex.Decode(key[:], []byte(found[1]))
	cli.Must(err)
	saved, err := os.ReadFile(found[2])
	cli.Must(err)
	if text, _ := io.ReadAll(key.Reader(bytes.NewReader(saved))); string(text) != boundSecret {
		t.Errorf("the saved output is %q", text)
	}
}
