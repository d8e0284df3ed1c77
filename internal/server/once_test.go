package server_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"

	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

// TestSameRequest: who sends the same request again, at the same time and in any way, gets the
// one receipt.
func TestSameRequest(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const tries = 40
	for what, send := range map[string]func() string{
		"typed API": func() string {
			end, heard := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","id":"one","ops":[{"put":{"key":"a","text":"1","if":{"absent":true}}}]}`)
			return end.Code + heard
		},
		"stream": func() string {
			end, heard := r.ask(t, token, ledgerAPI+"CommitStream", `{"vault":"main","id":"two","ops":[{"put":{"key":"b","text":"1","if":{"absent":true}}}]}`)
			if end.Code == "" {
				_, heard, _ = strings.Cut(strings.TrimSuffix(heard, "}"), `"receipt":`)
			}
			return end.Code + heard
		},
		"value": func() string {
			a, heard := r.do(t, "PUT", "/values/main/c", strings.NewReader("1"), "Idempotency-Key", "three", "If-None-Match", "*")
			if a.StatusCode != 200 {
				return a.Status + heard
			}
			return heard
		},
	} {
		var all sync.WaitGroup
		answers := make([]string, tries)
		before := r.vault.View().Size()
		for i := range answers {
			all.Go(func() {
				answers[i] = send()
				if r.vault.View().Size() == before {
					t.Errorf("%s: answered before it is there", what)
				}
			})
		}
		all.Wait()
		first, news := json.Number(""), 0
		for _, text := range answers {
			var receipt struct {
				Seq      any
				Replayed bool
			}
			if err := json.Unmarshal([]byte(text), &receipt); err != nil || receipt.Seq == nil {
				t.Fatalf("%s: %v: %s", what, err, text)
			}
			seq := json.Number(fmt.Sprint(receipt.Seq))
			if first == "" {
				first = seq
			}
			if !receipt.Replayed {
				news++
			}
			if seq != first {
				t.Errorf("%s: records %s and %s", what, first, seq)
			}
		}
		if now := r.vault.View().Size(); news != 1 || now != before+2 {
			t.Errorf("%s: %d new ones, %d records more", what, news, now-before)
		}
	}
}

// TestSameID: an id is for one request of one actor.
func TestSameID(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	ann, bob := r.grant(t, server.Grant{Actor: "ann", Roles: []string{"append"}}), r.grant(t, server.Grant{Actor: "bob", Roles: []string{"append"}})
	send := func(as, text string) (said, *ledgerpb.CommitResponse) {
		end, heard := r.ask(t, as, ledgerAPI+"Commit", `{"vault":"main","id":"x","ops":[{"put":{"key":"a","text":"`+text+`"}}]}`)
		receipt := &ledgerpb.CommitResponse{}
		if end.Code == "" && !strings.Contains(heard, `"seq"`) {
			t.Errorf("no receipt: %s", heard)
		}
		receipt.Replayed = strings.Contains(heard, `"replayed"`)
		return end, receipt
	}
	for i, c := range []struct {
		as, text, code string
		replayed       bool
	}{
		{ann, "1", "", false},
		{ann, "1", "", true},
		{ann, "2", "failed_precondition", false},
		{bob, "1", "", false}, // his own
		{bob, "2", "failed_precondition", false},
		{token, "2", "", false},
		{ann, "1", "", true},
	} {
		if end, receipt := send(c.as, c.text); end.Code != c.code || receipt.Replayed != c.replayed {
			t.Errorf("%d: %+v, replayed: %v", i, end, receipt.Replayed)
		}
	}
	a, text := r.do(t, "PUT", "/values/main/b", strings.NewReader("1"), "Idempotency-Key", "x")
	if a.StatusCode != 412 || !strings.Contains(text, `id \"x\"`) {
		t.Errorf("as another request: %s: %s", a.Status, text)
	}
	// Together, one of two different requests wins.
	var both sync.WaitGroup
	codes := make([]string, 20)
	for i := range codes {
		both.Go(func() {
			end, _ := r.ask(t, ann, ledgerAPI+"Commit", fmt.Sprintf(`{"vault":"main","id":"y","ops":[{"put":{"key":"a","text":"%d"}}]}`, i%2))
			codes[i] = end.Code
		})
	}
	both.Wait()
	for i, code := range codes {
		if code != codes[i%2] || codes[0] == codes[1] || code != "" && code != "failed_precondition" {
			t.Fatalf("%q", codes)
		}
	}
}

// TestSameLargeValue: one that is sent again takes no more room.
func TestSameLargeValue(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	value, _ := io.ReadAll(&pattern{size: 9 << 20})
	var sizes []int64
	for range 4 {
		if a, text := r.do(t, "PUT", "/values/main/a", bytes.NewReader(value), "Idempotency-Key", "x"); a.StatusCode != 200 {
			t.Fatalf("%s: %s", a.Status, text)
		}
		size := int64(0)
		_ = fs.WalkDir(os.DirFS(r.dir), ".", func(_ string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				if info, err := d.Info(); err == nil {
					size += info.Size()
				}
			}
			return nil
		})
		sizes = append(sizes, size)
	}
	if grown := sizes[3] - sizes[0]; grown > 4<<20 {
		t.Errorf("the same value again takes %d bytes more: %v", grown, sizes)
	}
}
