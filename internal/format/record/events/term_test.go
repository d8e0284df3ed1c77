package events

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

func termVectors(t *testing.T) []byte {
	text, err := os.ReadFile("../../../../testdata/format/events/terms.jsonl")
	if err != nil || len(text) == 0 {
		t.Fatalf("found no vectors: %v", err)
	}
	return text
}

// outcomeOf searches a batch of one line, with the plain scan or with a [Scanner].
func outcomeOf(t *testing.T, q Query, line []byte, skims bool) string {
	search, err := NewSearch(q)
	if err != nil {
		return "malformed"
	}
	b := Batch{Stream: "app", Hour: time.Unix(0, 0), Arrived: time.Unix(0, 0), Guesses: Guesses{Untimed: 1}}
	var read Tally
	if key, value := b.Key(b.Notes()), append(line, '\n'); skims {
		err = search.NewScanner(new(gzip.Reader)).Scan(t.Context(), key, MediaType, value, &read, func(int, *Event) error { return nil })
	} else {
		err = search.Scan(key, MediaType, value, &read, func(*Event) error { return nil })
	}
	switch err = errors.Join(err, search.CheckMet(&read)); {
	case errors.Is(err, ErrUndecided):
		return "undecided"
	case err != nil:
		return err.Error()
	case read.Matches == 0:
		return "none"
	}
	return "match"
}

func TestTermVectors(t *testing.T) {
	for text := range bytes.Lines(termVectors(t)) {
		var v struct {
			Line, Outcome string
			Query         Query
		}
		if err := json.Unmarshal(text, &v); err != nil {
			t.Fatal(err)
		}
		var line []byte
		for _, r := range v.Line { // each character stands for a byte
			line = append(line, byte(r))
		}
		for _, skims := range []bool{false, true} {
			if got := outcomeOf(t, v.Query, line, skims); got != v.Outcome {
				t.Errorf("%s in %q, skimming %v: %s, expected %s", &v.Query, line, skims, got, v.Outcome)
			}
		}
	}
}

func TestTermVectorsInJavaScript(t *testing.T) {
	tally.FromCI(t)
	runNode(t, "testdata/terms.mjs", bytes.NewBuffer(termVectors(t)))
}

func TestAWideEventHasAllValuesOfAName(t *testing.T) {
	line := `{"user":"ann",` + strings.Repeat(`"n":1,`, maxIndexed) + `"user":"bob"}`
	if got := string((&Event{Line: []byte(line)}).JSON("user")); got != `["ann","bob"]` {
		t.Errorf("the field has %s", got)
	}
}

func TestAnEventHasOneSubject(t *testing.T) {
	for line, several := range map[string]bool{
		`{"user":"ann"}`: false, `{"user":["ann"]}`: false, `{"user":["ann","ann",null,""]}`: false, `{"user":[18,18.0,"18"]}`: false,
		`{"user":{"id":1}}`: false, `{"user":"ann","to":"bob"}`: false, `{"user":"ann","@wrapper":{"user":"ann"}}`: false,
		`{"user":["ann","bob"]}`: true, `{"user":[1,[2]]}`: true, `{"user":"ann","user":"bob"}`: true, `{"user":"ann","user":null}`: true,
		`{"user":["ann",{"id":"bob"}]}`: true, `{"user":"ann","@wrapper":{"user":"bob"}}`: true,
	} {
		if err := (&Event{Line: []byte(line)}).CheckSubject("user"); errors.Is(err, ErrSeveralSubjects) != several {
			t.Errorf("%s gives %v", line, err)
		}
	}
}
