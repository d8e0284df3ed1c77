package s3bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

func settings(endpoint string, more ...string) func(string) string {
	env := map[string]string{
		"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy", "AWS_ENDPOINT_URL": endpoint, "AWS_MAX_ATTEMPTS": "1", "AWS_EC2_METADATA_DISABLED": "true",
	}
	for i := 0; i < len(more); i += 2 {
		env[more[i]] = more[i+1]
	}
	return func(name string) string { return env[name] }
}

func serve(t *testing.T, h http.HandlerFunc, more ...string) *Client {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	c, err := FromEnv(settings(server.URL, more...))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBadSettings(t *testing.T) {
	for _, pair := range [][2]string{
		{"AWS_SECRET_ACCESS_KEY", ""},
		{"AWS_ENDPOINT_URL", "127.0.0.1:9"},
		{"AWS_ENDPOINT_URL_S3", "http://u:p@127.0.0.1:9"},
		{"AWS_MAX_ATTEMPTS", "0"},
		{classVariable, "glacier"},
		{classVariable, "DEEP_ARCHIVE"},
		{"AWS_CA_BUNDLE", t.TempDir()},
	} {
		if _, err := FromEnv(settings("http://127.0.0.1:9", pair[:]...)); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("%s=%s: %v", pair[0], pair[1], err)
		}
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		want   error
	}{
		{404, "NoSuchKey", archive.ErrNoObject},
		{404, "NoSuchVersion", archive.ErrNoObject},
		{404, "NoSuchBucket", base.ErrNotFound},
		{404, "", archive.ErrUnavailable}, // from a proxy, for example
		{403, "AccessDenied", base.ErrDenied},
		{403, "InvalidObjectState", archive.ErrUnavailable},
		{400, "KMS.ThrottlingException", archive.ErrUnavailable},
		{400, "ExpiredToken", base.ErrDenied},
		{503, "SlowDown", archive.ErrUnavailable},
		{502, "", archive.ErrUnavailable},
		{307, "TemporaryRedirect", base.ErrInvalid},
		{0, "", archive.ErrUnavailable},
	} {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/abc/key" {
				t.Errorf("a request for %s", r.URL)
			}
			if c.status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Location", "/elsewhere")
			if w.WriteHeader(c.status); c.code != "" {
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", c.code)
			}
		})
		_, _, err := client.Bucket("abc").Get(context.Background(), archive.Object{Key: "key"}, 0, -1)
		if errors.Is(err, archive.ErrCold) != (c.code == "InvalidObjectState") {
			t.Errorf("%s and cold storage: %v", c.code, err)
		}
		for _, kind := range []error{c.want, archive.ErrNoObject, base.ErrDamaged, io.EOF, syscall.EPIPE} {
			if errors.Is(err, kind) != errors.Is(kind, c.want) {
				t.Errorf("status %d, %s: %v, expected %v", c.status, c.code, err, c.want)
			}
		}
	}
}

// TestBrokenDownloads has a server that sends only some bytes in each response.
func TestBrokenDownloads(t *testing.T) {
	const text = "0123456789"
	for each, want := range map[int]error{4: nil, 0: archive.ErrUnavailable} {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			from := 0
			if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil {
				w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-9/10", from))
			}
			if from > 0 && r.URL.Query().Get("versionId") != "v1" {
				t.Errorf("the rest is asked of %s", r.URL)
			}
			w.Header().Set("X-Amz-Version-Id", "v1")
			w.Header().Set("Content-Length", fmt.Sprint(len(text)-from))
			_, _ = io.WriteString(w, text[from:min(from+each, len(text))])
		})
		body, _, err := client.Bucket("abc").Get(context.Background(), archive.Object{Key: "key"}, 0, -1)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(body); !errors.Is(err, want) || errors.Is(err, io.ErrUnexpectedEOF) || err == nil && string(got) != text {
			t.Errorf("%d bytes at a time: %q, %v", each, got, err)
		}
		body.Close()
	}
}

func TestAFailedBodyStoresNothing(t *testing.T) {
	var mu sync.Mutex
	var requests []string
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, r.Method)
		if r.Method == http.MethodPost {
			_, _ = io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
		}
	})
	b, wrongHash := &bucket{api: client.api, name: "abc", partSize: 4}, errors.New("wrong hash")
	for size, want := range map[int]string{4: "", 10: "POST PUT PUT DELETE"} {
		body := io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(wrongHash))
		_, err := b.Put(context.Background(), "key", body, archive.PutOptions{Size: int64(size)})
		mu.Lock()
		if !errors.Is(err, wrongHash) || !slices.Equal(requests, strings.Fields(want)) {
			t.Errorf("%d bytes: %v, with the requests %v", size, err, requests)
		}
		requests = nil
		mu.Unlock()
	}
}
