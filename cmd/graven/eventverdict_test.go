package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// said runs a command that must succeed, and returns both of its outputs.
func (s *eventStore) said(place []string, args ...string) (stdout, stderr string) {
	s.t.Helper()
	var out, errOut watchedOutput
	if code := runOnStore(s.t, s.store, slices.Concat(args, place), &out, &errOut); code != 0 {
		s.t.Fatalf("%q: exit code %d: %s", args, code, &errOut)
	}
	return out.String(), errOut.String()
}

// trueEvent is a generated line with what really happened.
type trueEvent struct {
	line, user string
	at         time.Time
	lacks      string // what the line does not say of its time: "time", "year" or "zone"
}

// mixedLog returns events of three days. Each line has its index between "id-" and a dot.
func mixedLog(random *rand.Rand, start time.Time, n int) (log []trueEvent) {
	forms := []struct{ line, layout, lacks string }{
		{`{"time":"WHEN","user":"WHO","id":"ID"}`, time.RFC3339, ""},
		{`{"id":"ID","user":"WHO","@timestamp":"WHEN"}`, "2006-01-02T15:04:05.000-0700", ""},
		{`192.0.2.7 - WHO [WHEN] "GET /ID HTTP/1.1" 200 5`, "02/Jan/2006:15:04:05 -0700", ""},
		{`<38>1 WHEN gate sshd 7 - - WHO ID`, time.RFC3339, ""},
		{`level=info ts=WHEN user=WHO msg=ID`, time.RFC3339, ""},
		{`WHEN ERROR WHO ID`, "2006-01-02 15:04:05,000", "zone"},
		{`WHEN gate sshd[7]: WHO ID`, time.Stamp, "year"},
		{`{"user":"WHO","id":"ID"}`, "", "time"},
	}
	for len(log) < n {
		form, zone := forms[random.IntN(len(forms))], time.FixedZone("", (random.IntN(27)-12)*3600)
		at := start.Add(time.Duration(random.IntN(72*3600)) * time.Second)
		lines := []string{form.line}
		if form.line[0] != '{' && random.IntN(4) == 0 {
			lines = append(lines, "\tat shop.Cart.pay(WHO) ID")
		}
		for _, line := range lines {
			user := []string{"ann", "bob"}[random.IntN(2)]
			line = strings.NewReplacer("WHEN", at.In(zone).Format(form.layout), "WHO", user, "ID", fmt.Sprintf("id-%d.", len(log))).Replace(line)
			log = append(log, trueEvent{line, user, at, form.lacks})
		}
	}
	return log
}

// numbersAfter returns the sorted numbers that follow a pattern in a text.
func numbersAfter(pattern, text string) (numbers []int) {
	for _, m := range regexp.MustCompile(pattern+`(\d+)\.`).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(m[1]) // they are digits
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	return numbers
}

// checkAgainstTruth requires every event that really matches, and of those with a whole time no other.
func checkAgainstTruth(t *testing.T, log []trueEvent, found []int, selects func(trueEvent) bool) {
	t.Helper()
	for i, e := range log {
		if has := slices.Contains(found, i); has != selects(e) && (!has || e.lacks == "") {
			t.Errorf("%s of %v is found: %v", e.line, e.at, has)
		}
	}
}

func TestEveryWayOfSearchingFindsTheSame(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, random, start := newEventStore(t), rand.New(rand.NewPCG(3, 7)), time.Date(2021, 3, 1, 0, 0, 0, 0, time.UTC)
	log := mixedLog(random, start, 600)
	for _, e := range log {
		s.write("input", e.line+"\n")
	}
	s.said(nil, "events", "set", "app", "--compress", "--year", "2021")
	s.said(nil, "events", "add", "app", s.path("input"))
	places, rounds := [][]string{nil, s.serve()}, 4
	if os.Getenv("GRAVEN_RELEASE") != "" {
		rounds = 60
	}
	var proofs, verdicts []string
	for round := range rounds {
		from := start.Add(time.Duration(random.IntN(60*3600)) * time.Second)
		to := from.Add(time.Duration(3600+random.IntN(12*3600)) * time.Second)
		c := []struct{ flag, sql string }{{"--text=ann", "line LIKE '%ann%'"}, {"--where=user=ann", `line LIKE '{%' AND event ->> 'user' = 'ann'`}}[round%2]
		place, proof, since, until := places[round/2%2], s.path(fmt.Sprint("proof", round)), from.Format(time.RFC3339), to.Format(time.RFC3339)
		search, onlyJSON := []string{"events", "search", "app", c.flag}, round%2 == 1
		if onlyJSON { // other lines have the user outside any field
			said, _ := tryRun(t, s.store, slices.Concat(search, place)...)
			wantParts(t, said, "cannot be decided")
			search = append(search, "--text", `"user"`)
		}
		lines, said := s.said(place, append(search, "--since", since, "--until", until, "--prove", proof)...)
		_, verdict, _ := strings.Cut(said, "verified: ")
		verdict, _, _ = strings.Cut(verdict, "NOT PROVEN")
		found := numbersAfter("id-", lines)
		selects := func(e trueEvent) bool {
			return (!onlyJSON || e.line[0] == '{') && e.user == "ann" && !e.at.Before(from) && !e.at.After(to)
		}
		checkAgainstTruth(t, log, found, selects)

		rows, _ := s.said(place, "sql", "-o", "csv", fmt.Sprintf("SELECT line FROM graven.events WHERE stream = 'app' AND latest >= '%s' AND earliest <= '%s' AND %s", since, until, c.sql))
		sure, err := os.ReadFile(proof + "/matches.jsonl")
		s.must(err)
		possible, err := os.ReadFile(proof + "/possible.jsonl")
		s.must(err)
		if saved := string(sure) + string(possible); !slices.Equal(numbersAfter("id-", rows), found) || sortedLines(saved) != sortedLines(lines) {
			t.Errorf("the command finds\n%sSQL\n%sand the proof\n%s", lines, rows, saved)
		}
		wantParts(t, mustRun(t, s.store, "verify", proof, "--vkey", s.vkey), strings.Split(verdict, "\n")...)
		proofs, verdicts = append(proofs, proof), append(verdicts, verdict)
	}
	t.Run("JavaScript", func(t *testing.T) {
		if _, err := exec.LookPath("node"); err != nil {
			t.Skip("the JavaScript verifier needs node")
		}
		node := exec.CommandContext(t.Context(), "node", append([]string{"testdata/eventverdict.mjs", s.vkey}, proofs...)...)
		node.Stderr = t.Output()
		out, err := node.Output()
		if err != nil {
			t.Fatal(err)
		}
		pages := json.NewDecoder(bytes.NewReader(out))
		for _, verdict := range verdicts {
			var proven []string
			if err := pages.Decode(&proven); err != nil {
				t.Fatal(err)
			}
			wantParts(t, strings.Join(proven, "\n"), strings.Split(verdict, "\n")...)
		}
	})
}

func TestOnlyDoubtfulMatchesAreMarked(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newEventStore(t)
	s.said(nil, "events", "add", "tidy", s.write("input", `{"time":"2021-03-01T10:00:00Z","user":"ann"}`+"\n"+`{"time":"2021-04-01T10:00:00Z"}`+"\n"))
	s.said(nil, "events", "add", "mixed", s.write("input", `{"user":"ann"}`+"\n"))
	check := func(place []string) {
		for stream, possible := range map[string]bool{"tidy": false, "mixed": true} {
			out, said := s.said(place, "events", "search", stream, "--until", "2021-03-31", "--where", "user=ann", "-o", "json")
			if strings.Contains(said, "POSSIBLE") != possible || strings.Contains(out, `"@possible":true`) != possible || !strings.Contains(out, "ann") {
				t.Errorf("the search of %s prints %s%s", stream, out, said)
			}
		}
		_, said := s.said(place, "events", "search", "tidy", "--fields", "user,usr")
		wantParts(t, said, `no match has the field "usr"`)
		listed, said := s.said(place, "events")
		wantParts(t, listed, "tidy time=(automatic) subject=(none) class=(default)\n")
		wantParts(t, said, "tidy: last arrival 2")
	}
	check(nil)
	check(s.serve())
}
