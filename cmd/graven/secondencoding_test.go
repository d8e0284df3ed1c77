package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestLogWithASecondEncodingIsRefused(t *testing.T) {
	t.Parallel()
	const event = `{"time":"2026-03-01T10:00:00Z","user":"dan"}` + "\r\n"
	wide := strings.Join(strings.Split(event, ""), "\x00") + "\x00"
	store, log := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "app.log")
	mustRun(t, store, "init")
	for appended, refused := range map[string]bool{wide: true, "\xff\xfe" + wide: true, "\x00" + wide: true, "\x00\x00\x00\x00" + event: false} {
		cli.Must(os.WriteFile(log, []byte(strings.Repeat(event, 1000)+appended), 0o600))
		before := mustRun(t, store, "list")
		out, code := tryRun(t, store, "events", "add", "app", log)
		named := code == cli.ExitUsage && strings.Contains(out, "event 1001 is in UTF-16")
		if stored := mustRun(t, store, "list") != before; named != refused || stored == refused {
			t.Errorf("%.12q: exit code %d, stored: %v\n%s", appended, code, stored, out)
		}
		var said strings.Builder
		pipe := strings.NewReader(strings.Repeat(event, 1000) + appended)
		code = run(t.Context(), []string{"events", "add", "app", "-", "--store", store}, pipe, &said, &said)
		if named := code == cli.ExitUsage && strings.Contains(said.String(), "event 1001 is in UTF-16"); named != refused {
			t.Errorf("%.12q in a pipe: exit code %d\n%s", appended, code, &said)
		}
	}
}

func TestSettingsInACodePageAreNamed(t *testing.T) {
	t.Parallel()
	store, settings := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "graven.toml")
	mustRun(t, store, "init")
	for text, want := range map[string]int{"# B\xfcro\n": cli.ExitUsage, "# Büro\n": cli.ExitOK} {
		cli.Must(os.WriteFile(settings, []byte(text), 0o600))
		if out, code := tryRun(t, store, "list", "--config", settings); code != want || strings.Contains(out, "is not UTF-8") != (want != cli.ExitOK) {
			t.Errorf("%q: exit code %d\n%s", text, code, out)
		}
	}
}
