package events

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"testing"

	"graven/internal/testkit/tally"
)

const verdictVectors = "../../../../testdata/format/events/verdicts.jsonl"

func TestVerdictVectors(t *testing.T) {
	text, err := os.ReadFile(verdictVectors)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var v struct {
			Name, Key, Type, Value string
			Query                  Query
			Earlier                bool
			Extent                 Extent
			Verdict                []string
		}
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatal(err)
		}
		var read, sum Tally
		search, err := NewVerbatimSearch(v.Query, v.Earlier)
		if err == nil && v.Key != "" {
			err = search.Scan([]byte(v.Key), v.Type, []byte(v.Value), &read, func(*Event) error { return nil })
		}
		sum.Add(read)
		if says := search.Verdict(&sum, 9, v.Extent); err != nil || !slices.Equal(says, v.Verdict) {
			t.Errorf("%s: the verdict is %q: %v", v.Name, says, err)
		}
	}
}

func TestVerdictVectorsInJavaScript(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("the JavaScript verifier needs node")
	}
	if out, err := exec.CommandContext(t.Context(), "node", "testdata/verdicts.mjs", verdictVectors).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
