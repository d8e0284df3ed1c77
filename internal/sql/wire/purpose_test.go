package wire

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"graven/internal/sql"
)

func TestPurposesInOneMessage(t *testing.T) {
	told := make(chan string, 10)
	c := enter(t, listenTelling(t, func(_ context.Context, what func() Shown) error {
		s := what()
		told <- fmt.Sprintf("%s/%s %d %s", s.Purpose, s.Case, len(s.Rows), s.Query)
		return nil
	}))
	const (
		local  = "BEGIN; SET LOCAL graven.purpose = 'a'; SELECT 1; COMMIT"
		failed = "SET graven.purpose = 'a'; SELECT 1; SELECT 1/0"
		hidden = "SET graven.purpose = 'a'; SELECT set_config('graven.purpose', '', false), 1"
		called = "SELECT set_config('graven.purpose', 'a', true); SELECT 1"
	)
	for text, want := range map[string][]string{
		local: {"a/ 1 " + local}, failed: {"a/ 2 " + failed}, hidden: {"a/ 1 " + hidden}, called: {"a/ 2 " + called},
		"SELECT 1; SET LOCAL graven.case = '7'; SELECT 2; SELECT 3": {"/ 1 SELECT 1;\nSET LOCAL graven.case = '7'", "/7 2 SELECT 2;\nSELECT 3"},
		"SELECT 2; " + called: {"/ 1 SELECT 2", "a/ 2 SELECT set_config('graven.purpose', 'a', true);\nSELECT 1"},
	} {
		_, _ = c.Write(message('Q', text))
		c.until('Z', "")
		var got []string
		for len(told) > 0 {
			got = append(got, <-told)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, expected %q", text, got, want)
		}
	}
}

func TestPurposesInOneRequest(t *testing.T) {
	const body = `[{"sql": "SELECT 1; SELECT 2"}, {"sql": "SET LOCAL graven.purpose = 'a'"}, {"sql": "SELECT 1/$1", "args": [0]}, {"sql": "SELECT 3"}]`
	_, parts, err := AnswerJSON(t.Context(), newDB(t), "alice", func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(body))
	var got []string
	for part := range parts {
		got = append(got, part.Purpose+part.Query)
	}
	want := []string{`[{"sql":"SELECT 1;\nSELECT 2","args":null}]`, `a[{"sql":"SET LOCAL graven.purpose = 'a'","args":null},{"sql":"SELECT 1/$1","args":[0]}]`}
	if err == nil || !slices.Equal(got, want) {
		t.Errorf("got %q and %v, expected %q and an error", got, err, want)
	}
}

func TestPurposeIsNeededByEveryQueryThatCanRead(t *testing.T) {
	const set = "SELECT set_config('graven.purpose', 'a', true)"
	for text, want := range map[string]bool{
		set: false,
		"SELECT pg_catalog.set_config('graven.purpose', $1::text, $2) AS p, set_config('graven.case', $3, true)": false,

		set + " FROM t":                         true,
		set + " WHERE EXISTS (SELECT a FROM t)": true,
		set + " LIMIT (SELECT a FROM t)":        true,
		set + " ORDER BY (SELECT a FROM t)":     true,
		set + " UNION SELECT a FROM t":          true,
		set + ", (SELECT a FROM t)":             true,
		"WITH d AS (DELETE FROM t) " + set:      true,

		"SELECT set_config('graven.purpose', (SELECT a FROM t), true)": true,
		"SELECT set_config('graven.purpose', 1::regclass::text, true)": true,
		"SELECT set_config('graven.case', '7', true)":                  true,
	} {
		list, err := sql.Parse(text)
		if err != nil {
			t.Fatal(text, err)
		}
		if got := needsPurpose(list[0].Statement); got != want {
			t.Errorf("%s needs a purpose: %t", text, got)
		}
	}
}
