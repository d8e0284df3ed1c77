package backup_test

import (
	"bytes"
	"os"
	"testing"

	"graven/internal/copy/backup"
)

func TestManifestWithALostBlock(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/format/evicted/backup-5.txt")
	if err != nil {
		t.Fatal(err)
	}
	m, err := backup.ParseManifest(text)
	if err != nil {
		t.Fatal(err)
	}
	var again bytes.Buffer
	if err := m.Write(&again); err != nil || !bytes.Equal(again.Bytes(), text) {
		t.Errorf("it is written as %q, %v", &again, err)
	}
}
