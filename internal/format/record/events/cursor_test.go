package events

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestCursorVectors(t *testing.T) {
	text, err := os.ReadFile("../../../../testdata/format/events/cursors.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var v struct {
			Name, Stream, Text, Key, Error string
			Nanos                          int64 `json:",string"`
			Number                         int
		}
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatal(err)
		}
		c, err := ParseCursor(v.Text, v.Stream)
		if v.Error != "" {
			if !errors.Is(err, ErrCursor) || !strings.Contains(err.Error(), v.Error) {
				t.Errorf("%s: expected %q, got %v", v.Name, v.Error, err)
			}
		} else if err != nil || c.Time.UnixNano() != v.Nanos || string(c.Key) != v.Key || c.Number != v.Number || c.String() != v.Text {
			t.Errorf("%s: got %+v, %v", v.Name, c, err)
		}
	}
}
