package postgres

import (
	"testing"

	"graven/internal/ingest"
)

func TestStoredNameOfAKey(t *testing.T) {
	if got := keyMark(ingest.Texts("12", "ada")); got != "v1:180fdb83e71acda93726d4446e28eb8d" {
		t.Errorf("got %s", got)
	}
}
