package eventfiling

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"testing"
)

func TestBinaryIsToldFromText(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/format/events/contents.jsonl")
	if err != nil || len(text) == 0 {
		t.Fatalf("found no vectors: %v", err)
	}
	for line := range bytes.Lines(text) {
		var v struct {
			Name   string
			Value  []byte
			Binary bool
		}
		if err := json.Unmarshal(line, &v); err != nil || IsBinary(v.Value) != v.Binary {
			t.Errorf("%s: expected binary=%v: %v", v.Name, v.Binary, err)
		}
	}
}

func TestRandomBytesAreBinaryUnlessTextPrecedesThem(t *testing.T) {
	random, data := rand.NewChaCha8([32]byte{}), make([]byte, 1024)
	for range 1000 {
		_, _ = random.Read(data) // it never fails
		if !IsBinary(data) || IsBinary(append([]byte("2026-03-01 10:00 "), data...)) {
			t.Fatalf("%q is misjudged", data)
		}
	}
}
