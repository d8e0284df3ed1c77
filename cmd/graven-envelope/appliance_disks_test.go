//go:build linux || darwin || freebsd

package main

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"graven/internal/envelope/image"
	"graven/internal/envelope/logsigner"
	"graven/internal/storage/fsx"
)

func expectCommand(t *testing.T, line string, code int, says string) {
	t.Helper()
	got, out := command(t, line)
	if got != code || !strings.Contains(out, says) {
		t.Errorf("%s: exit code %d and %q, expected %d and %q", line, got, out, code, says)
	}
}

func expectMissing(t *testing.T, name string) {
	t.Helper()
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a refused command has left %s: %v", name, err)
	}
}

func TestApplianceInit(t *testing.T) {
	t.Chdir(t.TempDir())
	expectCommand(t, "init box --appliance --size 64M", 0, "")
	for name, size := range map[string]int64{"box/store.img": 64 << 20, "box/keys.img": 4 << 20} {
		if info := must(os.Stat(name)); info.Size() != size || info.Mode() != 0o600 {
			t.Errorf("%s has %d bytes and the mode %v", name, info.Size(), info.Mode())
		}
		disk := must(image.OpenFile(name, image.Options{ReadOnly: true}))
		if entries := must(disk.ReadDir(".")); len(entries) > 0 {
			t.Errorf("%s holds %v", name, entries)
		}
		must(0, disk.Close())
	}
}

func TestApplianceMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	bootHealthyMock(t)
	const serve = "serve --listen 127.0.0.1:0 "
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"init box --appliance --size 64M", 0, ""},
		{"init box --appliance", 6, "not empty"},
		{"init box", 6, "not empty"},
		{"init new --appliance --size 1M", 2, "at least 64M"},
		{"init new --appliance --origin example.com/a", 2, "SEL4_ORIGIN=example.com/a"},
		{"init new --appliance --device box/store.img", 2, "none of the others"},
		{"init new --appliance --force", 2, "requires --device"},
		{"key box", 2, "read the verifier key from its console"},
		{"export box new", 3, "boot"},
		{serve + "box", 2, "serve --appliance"},
		{serve + applianceSocket, 2, "add --appliance"},
		{serve + "--appliance", 2, "--help"},
		{serve + "--appliance box", 2, "name the channel.sock"},
		{serve + "--appliance box/store.img", 2, "not a socket"},
		{serve + "--appliance box/channel.sock", 3, "the appliance is not running"},
		{serveAppliance + " --tenants", 2, "none of the others"},
		{serveAppliance + " --memory 1G", 2, "none of the others"},
		{serveAppliance + " --guest new", 2, "none of the others"},
		{serveAppliance + " --cache new", 2, "none of the others"},
		{serveAppliance + " --timeout 0", 2, "more than 0"},
	} {
		expectCommand(t, c.line, c.code, c.says)
	}
	expectMissing(t, "new")
}

func TestApplianceExport(t *testing.T) {
	t.Chdir(t.TempDir())
	// A hosted envelope's image has the same format, so it stands for the result of a first boot.
	expectCommand(t, "init box --appliance --size 64M", 0, "")
	expectCommand(t, "init hosted --image --size 64M", 0, "")
	must(0, os.Rename("hosted/store.img", "box/store.img"))
	keys := must(image.OpenFile("box/keys.img", image.Options{}))
	must(0, errors.Join(keys.Mkdir(logsigner.KeyDiskFolder, true), keys.Close()))

	if code, out := command(t, "export box copy"); code != 0 || out != "" {
		t.Errorf("exit code %d and %q", code, out)
	}
	expectCommand(t, "export box/keys.img refused", 2, "is the key disk")
	store := must(image.OpenFile("box/store.img", image.Options{}))
	expectCommand(t, "export box refused", 5, "stop its server and then the appliance")
	expectCommand(t, "export box/store.img refused", 5, "stop its server and then the appliance")
	expectMissing(t, "refused")

	mark := must(store.Open("vaults/main/meta/host/clean", fsx.ReadWrite))
	length := must(mark.WriteAt([]byte("open\n"), 0))
	must(0, errors.Join(mark.Truncate(int64(length)), mark.Close(), store.Close()))
	expectCommand(t, "export box crashed", 0, "boot the appliance, start and stop its server")
}
