//go:build unix

package eventtruth

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/record/events"
)

// result is what a search has found, or that it has caught a lie. Any other failure ends the test.
type result struct {
	Possible map[string]bool // has each event that matches, by its name
	Caught   bool
}

func (r *result) add(t testing.TB, line string, possible bool) {
	name := eventName.FindString(line)
	if _, repeated := r.Possible[name]; repeated || name == "" {
		t.Errorf("the match %q is repeated, or is no event of the test", line)
	}
	r.Possible[name] = possible
}

func newResult() result { return result{Possible: map[string]bool{}} }

// reader runs searches against the server at an address.
type reader struct {
	name   string
	search func(t *testing.T, s *site, url string, queries []events.Query) []result
}

var (
	goReader  = reader{"go", oneByOne(searchInGo)}
	searchers = []reader{goReader, {"command", oneByOne(searchByCommand)}, {"python", searchIn(python)}, {"typescript", searchIn(typeScript)}}
	packager  = reader{"package", oneByOne(searchByPackage)}
)

func oneByOne(search func(*testing.T, *site, string, events.Query) result) func(*testing.T, *site, string, []events.Query) []result {
	return func(t *testing.T, s *site, url string, queries []events.Query) (results []result) {
		for _, q := range queries {
			results = append(results, search(t, s, url, q))
		}
		return results
	}
}

func searchInGo(t *testing.T, s *site, url string, q events.Query) result {
	r := newResult()
	_, err := s.dial(t, url).SearchEvents(t.Context(), q, events.SearchOptions{}, func(m *events.Match) error {
		r.add(t, string(m.Line), m.Possible)
		return nil
	})
	if r.Caught = errors.Is(err, client.ErrLie); !r.Caught {
		must(t, err)
	}
	return r
}

func dateFlags(from, before time.Time) []string {
	return []string{"--since", from.UTC().Format(time.RFC3339), "--until", before.Add(-1).UTC().Format(time.RFC3339Nano)}
}

func searchCommand(s *site, url string, q events.Query, flags ...string) *exec.Cmd {
	return s.command(url, append(append([]string{"events", "search", q.Stream}, dateFlags(q.From, q.Before)...), flags...)...)
}

func searchByCommand(t *testing.T, s *site, url string, q events.Query) result {
	const verificationFailed = 1
	r, cmd := newResult(), searchCommand(s, url, q, "-o", "json")
	out, err := cmd.Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed && exit.ExitCode() == verificationFailed {
		return result{Caught: true}
	}
	must(t, explained(cmd, err))
	for line := range strings.Lines(string(out)) {
		r.add(t, line, strings.Contains(line, `"@possible":true`))
	}
	return r
}

func searchByPackage(t *testing.T, s *site, url string, q events.Query) result {
	r, folder := newResult(), filepath.Join(t.TempDir(), "package")
	output(t, searchCommand(s, url, q, "--prove", folder))
	output(t, s.local("verify", folder, "--vkey", s.vkey))
	for name, possible := range map[string]bool{"matches.jsonl": false, "possible.jsonl": true} {
		text, err := os.ReadFile(filepath.Join(folder, name))
		must(t, err)
		for line := range strings.Lines(string(text)) {
			r.add(t, line, possible)
		}
	}
	return r
}

func searchIn(lang language) func(*testing.T, *site, string, []events.Query) []result {
	return func(t *testing.T, s *site, url string, queries []events.Query) (results []result) {
		var answers []struct {
			Caught  bool
			Matches []struct {
				Line     string
				Possible bool
			}
		}
		if lang.call(t, s, url, queries, &answers); len(answers) != len(queries) {
			t.Fatalf("got %d answers for %d searches", len(answers), len(queries))
		}
		for _, answer := range answers {
			r := newResult()
			for _, m := range answer.Matches {
				r.add(t, m.Line, m.Possible)
			}
			r.Caught = answer.Caught
			results = append(results, r)
		}
		return results
	}
}
