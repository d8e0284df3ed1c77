package verify

import (
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"
)

func TestARespelledNameHasNothingAppended(t *testing.T) {
	const expected = "files/1-Jäger.pdf"
	for name, stands := range map[string]bool{
		"files/1-J\ufffdger.pdf": true, "files/1-J\ufffd\ufffdger.pdf": true, "files/1-Ja\u0308ger.pdf": true,
		"files/1-J\ufffdger.pdf.exe": false, "files/1-J\ufffdger.pdfx": false, "files/1-J\ufffdger.pd": false, "files/1-Ja\u0308ger.pdf.exe": false,
	} {
		var s spellings
		found, err := s.find(fstest.MapFS{name: {}}, expected)
		if stands && (err != nil || found != name) || !stands && !errors.Is(err, fs.ErrNotExist) || s.renamed != nil {
			t.Errorf("%+q gives %+q, %v, and the renaming %v", name, found, err, s.renamed)
		}
	}
}
