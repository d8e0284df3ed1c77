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

func TestDocsLanes(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsPlay(t, "docs/build/lanes.md", 38)
}

// laneScene is a folder with a home in "store", in which a test runs command lines.
type laneScene struct {
	t   *testing.T
	dir string
}

func newLaneScene(t *testing.T) laneScene {
	s := laneScene{t, t.TempDir()}
	setEnv(t, "GRAVEN_STORE", filepath.Join(s.dir, "store"))
	setEnv(t, "XDG_STATE_HOME", filepath.Join(s.dir, "state"))
	s.save("home.vkey", s.do("", "init", 0, ""))
	return s
}

func (s laneScene) save(name, text string) {
	name = filepath.Join(s.dir, name)
	cli.Must(os.MkdirAll(filepath.Dir(name), 0o700))
	cli.Must(os.WriteFile(name, []byte(text), 0o600))
}

// do runs a line in which $D is the folder, $K the verifier key below a store, and L selects the store "laptop". It expects an exit code and a text in
// either output, and returns the standard output.
func (s laneScene) do(in, line string, code int, text string) string {
	s.t.Helper()
	if rest, ok := strings.CutPrefix(line, "L "); ok {
		line = "--store $D/laptop " + rest
	}
	var out, errOut strings.Builder
	words := strings.Fields(line)
	for i := range words {
		words[i] = strings.NewReplacer("$D", s.dir, "$K", "/vaults/main/meta/keys/pub/log.vkey", "~", " ").Replace(words[i])
	}
	got := runFor(s.t.Context(), s.t, words, strings.NewReader(in), &out, &errOut)
	if got != code || !strings.Contains(out.String()+errOut.String(), text) {
		s.t.Fatalf("graven %s: exit code %d, expected %d and %q:\n%.2000s%s", line, got, code, text, &out, &errOut)
	}
	return out.String()
}

func TestLaneWritesAndRefusals(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	s.do("", "retention set people --encrypt", 0, "")
	s.save("tree/kept", "kept")
	s.save("tree/gone", "gone")
	s.do("", "import $D/tree", 0, "")
	s.do("", "L lane init --home $D/missing", cli.ExitNotFound, "drive is mounted")
	s.do("", "L lane init --home $D/store", 0, "taken on trust")
	s.do("", "L lane init --home $D/store", cli.ExitConflict, "lane refresh")

	cli.Must(os.Remove(filepath.Join(s.dir, "tree/gone")))
	s.save("tree/new", "new")
	s.do("", "L import $D/tree --delete --dry-run", 0, "delete gone")
	s.do("", "L import $D/tree --delete", 0, "1 file, 1 unchanged, 0 skipped, 1 deleted")
	s.do("", "L get gone", cli.ExitNotFound, "provisional")
	s.do("", "L history gone -o json", 0, `"provisional":true`)
	s.do("x", "L put new --if-seq 1000000000004", 0, "seq=6")
	s.do("x", "L put kept --if-absent", cli.ExitConflict, "Nothing was written")
	s.do("", "L get new --at 1000000000004", 0, "new")
	s.do("appended", "L append", 0, "seq=8")
	s.do("", "L get --record 8", 0, "appended")
	s.do(`{"op":"put","key":"b","text":"2"}`+"\n"+`{"op":"if","key":"kept","present":true}`, "L apply", 0, "seq=10")
	s.do("", "L capture run --id c -- true", 0, "recorded: seq=12")
	s.do("", "L capture run --id c -- true", 0, "recorded already")

	s.do("", "L sql CREATE~TABLE~t~(id~int~PRIMARY~KEY)", cli.ExitDenied, "it is a lane")
	for _, line := range []string{"policy set --once x/", "hold place h --key b --reason r", "grant ann --role read", "key rotate"} {
		s.do("", "L "+line, cli.ExitDenied, "it is a lane")
	}
	s.do("x", "L put p --class people", cli.ExitUsage, "data keys")
	s.do("x", "L put p --data-subject ann", cli.ExitUsage, "data keys")
	s.do(`{"op":"if","from":"a","to":"b","since":1}`, "L apply", cli.ExitUsage, "range")
	s.do("x", "L put .graven-lanes/x", cli.ExitDenied, "only a merge writes")
	s.do("", "L lane merge $D/store", cli.ExitUsage, "is a lane")
	s.do("", "lane refresh", cli.ExitUsage, "not a lane")
	s.do("", "lane merge $D/laptop --vkey @$D/home.vkey", cli.ExitDamage, "no lane with the key")
	s.do("", "--store $D/other init", 0, "")
	s.do("", "--store $D/other lane merge $D/laptop", cli.ExitConflict, "another home")
	s.do("", "L lane refresh --home $D/other", cli.ExitConflict, "copying home")

	s.do("", "L export $D/before", 0, "")
	before := s.do("", "checkpoint", 0, "")
	s.do("", "lane merge $D/laptop", cli.ExitDenied, "home does not know it")
	s.do("", "checkpoint", 0, before)
	s.do("", "lane merge $D/laptop --vkey $D/laptop$K", 0, "5 transactions applied, 0 conflicts")
	cli.Must(os.RemoveAll(filepath.Join(s.dir, "laptop/vaults/main.home")))
	s.do("", "L list", cli.ExitNotFound, "lane refresh")
	s.do("", "L lane refresh", 0, "unmerged   0")
	s.do("", "import $D/before --delete", 0, "0 files, 6 unchanged, 0 skipped, 0 deleted")

	s.do("", "policy set --once kept", 0, "")
	s.do("", "L lane refresh", 0, "")
	s.save("tree/kept", "changed")
	s.do("", "L import $D/tree", cli.ExitDenied, "imported 1 file, 0 unchanged, 1 skipped")
}

// TestLaneThroughServer carries a folder to a home that is being served, and merges with limited rights.
func TestLaneThroughServer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	s.save("merger", s.do("", "grant merger --role read --role append --role audit", 0, ""))
	s.save("reader", s.do("", "grant reader --role read", 0, ""))
	s.do("", "L lane init --home $D/store", 0, "")
	url, stop := serveFixture(t, s.dir)
	defer stop()
	server := fmt.Sprintf("--server %s --vkey @$D/home.vkey --token-file $D/merger ", url)
	merge := "lane merge " + strings.Replace(server, "--vkey", "--server-vkey", 1)
	large := strings.Repeat("0123456789", 40_000)
	s.do(large, "L put a", 0, "")
	s.do(large, "L put b", 0, "")
	s.do("home", server+"put b", 0, "")
	s.do("", strings.Replace(merge, "merger", "reader", 1)+"$D/laptop --vkey $D/laptop$K", cli.ExitDenied, "")

	s.save("usb/other", "")
	s.do("", "L lane send $D/usb", 0, "written")
	s.do("", merge+"$D/usb --vkey $D/laptop$K", 0, "1 transaction applied, 1 conflict")
	s.do("", "L lane refresh --home $D/usb", 0, "conflicts  1")
	s.do("", "--store $D/other init", 0, "")
	fetch := fmt.Sprintf("--store $D/other fetch %s --vkey @$D/home.vkey --source-token-file $D/reader ", url)
	s.do("", fetch+"--prefix=", 0, "fetched=2 unchanged=0 erased=0 skipped=0")
	s.do("", fetch+"--prefix .graven-lanes/", cli.ExitUsage, "fetched=0 ")
	s.do("", fetch+"a --as .graven-lanes/a", cli.ExitUsage, "only a merge writes")
	s.do("", fetch+"--prefix .graven-lanes/lanes/ --as theirs/", 0, "fetched=1 ")
	s.do("", "--store $D/other lane status", 0, "no lane has been merged")
	s.do("", "L get b", 0, "home")
	conflict, _, _ := strings.Cut(strings.TrimPrefix(s.do("", server+"lane conflicts", 0, "lane: 400000 bytes"), "conflict "), ":")
	s.do("again", server+"put b", 0, "")
	s.do("", server+"lane resolve --take lane "+conflict, cli.ExitConflict, "--force")
	s.do("", server+"lane resolve --take lane --force "+conflict, 0, "")
	s.do("", server+"lane origin b", 0, "taken from a conflict")
	if s.do("", server+"get b", 0, "") != large {
		t.Error("the value of the conflict has changed")
	}

	s.do("", server+"put !first", 0, "")
	for line, keys := range map[string]string{"list": "!first a b", "list --limit 2": "!first a", "list --reverse --limit 3": "b a !first", "list --to .graven-lanes/z": "!first"} {
		if got := strings.Join(strings.Fields(s.do("", server+line, 0, "")), " "); got != keys {
			t.Errorf("graven %s prints %q, expected %q", line, got, keys)
		}
	}
	s.do("", server+"list .graven-lanes", 0, ".graven-lanes/merged/")
	s.do("", server+"export $D/all", 0, "files=3 ")

	// A copy that is longer than the original arrives in the folder.
	copyPrivately(filepath.Join(s.dir, "twin"), filepath.Join(s.dir, "laptop"))
	s.do("1", "L put c", 0, "")
	s.do("", strings.Replace(merge, "merger", "reader", 1)+"$D/laptop", cli.ExitDenied, "of the lane: home refused it")
	s.do("", "L lane send $D/usb", 0, "")
	s.do("", merge+"$D/usb", 0, "1 transaction applied")
	s.do("2", "--store $D/twin put c", 0, "")
	s.do("3", "--store $D/twin put c", 0, "")
	s.do("", "--store $D/twin lane send $D/usb", cli.ExitDamage, "")
	s.do("", merge+"$D/usb --evidence $D", cli.ExitDamage, "two histories")
	s.save("laptop.vkey", s.do("", "L key", 0, ""))
	s.do("", "verify $D/laptop.fork.proof --old $D/laptop.fork.checkpoint --vkey @$D/laptop.vkey", cli.ExitDamage, "histories")
}
