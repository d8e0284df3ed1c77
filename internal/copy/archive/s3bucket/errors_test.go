package s3bucket

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

// readFrom reads ten bytes of an object's version from a server with one answer.
func readFrom(t *testing.T, answer http.HandlerFunc) error {
	server := httptest.NewServer(answer)
	defer server.Close()
	env := map[string]string{"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"}
	client, err := FromEnv(func(name string) string { return env[name] })
	if err != nil {
		t.Fatal(err)
	}
	location := archive.Location{Bucket: "ledger", Object: archive.Object{Key: "block", Version: "7"}}
	return archive.ReadAt(t.Context(), client.Bucket(location.Bucket), location, make([]byte, 10), 0)
}

func TestARefusalIsNoMissingObject(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		marker        bool
		want          error
	}{
		{404, "NoSuchVersion", "gone", false, archive.ErrNoObject},
		{400, "InvalidArgument", "Invalid version id specified", false, archive.ErrNoObject},
		{405, "MethodNotAllowed", "a delete marker", true, archive.ErrNoObject},
		{416, "InvalidRange", "too short", false, base.ErrDamaged},
		{400, "InvalidArgument", "a KMS key requires Signature Version 4", false, base.ErrDenied},
		{405, "MethodNotAllowed", "the gateway allows no downloads", false, base.ErrDenied},
		{416, "Refused", "the gateway allows no ranges", false, base.ErrDenied},
	} {
		err := readFrom(t, func(w http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("versionId") { // the client falls back to the key's current version
				http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
				return
			}
			if c.marker {
				w.Header().Set("X-Amz-Delete-Marker", "true")
			}
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
		})
		if !errors.Is(err, c.want) || c.want == base.ErrDenied && !strings.Contains(err.Error(), c.message) {
			t.Errorf("%d %s (%s) gives %v, expected %v", c.status, c.code, c.message, err, c.want)
		}
	}
}

func TestACutOffBodyWithoutLengthIsNoShortObject(t *testing.T) {
	err := readFrom(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusPartialContent)
		w.(http.Flusher).Flush() // so that no length is sent
	})
	if !errors.Is(err, archive.ErrUnavailable) {
		t.Errorf("got %v, expected an outage", err)
	}
}
