package server_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/server"
)

func TestAFeedIsRecordedAsAFewReads(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	var passed atomic.Int64
	r.handler.SetClock(func() time.Time { return time.Now().Add(time.Duration(passed.Load())) })
	arrive := func(hour, size int) {
		line := fmt.Sprintf(`{"time":"2026-03-02T%02d:00:00Z","text":%q}`, hour, strings.Repeat("a", size))
		if a, said := r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(line)); a.StatusCode != http.StatusOK {
			t.Fatal(said)
		}
	}
	read := func(prefix string, hour int, headers ...string) {
		subject := fmt.Sprintf(`list:{"prefix":%q,"from":"events/app/2026-03-02T%02d"}`, prefix, hour)
		body := strings.NewReader(fmt.Sprintf(`{"vault":"main","subject":%q,"values":true}`, subject))
		if a, said := r.do(t, http.MethodPost, "/graven.v1.LedgerService/Prove", body, append(headers, "Content-Type", "application/json")...); a.StatusCode != http.StatusOK {
			t.Fatal(said)
		}
	}
	seen := 0
	expect := func(step string, hows ...string) {
		t.Helper()
		var got []string
		list := events(t, r.store)
		for _, e := range list[seen:] {
			got = append(got, e.How)
		}
		if seen = len(list); !slices.Equal(got, hows) {
			t.Errorf("%s is recorded as %q, expected %q", step, got, hows)
		}
	}
	arrive(0, 1)
	recordReads(t, r.vault, false)
	var batch ledger.Entry
	for batch = range r.vault.View().List(ledger.Query{Prefix: []byte("events/app/")}) {
	}
	read("events/app/", 0, "Graven-Feed", fmt.Sprint(batch.Seq))
	expect("a first request for a value of the named record", "Prove")
	after := fmt.Sprint(r.vault.View().Seq())
	for hour := 1; hour <= 10; hour++ {
		arrive(hour, 1)
		read("events/app/", hour, "Graven-Feed", after)
	}
	expect("ten arrivals", "Feed")
	if e := events(t, r.store)[1]; string(e.Key) != "events/app/" || !e.Range || e.Query != "after record "+after {
		t.Errorf("the feed is %+v", e.Event)
	}
	read("events/app/", 0, "Graven-Feed", after)
	read("events/app/", 0, "Graven-Feed", "0")
	expect("a value from before the feed", "Prove", "Prove")
	read("events/", 10, "Graven-Feed", after)
	read("events/app/", 10)
	expect("a read that is no feed", "Prove", "Prove")
	read("events/app/", 10, "Graven-Feed", after, "Graven-Purpose", "another")
	expect("another purpose", "Feed")

	arrive(11, 200_000)
	for range 6 {
		read("events/app/", 11, "Graven-Feed", after)
	}
	expect("more than a mebibyte", "Feed (continued)")
	read("events/app/", 11, "Graven-Feed", after)
	passed.Store(int64(10 * time.Minute))
	for range 3 {
		read("events/app/", 11, "Graven-Feed", after)
	}
	expect("the end of the period", "Feed (continued)", "Prove", "Feed")
	r.handler.Close()
	expect("a shutdown", "Feed (continued)")
	const answers, itemsOfOlder = 1 + 10 + 5 + 6 + 1 + 3, 2 * 10 // each has a proof and a value, and two have ten more values
	if items, _ := sumOf(events(t, r.store)); items != 2*answers+itemsOfOlder {
		t.Errorf("%d items are counted, expected %d", items, 2*answers+itemsOfOlder)
	}
}
