package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/savedtest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

func TestAWatchOfAStoreResumesAtItsCursor(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	value, rows := s.write("value", "v"), logRows("new", 10, 3)+logRows("late", 3, 2)
	for _, args := range [][]string{{"put", "b/2", value}, {"put", "c", value}, {"put", "b/2", value}, {"delete", "b/2"}, {"put", "b/1", value}} {
		mustRun(t, s.store, args...)
	}
	mustRun(t, s.store, "events", "add", "app", s.write("new", logRows("new", 10, 3)))
	mustRun(t, s.store, "events", "add", "app", s.write("late", logRows("late", 3, 2)))
	keys := []string{"list", "b/", "--follow", "--cursor", s.path("keys"), "--limit"}
	stream := []string{"events", "search", "app", "--follow", "--cursor", s.path("events"), "--limit"}
	for want, args := range map[string][]string{"2 put b/2\n6 put b/2\n8 delete b/2\n": keys, rows[:strings.Index(rows, "late 0\n")+7]: stream} {
		var got string
		for range strings.Count(want, "\n") {
			got += mustRun(t, s.store, append(args, "1")...)
		}
		if got != want {
			t.Errorf("%q: got %q, expected %q", args, got, want)
		}
	}
	before, err := os.ReadFile(s.path("keys"))
	s.must(err)
	for _, form := range savedtest.Reversible() {
		s.must(os.WriteFile(s.path("edited"), []byte(form.Change(string(before))), 0o600))
		if got := mustRun(t, s.store, "list", "b/", "--follow", "--limit", "1", "--cursor", s.path("edited")); got != "10 put b/1\n" {
			t.Errorf("%s: the watch resumes with %q", form.Name, got)
		}
	}
	last := mustRun(t, s.store, append(keys, "1", "-o", "json")...)
	saved, err := os.ReadFile(s.path("keys"))
	s.must(err)
	wantParts(t, last, `"key":"b/1","seq":10,"n":1,"op":"put"`, fmt.Sprintf(`"position":%q,"every_version":true`, bytes.TrimSpace(saved)))

	other := newEventStore(t)
	mustRun(t, other.store, "put", "b/1", value)
	mustRun(t, other.store, "list", "b/", "--follow", "--limit", "1", "--cursor", s.path("foreign"))
	s.write("empty", "")
	s.write("blank", "\n")
	s.write("broken", "\xff\xfea\x00b")
	s.write("cut", string(saved[:len(saved)-2]))
	for words, part := range map[string]string{
		"list b/ --follow --cursor empty": "file is empty", "events search app --follow --cursor empty": "file is empty",
		"list b/ --follow --cursor blank": "not a position", "list b/ --follow --cursor cut": "not a position",
		"list b/ --follow --cursor broken":  "not valid UTF-16",
		"list b/ --follow --cursor foreign": "another prefix, stream or vault",
		"list c --follow --cursor keys":     "another prefix", "list b/ --follow --cursor value": "not a position",
		"events search other --follow --cursor events": "another prefix, stream", "events search app --follow --cursor keys": "not a position",
		"list b/ --cursor keys": "requires --follow", "list b/ --follow --at 2 --cursor keys": "cannot be used with --at",
		"list b/ --follow --cursor store": "regular file", "events search app --follow --after 0 --cursor events": "cannot be used with --after",
	} {
		args := strings.Fields(words)
		args[len(args)-1] = s.path(args[len(args)-1])
		if said, code := tryRun(t, s.store, args...); code != cli.ExitUsage || !strings.Contains(said, part) {
			t.Errorf("%s: exit code %d: %s", words, code, said)
		}
	}
	if edited, err := os.ReadFile(s.path("edited")); err != nil || !bytes.Equal(edited, saved) {
		t.Errorf("the cursor from an editor has become %q, expected %q: %v", edited, saved, err)
	}
	if kept, err := os.ReadFile(value); err != nil || string(kept) != "v" {
		t.Errorf("a file that is no cursor now has %q: %v", kept, err)
	}
}

func TestAWatchOutlastsKills(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for prefix, args := range map[string][]string{"b/": {"list", "b/"}, "events/app/": {"events", "search", "app"}} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			s := newEventStore(t)
			granted := s.write("granted", mustRun(t, s.store, "grant", "watcher", "--role", "read,prove", "--prefix", prefix))
			serve := []string{"serve", "--listen", proctest.Address(t), "--drain", "0s", "--token-file", s.write("token", strings.Repeat("t", 32))}
			s.must(errors.Join(os.Chmod(granted, 0o600), os.Chmod(s.path("token"), 0o600)))
			server, at := startServer(t, s.store, serve...)
			follow := func(address string) []string {
				return slices.Concat(args, []string{"--follow", "--server", address, "--vkey", s.vkey, "--token-file", granted})
			}
			start := func() *proctest.Process {
				return proctest.Start(t, command(t, s.store, append(follow(at.URL), "--cursor", s.path("cursor"))...))
			}
			var written []string
			write := func() {
				name := fmt.Sprint("item-", len(written))
				written = append(written, name)
				mustRun(t, s.store, "put", "b/"+name, granted)
				mustRun(t, s.store, "events", "add", "app", s.write(name, logRows(name, 20-len(written), 1)))
			}
			var printed string
			// stop kills the watcher when it has printed the newest item, and has saved its position.
			stop := func(p *proctest.Process) {
				awaitText(t, p, p.Printed, written[len(written)-1])
				lines := strings.Split(strings.TrimSpace(mustRun(t, s.store, "list", prefix, "--long")), "\n")
				var newest int
				for _, line := range lines {
					seq, _ := strconv.Atoi(strings.Fields(line)[0])
					newest = max(newest, seq)
				}
				p.Await(t, func() error {
					saved, err := os.ReadFile(s.path("cursor"))
					if err == nil && !bytes.HasPrefix(saved, fmt.Append(nil, newest, ".")) {
						return fmt.Errorf("the cursor is %s, expected record %d", saved, newest)
					}
					return err
				})
				p.Kill()
				printed += p.Printed()
			}
			early := start() // is killed before it has a position
			early.Await(t, func() error {
				if saved, _ := os.ReadFile(s.path("cursor")); len(saved) == 0 { // it may not exist yet
					return io.EOF
				}
				return nil
			})
			early.Kill()
			write()
			stop(start())
			write()
			stop(start())
			server.Kill()
			p := start()
			awaitText(t, p, p.Logged, "trying again")
			write()
			server, _ = startServer(t, s.store, serve...)
			awaitText(t, p, p.Printed, "item-2")
			server.Kill()
			startServer(t, s.store, serve...)
			if said, code := tryRun(t, s.store, append(follow(at.URL), "--cursor", s.path("cursor"))...); code == cli.ExitOK || !strings.Contains(said, "another command uses the cursor") {
				t.Errorf("a second watcher: exit code %d: %s", code, said)
			}
			write()
			stop(p)
			if got := regexp.MustCompile(`item-\d`).FindAllString(printed, -1); !slices.Equal(got, written) {
				t.Errorf("the watchers printed %q", printed)
			}

			lying := proctest.Start(t, command(t, s.store, append(follow(shorteningProxy(t, at.URL)), "--cursor", s.path("other"))...))
			if err := lying.Wait(); err == nil || lying.Printed() != "" || !strings.Contains(lying.Logged(), "failed verification") {
				t.Errorf("a server that omits a change: %v: %s", err, lying.Report())
			}
			p = start()
			write()
			awaitText(t, p, p.Printed, "item-4")
			mustRun(t, s.store, "grant", "revoke", "watcher")
			if err := p.Wait(); err == nil || !strings.Contains(p.Logged(), "revoked") {
				t.Errorf("a revoked token: %v: %s", err, p.Report())
			}
		})
	}
}

// shorteningProxy answers each list by a true proof of its first key.
func shorteningProxy(t *testing.T, server string) string {
	address, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	relay := httputil.NewSingleHostReverseProxy(address)
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the server refuses one that is cut off
		var q ledgerpb.ProveRequest
		if strings.HasSuffix(r.URL.Path, "/Prove") && proto.Unmarshal(body, &q) == nil && strings.HasPrefix(q.Subject, "list:") {
			q.Subject = strings.Replace(q.Subject, `,"at"`, `,"limit":1,"at"`, 1)
			body, _ = proto.Marshal(&q) // it was just read
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		relay.ServeHTTP(w, r)
	}))
	front.Config.Protocols = &http.Protocols{}
	front.Config.Protocols.SetHTTP1(true)
	front.Config.Protocols.SetUnencryptedHTTP2(true)
	front.Start()
	t.Cleanup(front.Close)
	return front.URL
}
