package events

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/testkit/tally"
)

// searchCase is a search with what package events makes of it. Lines and Verdict are nil if a batch is misfiled, or the search is undecided.
type searchCase struct {
	Query   Query
	Batches []batchVector

	Aliases   []string
	Described string
	Undecided bool
	Lines     [][]byte
	Tally     Tally
	Verdict   []string
}

// searchGenerator makes lines and queries from the same few words, so that terms often match, and often nearly do.
type searchGenerator struct{ *rand.Rand }

// spellingsOfWords has words, each followed by other ways to write it in JSON.
var spellingsOfWords = [][]string{
	{"ann", `\u0061nn`, `an\u006E`},
	{"Ann", `\u0041nn`},
	{"ren\u00e9", `ren\u00e9`, `ren\u00E9`},
	{"rene\u0301", `rene\u0301`},
	{"a/b", `a\/b`, `a\u002fb`},
	{`"`, `\"`, `\u0022`},
	{`\u0061nn`, `\\u0061nn`, `\u005cu0061nn`},
	{"\t", `\t`},
	{"\U0001F600", `\ud83d\ude00`, `\uD83D\uDE00`},
	{"\ufffd", `\ud83d`, `\ude00`, "\xff", "ren\xe9", "\xc3"},
	{"17", `1\u0037`},
	{""},
}

func (g searchGenerator) oneOf(list ...string) string { return list[g.IntN(len(list))] }

func (g searchGenerator) word() string { return spellingsOfWords[g.IntN(len(spellingsOfWords))][0] }

func (g searchGenerator) spelling() string {
	return g.oneOf(spellingsOfWords[g.IntN(len(spellingsOfWords))]...)
}

func (g searchGenerator) line(withText bool) string {
	at := fmt.Sprintf("2027-03-01T14:%02d:00%s", g.IntN(60), g.oneOf("Z", "Z", ""))
	if g.IntN(300) == 0 {
		at = "2027-03-01T15:00:00Z"
	}
	if withText && g.IntN(3) == 0 {
		return g.oneOf(at+" ", "  at ", `{"user":`, `\`, at+" user=", `n=1 user="`, `{"n":NaN,"user":"`) + g.spelling() + g.oneOf("", "}", `\`, `\u00`, `"`, `"}`, " a=ann")
	}
	value := fmt.Sprintf(g.oneOf(`"%s"`, `"%s"`, `"x%s"`, `["y","%s"]`, `{"user":"%s"}`, `[{"user":"%s"}]`, `17,"other":"%s"`, `"%s","user":1`), g.spelling())
	name := g.oneOf("user", "user", `\u0075ser`, "User", "Records", "items", "a.user", "a")
	when := g.oneOf(`"time":"`+at+`",`, `"time":"`+at+`",`, "", `"time":"`+at+`","ts":"2027-01-01T00:00:00Z",`)
	return fmt.Sprintf(`%s{%s%s"%s":%s}%s`, g.oneOf("", "", " "), g.oneOf("", "", "\t"), when, name, value, g.oneOf("", "", " \r"))
}

// storedBatch returns a batch of version 4. A few of its lines are misfiled or malformed.
func (g searchGenerator) storedBatch(hour time.Time) batchVector {
	var lines []byte
	for range 1 + g.IntN(6) {
		at := hour.Add(time.Duration(g.IntN(60))*time.Minute + time.Duration(g.IntN(3)-1)*time.Duration(g.IntN(2)))
		ranges := g.oneOf("", "", ",0:0", ",-60:59", ",-50400:50400", ",:-86400,60:60", ",1800:3600")
		if g.IntN(100) == 0 {
			ranges = g.oneOf(",", ",:", ",1:0", ",-0:0", ",01:1", ",0:0,0:0,0:0,0:0,0:0", " ")
		}
		lines = fmt.Appendf(lines, "%d%s\t%s\n", at.UnixNano(), ranges, g.line(true))
	}
	b := Batch{Stream: "app", Hour: hour, Arrived: hour, Rules: Rules{Version: StoredTimes}}
	return batchVector{Key: string(b.Key("A_s~14")), Type: b.MediaType(b.Settings), Value: lines}
}

func (g searchGenerator) batch() batchVector {
	hour := time.Date(2027, 3, 1, 14, 0, 0, 0, time.UTC)
	if g.IntN(4) == 0 {
		return g.storedBatch(hour)
	}
	b := Batch{Stream: "app", Hour: hour, Arrived: hour.Add(time.Minute), Rules: Rules{Version: []int{0, Version, BatchVersion}[g.IntN(3)]}}
	if b.Version < BatchVersion {
		b.Doubted = uint64(g.IntN(2))
	}
	var lines []byte
	withText := g.IntN(4) == 0
	for range 1 + g.IntN(6) {
		lines = append(append(lines, g.line(withText)...), '\n')
	}
	count := func(b Batch) (guesses Guesses) {
		_ = b.Each(lines, func(e *Event) error { // a search reports what is misfiled
			guesses.Count(e)
			return nil
		})
		return guesses
	}
	b.Guesses = count(b)
	b.Doubted = b.Guesses.Unsure - count(b.WithoutDoubts()).Unsure
	suffix := "A" + b.Notes()
	if b.Version == 0 && g.IntN(4) == 0 {
		suffix = "A"
	}
	return batchVector{Key: string(b.Key(suffix)), Type: b.MediaType(b.Settings), Value: lines}
}

func (g searchGenerator) query() Query {
	condition := func() string {
		return g.oneOf("user", "user", "User", "a.user", "Records.user", "items.user", "missing") + g.oneOf("=", "=", "=", "!=") + g.word()
	}
	text := func() string { return g.word() + g.oneOf("", "", `"`) }
	q := Query{Stream: "app"}
	for range 1 + g.IntN(4)/3 {
		switch g.IntN(4) {
		case 0:
			q.Where = append(q.Where, condition())
		case 1:
			q.Text = append(q.Text, text())
		case 2:
			q.Any = append(q.Any, []string{condition(), condition()})
		default:
			q.AnyText = append(q.AnyText, []string{text(), text()})
		}
	}
	bound := func() time.Time {
		hours := []time.Duration{0, 0, 0, 14, -14, -30}[g.IntN(6)] * time.Hour
		return time.Date(2027, 3, 1, 14, g.IntN(60), 0, g.IntN(2), time.UTC).Add(hours)
	}
	if g.IntN(5) == 0 {
		q.From = bound()
	}
	if g.IntN(5) == 0 {
		q.Before = bound()
	}
	if _, err := NewSearch(q); err != nil { // a text is empty, a value is blank, or the dates are reversed
		return g.query()
	}
	return q
}

func (c *searchCase) run(t *testing.T) {
	search, err := NewSearch(c.Query)
	if err != nil {
		t.Fatal(err)
	}
	c.Aliases, c.Described = search.Aliases, search.String()
	scanner, lines := search.NewScanner(new(gzip.Reader)), [][]byte{}
	for _, b := range c.Batches {
		err := scanner.Scan(t.Context(), []byte(b.Key), b.Type, b.Value, &c.Tally, func(_ int, e *Event) error {
			lines = append(lines, fmt.Appendf(nil, "%d %t %s", e.Time.UnixNano(), e.Possible, e.Line))
			return nil
		})
		if c.Undecided = errors.Is(err, ErrUndecided); c.Undecided || errors.Is(err, ErrMisfiled) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
	c.Lines, c.Verdict = lines, search.Verdict(&c.Tally, 9, Extent{})
}

// TestSearchesInJavaScript compares the fast search of JavaScript with its plain scan, and with the fast search of Go.
func TestSearchesInJavaScript(t *testing.T) {
	tally.FromCI(t)
	g := searchGenerator{rand.New(rand.NewPCG(101, 1))}
	var input bytes.Buffer
	var skimmed, matched, misfiled, undecided, possible int
	const cases = 6000
	for range cases {
		c := searchCase{Query: g.query(), Batches: []batchVector{g.batch(), g.batch()}}
		c.run(t)
		if strings.ContainsRune(c.Described, '\\') { // the two languages quote some characters differently
			c.Described = ""
		}
		skimmed += min(1, int(c.Tally.Events-c.Tally.Matches))
		matched += min(1, int((c.Tally.Events-c.Tally.Matches)*c.Tally.Matches))
		possible += min(1, int(c.Tally.Possible))
		if c.Undecided {
			undecided++
		} else if c.Verdict == nil {
			misfiled++
		}
		if err := json.NewEncoder(&input).Encode([]any{json.RawMessage(c.Query.AppendJSON(nil)), c}); err != nil {
			t.Fatal(err)
		}
	}
	if skimmed < cases/3 || matched < cases/10 || misfiled < 10 || undecided < 10 || possible < 100 {
		t.Errorf("too few cases test the fast search: %d were skimmed, %d of them with a match, %d were misfiled, %d undecided, and %d had a possible match",
			skimmed, matched, misfiled, undecided, possible)
	}
	runNode(t, "testdata/searches.mjs", &input)
}

// TestSpansInJavaScript has JavaScript read the vectors of version 4 and of pointers, and compares the keys that both languages list.
func TestSpansInJavaScript(t *testing.T) {
	tally.FromCI(t)
	random, hour := rand.New(rand.NewPCG(114, 2)), time.Date(2027, 3, 1, 14, 0, 0, 0, time.UTC)
	near := func() time.Time { return hour.Add(time.Duration(random.IntN(200)-100) * 30 * time.Minute) }
	edges := []time.Time{{}, {}, time.Date(1, 1, 2, 0, 0, 0, 0, time.UTC), time.Unix(-1, 0), time.Date(9999, 12, 31, 23, 30, 0, 0, time.UTC)}
	bound := func() time.Time {
		if i := random.IntN(4 * len(edges)); i < len(edges) {
			return edges[i]
		}
		return near().Add(time.Duration(random.IntN(3) - 1))
	}
	var input bytes.Buffer
	for range 3000 {
		q := Query{Stream: "app", From: bound(), Before: bound()}
		if q.Check() != nil {
			continue
		}
		hours, pointers := NewHours(&q), []string{}
		for range random.IntN(6) {
			p := Pointer{Stream: "app", Hour: near().Truncate(time.Hour), Arrived: hour}
			other := []retention.Dates{{}, {From: near()}, {Before: near()}, retention.Instant(near())}[random.IntN(4)]
			p.Span = Span{hourAt(p.Hour), other}.Rounded(time.Hour)
			if _, err := hours.Add(p.Key("A"), PointerType); err != nil {
				t.Fatal(err)
			}
			pointers = append(pointers, string(p.Key("A")))
		}
		if err := json.NewEncoder(&input).Encode([]any{json.RawMessage(q.AppendJSON(nil)), pointers, q.PointerKeys(), hours.Keys()}); err != nil {
			t.Fatal(err)
		}
	}
	runNode(t, "testdata/spans.mjs", &input)
}
