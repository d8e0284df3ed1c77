package main

import (
	"bytes"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	host "graven/internal/storage/fsx/machine"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// TestAuditLogRecipeExpires follows docs/recipes/audit-log.md on a simulated clock, with both of its ways in.
func TestAuditLogRecipeExpires(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	const day, token = 24 * time.Hour, "a-dummy-token-for-the-recipe"
	m := &migration{t: t, dir: t.TempDir(), clock: retentiontest.NewClock(), sections: map[string]string{}}
	page := docsPage(t, "docs/recipes/audit-log.md")
	for _, command := range []string{"init", "retention", "events set", "dispose"} {
		for _, line := range regexp.MustCompile(`(?m)^\$ (?:env .* )?(graven `+command+`[^>\n]*)`).FindAllStringSubmatch(page, -1) {
			m.sections[command] += line[1] + "\n"
		}
	}
	m.play("init")
	m.play("retention")
	m.play("events set")
	store, tokenFile := filepath.Join(m.dir, "store"), filepath.Join(m.dir, "token")
	m.must(os.WriteFile(tokenFile, []byte(token), 0o600))

	// send stores an event in each stream. They are too short to be compressed.
	send := func(word string) {
		ctx := host.With(t.Context(), &host.Machine{Now: m.clock.Now, Uptime: m.clock.Uptime})
		opened, err := local.Open(ctx, store, base.Options{}) // graven serve has only the real clock
		m.must(err)
		defer func() { m.must(opened.Close()) }()
		handler, err := server.New(opened, server.Options{Token: token, Logger: slog.New(slog.DiscardHandler)})
		m.must(err)
		defer handler.Close()
		front := httptest.NewUnstartedServer(handler)
		front.Config.Protocols = &http.Protocols{}
		front.Config.Protocols.SetHTTP1(true)
		front.Config.Protocols.SetUnencryptedHTTP2(true)
		front.Start()
		defer front.Close()

		request, answer := httptest.NewRequestWithContext(ctx, http.MethodPost, "/events/main/shop", strings.NewReader("shop-"+word)), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+token)
		if handler.ServeHTTP(answer, request); answer.Code != http.StatusOK {
			t.Fatal(answer.Body)
		}
		file := filepath.Join(m.dir, "auth.log")
		m.must(os.WriteFile(file, []byte("web1-"+word), 0o600))
		if code, _, talk := m.graven("events", "add", "web1", file, "--server", front.URL, "--token-file", tokenFile, "--trust-first-key"); code != 0 {
			t.Fatal(talk)
		}
	}
	expect := func(word string, kept bool) {
		t.Helper()
		for _, stream := range []string{"shop", "web1"} {
			text := stream + "-" + word
			code, found, talk := m.graven("events", "search", stream)
			if code != 0 || strings.Contains(found, text) != kept || hasBytes(t, store, text) != kept {
				t.Errorf("%s must be kept: %t; but the search gives %d, %q and %s", text, kept, code, found, talk)
			}
		}
	}

	send("old")
	m.clock.Pass(200 * day)
	send("young")
	m.clock.Pass(164 * day)
	m.play("dispose")
	expect("old", true)
	m.clock.Pass(14 * day)
	m.play("dispose")
	expect("old", false)
	expect("young", true)
	if code, out, talk := m.graven("check"); code != 0 {
		t.Errorf("check gives %d: %s%s", code, out, talk)
	}
}

// hasBytes reports whether any file below a folder contains a text.
func hasBytes(t *testing.T, dir, text string) (found bool) {
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		found = found || bytes.Contains(content, []byte(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
