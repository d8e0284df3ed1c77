package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/testkit/tally"
)

func (s laneScene) want(line, output string) {
	s.t.Helper()
	if got := strings.Join(strings.Fields(s.do("", line, 0, "")), " "); got != output {
		s.t.Errorf("graven %s prints %q, expected %q", line, got, output)
	}
}

// change rewrites the one file that matches a pattern, and returns its name.
func (s laneScene) change(pattern string, edit func([]byte) []byte) string {
	s.t.Helper()
	names, _ := filepath.Glob(filepath.Join(s.dir, pattern))
	if len(names) != 1 {
		s.t.Fatalf("%s matches %q", pattern, names)
	}
	cli.Must(os.WriteFile(names[0], edit(readFile(s.t, names[0])), 0o600))
	return names[0]
}

func TestLaneImportOfRefusedCopy(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	for _, key := range []string{"changed", "deleted", "disputed", "dropped"} {
		s.do("old", "put "+key, 0, "")
	}
	s.do("", "L lane init --home $D/store", 0, "")
	s.do("1", "L put shared", 0, "")
	s.do("once", "L append", 0, "")
	copyPrivately(filepath.Join(s.dir, "copy"), filepath.Join(s.dir, "laptop"))
	s.do("laptop", "L put y", 0, "")
	s.do("", "lane merge $D/laptop --vkey $D/laptop$K", 0, "3 transactions applied")
	s.do("newer", "put changed", 0, "")
	s.do("newer", "put disputed", 0, "")
	s.do("", "delete deleted", 0, "")
	const old, fresh = "--store $D/copy ", "--store $D/new "
	large := strings.Repeat("0123456789", 40_000)
	s.do("2", old+"put shared", 0, "") // builds on a write that home has merged from the other copy
	s.do("1", old+"put z", 0, "")
	s.do("", old+"delete dropped", 0, "")
	s.do("copy", old+"put disputed", 0, "")
	s.do("", "lane merge $D/copy --evidence $D", cli.ExitDamage, "lane import")

	s.do("", fresh+"lane init --home $D/laptop", cli.ExitUsage, "itself a lane")
	s.do("", fresh+"lane init --home $D/store", 0, "")
	s.do("", fresh+"lane import $D/store", cli.ExitUsage, "not a lane")
	s.do("", "L lane import $D/copy", cli.ExitUsage, "import into a new lane")
	s.do("", fresh+"lane import $D/copy", 0, "4 transactions imported, 0 imported earlier")
	s.do(large, old+"put z", 0, "") // builds on a write that is imported already
	s.do("", fresh+"lane import $D/copy", 0, "1 transaction imported, 4 imported earlier")
	s.do("", "lane merge $D/new --vkey $D/new$K", 0, "4 transactions applied, 1 conflict")
	s.do("", "lane conflicts", 0, `key "disputed" was changed at home`)
	s.want("list", "changed disputed shared y z")
	for key, value := range map[string]string{"changed": "newer", "disputed": "newer", "shared": "2", "y": "laptop", "z": large} {
		s.want("get "+key, value)
	}

	s.save("tree/.graven-lanes/lanes/x", "x")
	s.save("tree/file", "x")
	s.do("", "import $D/tree", cli.ExitDenied, "imported 1 file, 0 unchanged, 1 skipped")
	s.do("", "get .graven-lanes/lanes/x", cli.ExitNotFound, "")
}

// TestLaneImportFailsIfItSkips imports a lane that has a write without bases, which the import cannot save.
func TestLaneImportFailsIfItSkips(t *testing.T) {
	t.Parallel()
	s := newLaneScene(t)
	s.do("", "L lane init --home $D/store", 0, "")
	s.do("1", "L put kept", 0, "")
	store, err := local.Open(t.Context(), filepath.Join(s.dir, "laptop"), base.Options{})
	cli.Must(err)
	v, err := store.Vault(t.Context(), "main")
	cli.Must(err)
	value, err := v.StageBytes(t.Context(), []byte("2"), "")
	cli.Must(err)
	tx := &vault.Tx{}
	tx.Put([]byte("direct"), value, vault.PutOptions{})
	_, err = v.Commit(t.Context(), tx)
	cli.Must(err)
	cli.Must(store.Close())

	const fresh = "--store $D/new "
	s.do("", fresh+"lane init --home $D/store", 0, "")
	s.do("", fresh+"lane import $D/laptop", cli.ExitUsage, "1 transaction imported, 0 imported earlier, 1 skipped")
	s.want(fresh+"get kept", "1")
}

func TestLaneDamagedFolder(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	cli.Must(os.Mkdir(filepath.Join(s.dir, "usb"), 0o700))
	s.do("", "sync $D/store files:$D/usb --vault main", 0, "")
	s.do("", "L lane init --home files:$D/usb", 0, "")
	for _, damage := range []struct {
		code int
		edit func([]byte) []byte
	}{
		{cli.ExitUnavailable, func(b []byte) []byte { return b[:len(b)-100] }},
		{cli.ExitDamage, func(b []byte) []byte { clear(b[len(b)/2:][:200]); return b }},
		{cli.ExitUsage, func(b []byte) []byte { clear(b[:20]); return b }},
	} {
		s.do("1", "L put x", 0, "")
		s.do("", "L lane send $D/usb", 0, "")
		s.do("", "L lane refresh", 0, "home has not merged")
		file := s.change("usb/lane-*.delta", damage.edit)
		s.do("", "lane merge $D/usb --vkey $D/laptop$K", damage.code, file)
		s.do("", "lane merge $D/usb --vkey $D/laptop$K", damage.code, "run graven lane send FOLDER --store LANE there")
		s.do("", "L lane send $D/usb", 0, "")
		s.do("", "lane merge $D/usb --vkey $D/laptop$K", 0, "1 transaction applied")
		file = s.change("usb/home-*.delta", damage.edit)
		s.do("", "L lane refresh", damage.code, file)
		s.do("", "lane merge $D/usb --vkey $D/laptop$K", 0, "0 transactions applied")
		s.do("", "L lane refresh", 0, "unmerged   0")
		s.do("", "L lane refresh", 0, "nothing new for this lane")
	}
}

func TestLaneSentToTwoDrives(t *testing.T) {
	t.Parallel()
	s := newLaneScene(t)
	s.do("", "L lane init --home $D/store", 0, "")
	s.do("1", "L put x", 0, "")
	for _, drive := range []string{"first", "second"} {
		cli.Must(os.Mkdir(filepath.Join(s.dir, drive), 0o700))
		s.do("", "L lane send $D/"+drive, 0, "")
	}
	s.do("", "lane merge $D/first --vkey $D/laptop$K", 0, "1 transaction applied")
	s.do("", "L lane refresh --home $D/first", 0, "unmerged   0")
	s.do("", "L lane refresh --home $D/second", 0, "home has not merged "+filepath.Join(s.dir, "second"))
	s.do("", "lane merge $D/second", 0, "0 transactions applied")
	s.do("", "L lane refresh --home $D/second", 0, "unmerged   0")
	s.do("", "L lane refresh --home $D/second", 0, "nothing new for this lane")
}
