package server_test

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"graven/internal/server"
)

// A large load or an index build commits from several goroutines, and each checks the grant first.
func TestConcurrentGrantChecksInOneRequest(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: func(ctx context.Context, guest *server.Guest, _ []byte) (any, error) {
		failures := make([]error, 8)
		var commits sync.WaitGroup
		for i := range failures {
			commits.Go(func() {
				for n := 0; n < 5000 && failures[i] == nil; n++ {
					_, _, _, failures[i] = guest.EnterTables(ctx, true)
				}
			})
		}
		commits.Wait()
		return "done", errors.Join(failures...)
	}})
	recordReads(t, r.vault, false)
	answer, text := r.do(t, "POST", "/sql/main", strings.NewReader("load"), "Authorization", "Bearer "+token)
	if answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", answer.Status, text)
	}
	position, err := strconv.ParseUint(answer.Header.Get("Graven-Position"), 10, 64)
	if err != nil || position == 0 || position > r.vault.View().Size() {
		t.Errorf("the position is %d (%v) in a log of %d records", position, err, r.vault.View().Size())
	}
	if list := events(t, r.store); len(list) != 1 || list[0].Query != "load" {
		t.Errorf("expected one recorded read: %+v", list)
	}
}
