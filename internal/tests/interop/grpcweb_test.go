package interop

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// TestGRPCWeb writes requests of gRPC-Web byte by byte, as a browser sends them: over
// HTTP/1.1, with the trailers in the last frame of the body.
func TestGRPCWeb(t *testing.T) {
	put(t, shared, "web")
	for _, c := range []struct {
		method, key, timeout string
		status               string
		messages             int
	}{
		{"Get", "web", "", "grpc-status: 0", 1},
		{"Get", "no/such", "", "grpc-status: 5", 0},
		{"Follow", "", "300m", "grpc-status: 4", 1}, // the server ends it, not the client
	} {
		message := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), "main") // vault
		if c.key != "" {
			message = protowire.AppendString(protowire.AppendTag(message, 2, protowire.BytesType), c.key)
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, shared.url+"/graven.v1.LedgerService/"+c.method, bytes.NewReader(frame(0, message)))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/grpc-web+proto")
		r.Header.Set("X-Grpc-Web", "1")
		if c.timeout != "" {
			r.Header.Set("Grpc-Timeout", c.timeout)
		}
		a, err := shared.client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(a.Body)
		_ = a.Body.Close()
		if err != nil || a.StatusCode != http.StatusOK || a.ProtoMajor != 1 || a.Header.Get("Content-Type") != "application/grpc-web+proto" {
			t.Fatalf("%s: %s %s %v: %v", c.method, a.Proto, a.Status, a.Header, err)
		}
		frames := framesOf(t, body)
		if code := a.Header.Get("Grpc-Status"); code != "" && len(frames) == 0 { // an answer without a message may have its trailers there
			frames = []framed{{0x80, []byte("grpc-status: " + code + "\r\n")}}
		}
		if len(frames) <= c.messages {
			t.Fatalf("%s %s: %d frames, headers %v", c.method, c.key, len(frames), a.Header)
		}
		last := frames[len(frames)-1]
		if last.flags != 0x80 || !strings.Contains(strings.ToLower(string(last.body)), c.status+"\r\n") {
			t.Errorf("%s %s ends with %#x %q, wanted %q", c.method, c.key, last.flags, last.body, c.status)
		}
		for _, f := range frames[:len(frames)-1] {
			if f.flags != 0 || len(f.body) == 0 {
				t.Errorf("%s: a message with flags %#x and %d bytes", c.method, f.flags, len(f.body))
			}
		}
	}
}
