package record

import (
	"bytes"
	"strings"
	"testing"
)

const witnessesSample = `{"v":1,"kind":"witness","policy":["quorum none"],"mirrors":["a","b"],"wait":600000}`

func TestWitnessesDocument(t *testing.T) {
	if _, err := ParseWitnesses([]byte(witnessesSample)); err != nil {
		t.Fatal(err)
	}
	for old, bad := range map[string]string{`"quorum none"`: ``, ` none`: `\u000anone`, `"b"`: `"a"`, `"a"`: `"c"`, `600000`: `600001`, `}`: `} `, `"v":1`: `"v":2`} {
		if _, err := ParseWitnesses([]byte(strings.Replace(witnessesSample, old, bad, 1))); err == nil {
			t.Errorf("%s in the place of %s is taken", bad, old)
		}
	}
}

func FuzzWitnesses(f *testing.F) {
	f.Add([]byte(witnessesSample))
	f.Fuzz(func(t *testing.T, text []byte) {
		if w, err := ParseWitnesses(text); err == nil {
			if again, err := w.Append(nil); err != nil || !bytes.Equal(again, text) {
				t.Errorf("%q is written as %q, %v", text, again, err)
			}
		}
	})
}
