package otlp

import (
	"strings"
	"testing"
)

// BenchmarkJSONRequest converts a request of 500 records, as a collector sends it.
func BenchmarkJSONRequest(b *testing.B) {
	const record = `{"timeUnixNano":"1767323046000000006","severityNumber":9,"severityText":"INFO","traceId":"5b8efff798038103d269b633813fc60c",` +
		`"body":{"stringValue":"Zoë signed in from \"office\" after 2 attempts"},` +
		`"attributes":[{"key":"user.id","value":{"stringValue":"u-17"}},{"key":"http.status","value":{"intValue":"200"}},{"key":"cached","value":{"boolValue":true}}]}`
	request := []byte(`{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeLogs":[{"logRecords":[` +
		strings.Repeat(record+",", 499) + record + `]}]}]}`)
	b.SetBytes(int64(len(request)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Lines(request, Options{JSON: true, Limit: 64 << 20, Reserve: func(int) error { return nil }}); err != nil {
			b.Fatal(err)
		}
	}
}
