package uploads

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"graven/internal/server/routes"
)

// A transaction can be larger than a proxy allows for one request. The client then uploads the body of
// its Commit request in parts, and sends the request itself with an empty body and the upload's name.
const (
	// uploadKindHeader, with the value uploadKindRequest, creates an upload that holds a request body.
	// The server repeats it in its responses, which tells the client that it was understood.
	uploadKindHeader, uploadKindRequest = "Graven-Upload", "request"
	// requestIdle is how long such an upload is kept after its last byte. It is short because the
	// upload occupies the caller's share of memory.
	requestIdle = 5 * time.Minute
)

// reserveRequest allocates up.request if r creates an upload for a request body. The buffer counts as
// memory of the caller until up.release is called.
func (u *Set) reserveRequest(r *http.Request, up *Upload) error {
	kind, given := headerValue(r, uploadKindHeader)
	switch {
	case !given:
		return nil
	case kind != uploadKindRequest:
		return invalid("%s %.40q: expected %q, or no such header to upload a value", uploadKindHeader, kind, uploadKindRequest)
	case up.length > u.host.MaxRequest:
		return &statusError{http.StatusRequestEntityTooLarge, invalid("the request has %d bytes, but the limit is %d; split the transaction", up.length, u.host.MaxRequest)}
	}
	release, err := u.host.Hold(r.Context(), up.length)
	if err != nil {
		return err
	}
	up.request = make([]byte, up.length)
	up.release = sync.OnceFunc(release)
	return nil
}

// RequestBody returns the uploaded body that a request names as VAULT/ID.
func (u *Set) RequestBody(r *http.Request, name string) ([]byte, error) {
	vault, id, ok := strings.Cut(name, "/")
	if !ok {
		return nil, invalid("%s %.120q: expected VAULT/UPLOAD", routes.UploadedBodyHeader, name)
	}
	if n, _ := io.ReadFull(r.Body, make([]byte, 1)); n > 0 {
		return nil, invalid("a request with %s must have an empty body", routes.UploadedBodyHeader)
	}
	v, who, err := u.host.Open(r.Context(), vault)
	if err != nil {
		return nil, err
	}
	up, err := u.finished(r.Context(), v, who, id)
	if err != nil {
		return nil, err
	}
	if up.request == nil {
		return nil, invalid("upload %q holds a value; create the upload with %s: %s", id, uploadKindHeader, uploadKindRequest)
	}
	return up.request, nil
}
