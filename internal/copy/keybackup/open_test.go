package keybackup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/copy/backupset"
)

// inBucket serves m as the bucket "keys", with the answers that S3 documents for conditional writes.
func inBucket(t *testing.T, m *memory, versioning string) Place {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refuse := func(status int, code string) { http.Error(w, "<Error><Code>"+code+"</Code></Error>", status) }
		key, query, match := strings.TrimPrefix(r.URL.Path, "/keys/"), r.URL.Query(), strings.Trim(r.Header.Get("If-Match"), `"`)
		switch content, tag, err := m.Read(r.Context(), key); {
		case query.Has("versioning"):
			fmt.Fprintf(w, "<VersioningConfiguration>%s</VersioningConfiguration>", versioning)
		case query.Has("object-lock"):
			fmt.Fprint(w, "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
		case query.Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult>")
			for _, name := range must(m.List(r.Context(), strings.TrimSuffix(query.Get("prefix"), "/"))) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", name)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		case err != nil && (r.Method == http.MethodGet || match != ""):
			refuse(http.StatusNotFound, "NoSuchKey")
		case r.Method == http.MethodGet:
			w.Header().Set("ETag", `"`+tag+`"`)
			_, _ = w.Write(content)
		case match == "" && r.Header.Get("If-None-Match") != "*":
			t.Errorf("%s was written without a condition", key)
		case m.Replace(r.Context(), key, must(io.ReadAll(r.Body)), match) != nil:
			refuse(http.StatusPreconditionFailed, "PreconditionFailed")
		}
	}))
	t.Cleanup(server.Close)
	env := map[string]string{"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy", "AWS_ENDPOINT_URL": server.URL, "AWS_EC2_METADATA_DISABLED": "true"}
	return must(Open("s3://keys/a/b", func(name string) string { return env[name] }))
}

func TestPlaces(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for _, p := range []Place{must(Open(filepath.Join(t.TempDir(), "new"), nil)), inBucket(t, &memory{files: map[string]string{}}, "")} {
		if _, _, err := p.Read(ctx, "v/x"); !errors.Is(err, fs.ErrNotExist) || len(must(p.List(ctx, "."))) > 0 || p.Check(ctx) != nil {
			t.Errorf("%v: reading an empty place gives %v", p, err)
		}
		if err := p.Replace(ctx, "v/x", nil, "gone"); !errors.Is(err, ErrChanged) {
			t.Errorf("%v: replacing a deleted file gives %v", p, err)
		}
		for round := range 2 {
			_, tag, _ := p.Read(ctx, "v/x")
			var won atomic.Int32
			var writers sync.WaitGroup
			for i := range 4 {
				writers.Go(func() {
					if err := p.Replace(ctx, "v/x", fmt.Append(nil, round, i), tag); err == nil {
						won.Add(1)
					} else if !errors.Is(err, ErrChanged) {
						t.Error(err)
					}
				})
			}
			if writers.Wait(); won.Load() != 1 {
				t.Errorf("%v: %d writers won a race", p, won.Load())
			}
		}
		if names := append(must(p.List(ctx, ".")), must(p.List(ctx, "v"))...); !slices.Equal(names, []string{"v/x", "v/x"}) {
			t.Errorf("%v lists %q", p, names)
		}
	}
	for i, p := range []Place{
		inBucket(t, &memory{}, "<Status>Enabled</Status>"),
		inBucket(t, &memory{}, "<Status>Suspended</Status>"),
		inBucket(t, &memory{files: map[string]string{"a/" + backupset.ListFile: "main"}}, ""),
	} {
		if err := p.Check(ctx); !errors.Is(err, ErrUnfit) {
			t.Errorf("unfit bucket %d gives %v", i, err)
		}
	}
}
