package eventlibs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"graven"
	"graven/client"
	"graven/eventlog"
	enginestore "graven/internal/engine/store"
	"graven/internal/server"
	"graven/local"
	"graven/record/events"
)

func logAndFind(ctx context.Context, vault *graven.Vault) error {
	log := &eventlog.Log{Vault: vault, Actor: "shop"}
	event := map[string]any{"user": "u-17", "action": "export"}
	if _, err := log.AppendEvents(ctx, "app", []any{event}, events.AppendOptions{}); err != nil {
		return err
	}
	query := events.Query{Stream: "app", Where: []string{"user=u-17"}}
	result, err := log.SearchEvents(ctx, query, events.SearchOptions{}, func(m *events.Match) error {
		_, err := fmt.Printf("%s\n", m.JSON("action"))
		return err
	})
	if err == nil {
		fmt.Println(result.Verdict[0])
	}
	return err
}

func logAndFindRemotely(ctx context.Context, c *client.Client) error {
	w, err := c.NewEventWriter("app", events.WriterOptions{WhenFull: events.Block})
	if err != nil {
		return err
	}
	slog.New(w.Handler(nil)).Info("export", "user", "u-17")
	if err := w.Close(ctx); err != nil {
		return err
	}
	query := events.Query{Stream: "app", Any: [][]string{{"user=u-17", "user=u-18"}}}
	_, err = c.SearchEvents(ctx, query, events.SearchOptions{NewestFirst: true, Limit: 1}, func(m *events.Match) error {
		_, err := fmt.Printf("%s\n", m.JSON("msg"))
		return err
	})
	return err
}

func runExamples(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "graven-example")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	store, err := local.Create(ctx, dir, graven.CreateOptions{}, graven.Options{})
	if err != nil {
		return err
	}
	defer store.Close()
	vault, err := store.Vault(ctx, "main")
	if err != nil {
		return err
	}
	h, err := server.New((*enginestore.Store)(store), server.Options{Token: token})
	if err != nil {
		return err
	}
	defer h.Close()
	web := httptest.NewServer(h)
	defer web.Close()
	c, err := client.New(client.Options{URL: web.URL, Vault: "main", State: client.NoState, VKey: vault.VKeys()[0], Token: token})
	if err != nil {
		return err
	}
	return errors.Join(logAndFind(ctx, vault), logAndFindRemotely(ctx, c))
}

func Example() {
	if err := runExamples(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// "export"
	// 1 of the 1 events that were read match, and no match is left out up to record 7. Each batch has the hash that the log names.
	// "export"
}

func TestTheManualHasTheseExamples(t *testing.T) {
	page, err := os.ReadFile(repository + "/docs/build/go.md")
	must(t, err)
	source, err := os.ReadFile("examples_test.go")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Audit events\n")
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(section, -1)
	if len(blocks) != 2 {
		t.Fatalf("the page has %d examples in Go, expected 2", len(blocks))
	}
	for _, block := range blocks {
		if !strings.Contains(string(source), "\n\n"+block[1]) || strings.Count(block[1], "\n") >= 20 {
			t.Errorf("this example is not tested, or has 20 lines or more:\n%s", block[1])
		}
	}
}
