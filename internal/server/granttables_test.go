package server

import (
	"encoding/json"
	"os"
	"testing"

	"graven/internal/engine/ledger"
)

func TestGrantVectors(t *testing.T) {
	var vectors []struct {
		Value  string
		Grants bool
	}
	text, err := os.ReadFile("../../testdata/format/grant/vectors.json")
	if err == nil {
		err = json.Unmarshal(text, &vectors)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range vectors {
		if _, err := parseGrant(ledger.Entry{Key: []byte(grantPrefix + "cert:dns:example.com")}, []byte(v.Value)); (err == nil) != v.Grants {
			t.Errorf("%s: %v", v.Value, err)
		}
	}
}
