package jsonb

import (
	"strings"
	"testing"
)

// BenchmarkDocument stores a document, and then compares and searches it.
func BenchmarkDocument(b *testing.B) {
	const item = `{"sku":"A-17","price":12.50,"tags":["new","Zo\u00eb"],"stock":{"berlin":3,"oslo":null}}`
	text := `{"order":17,"items":[` + strings.Repeat(item+",", 49) + item + `],"paid":true}`
	b.SetBytes(int64(len(text)))
	b.ReportAllocs()
	for b.Loop() {
		doc, err := Format(text)
		if err != nil {
			b.Fatal(err)
		}
		if found, err := Contains(b.Context(), doc, `{"paid": true}`); !found || err != nil || Compare(doc, doc) != 0 {
			b.Fatal(found, err)
		}
	}
}
