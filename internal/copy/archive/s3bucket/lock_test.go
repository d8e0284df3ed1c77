package s3bucket

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"graven/internal/copy/archive"
)

func TestLockThatHeadOmits(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		unread bool
		err    error
	}{
		{404, "NoSuchObjectLockConfiguration", false, nil},
		{400, "InvalidRequest", false, nil},
		{403, "AccessDenied", true, nil},
		{404, "", false, archive.ErrUnavailable},
		{500, "InternalError", false, archive.ErrUnavailable},
	} {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodHead {
				w.WriteHeader(c.status)
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", c.code)
			}
		})
		got, err := client.Bucket("abc").Lock(t.Context(), archive.Object{Key: "key"})
		if !errors.Is(err, c.err) || got != (archive.Lock{DateUnread: c.unread, HoldUnread: c.unread}) {
			t.Errorf("%d %s: %+v, %v", c.status, c.code, got, err)
		}
	}
}
