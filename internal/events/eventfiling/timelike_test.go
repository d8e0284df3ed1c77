package eventfiling

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

func TestTimeLikeVectors(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/format/events/timelike.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var v struct {
			Line     string
			TimeLike bool
		}
		if err := json.Unmarshal(line, &v); err != nil || timeLike.MatchString(v.Line) != v.TimeLike {
			t.Errorf("%s: %v", line, err)
		}
	}
}
