package uploads

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/routes"
	"graven/internal/util/proxy"
)

// The requests of tus 1.0.0, https://tus.io/protocols/resumable-upload.
const (
	tusVersion    = "1.0.0"
	tusExtensions = "creation,creation-with-upload,expiration,checksum,termination"
	// TusType is the media type of a body that holds bytes of an upload.
	TusType = "application/offset+octet-stream"
)

// TusRequest prepares a request to /uploads/ before it is routed or authenticated. It returns the
// request to route, which has the method that X-HTTP-Method-Override names.
func TusRequest(w http.ResponseWriter, r *http.Request) *http.Request {
	w.Header().Set("Tus-Resumable", tusVersion)
	w.Header().Set("Tus-Version", tusVersion) // required with OPTIONS and 412, and harmless elsewhere
	if r.Header[routes.OverrideHeader] == nil {
		return r
	}
	r = r.WithContext(r.Context()) // a copy: net/http still needs the method that was sent
	r.Method = strings.Join(r.Header[routes.OverrideHeader], ",")
	return r
}

// OptionsUpload tells a tus client what the server supports. It requires no credential.
func (u *Set) OptionsUpload(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Tus-Extension", tusExtensions)
	w.Header().Set("Tus-Checksum-Algorithm", checksumNames)
	w.WriteHeader(http.StatusNoContent)
}

// statusError is an invalid request for which tus requires a particular HTTP status.
type statusError struct {
	status int
	error
}

// failUpload answers a request to /uploads/ with an error.
func (u *Set) failUpload(w http.ResponseWriter, err error) {
	e, ok := errors.AsType[*statusError](err)
	switch {
	case !ok:
		u.host.Fail(w, err)
	case e.status == http.StatusConflict:
		u.host.Refuse(w, e.status, connect.CodeFailedPrecondition, err)
	default:
		u.host.Refuse(w, e.status, connect.CodeInvalidArgument, err)
	}
}

// uploader returns a vault to which the caller may upload values. Keys are checked against the
// caller's prefix later, when they are written.
//
// A request without Tus-Resumable counts as version 1.0.0, so that plain HTTP clients work.
func (u *Set) uploader(r *http.Request) (*vault.Vault, Owner, error) {
	if v, given := headerValue(r, "Tus-Resumable"); given && v != tusVersion {
		return nil, nil, fmt.Errorf("%w: Tus-Resumable %.40q: expected %s", base.ErrConflict, v, tusVersion)
	}
	return u.host.Open(r.Context(), r.PathValue("vault"))
}

// CreateUpload begins an upload.
func (u *Set) CreateUpload(w http.ResponseWriter, r *http.Request) {
	up, first, err := u.describeUpload(r)
	if err != nil {
		u.failUpload(w, err)
		return
	}
	up.session = u.host.Session(r.Context())
	id, err := u.begin(up, time.Now())
	if err != nil {
		up.release()
		u.failUpload(w, err)
		return
	}
	if err := up.receive(first); err != nil { // no other request knows the id yet
		u.remove(id, up) // and none will, because an error has no Location
		u.failUpload(w, err)
		return
	}
	w.Header().Set("Location", u.uploadLocation(r, id))
	up.sayProgress(w)
	w.WriteHeader(http.StatusCreated)
}

// describeUpload checks a creation request. It returns the upload to begin, and its first bytes.
func (u *Set) describeUpload(r *http.Request) (up *Upload, first io.Reader, err error) {
	up = &Upload{release: func() {}}
	if up.vault, up.owner, err = u.uploader(r); err != nil {
		return nil, nil, err
	}
	if err := checkUploadHeaders(r); err != nil {
		return nil, nil, err
	}
	if up.length, err = byteCount(r, "Upload-Length"); err != nil {
		return nil, nil, err
	}
	if offset, given := headerValue(r, "Upload-Offset"); given && offset != "0" {
		return nil, nil, invalid("Upload-Offset %.40q: a new upload starts at 0", offset)
	}
	if up.metadata, err = uploadMetadata(r); err != nil {
		return nil, nil, err
	}
	up.class = r.Header.Get(routes.ClassHeader)
	if _, err := up.vault.CheckFiling(&vault.Tx{Class: up.class}); err != nil {
		return nil, nil, err
	}
	if hasTusType(r) {
		first, err = checkedPart(r, r.Body)
	} else if n, _ := r.Body.Read(make([]byte, 1)); n > 0 {
		err = invalid("a body in this request requires Content-Type: %s; or send the value afterwards with PATCH", TusType)
	} else {
		first, err = checkedPart(r, http.NoBody)
	}
	if err != nil {
		return nil, nil, err
	}
	return up, first, u.reserveRequest(r, up)
}

// uploadLocation is the Location of a new upload.
//
// Behind a proxy it is relative, so that it resolves under a path prefix that the server cannot see.
// The tenant gateway rewrites the location itself.
func (u *Set) uploadLocation(r *http.Request, id string) string {
	location := "/uploads/" + r.PathValue("vault") + "/" + id
	if !proxy.Forwarded(r) || u.host.BehindGateway {
		return location
	}
	return proxy.Relative(r.URL.EscapedPath(), location)
}

// asksForUpload finds the upload that a request names, and checks the headers that describe it.
func (u *Set) asksForUpload(r *http.Request) (*Upload, error) {
	v, who, err := u.uploader(r) // the grant may have ended since the upload began
	if err != nil {
		return nil, err
	}
	up, err := u.find(v, who, r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if length, given := headerValue(r, "Upload-Length"); given && length != strconv.FormatInt(up.length, 10) {
		return nil, invalid("Upload-Length %.40q: the upload has %d bytes, and its length cannot change", length, up.length)
	}
	if class := r.Header.Get(routes.ClassHeader); class != "" && class != up.class {
		return nil, invalid("%s %.70q differs from the class that the upload was created with, which cannot change", routes.ClassHeader, class)
	}
	return up, checkUploadHeaders(r)
}

// checkOffset refuses a request whose Upload-Offset is not the upload's. Only PATCH must have one.
func (up *Upload) checkOffset(w http.ResponseWriter, r *http.Request) error {
	text, given := headerValue(r, "Upload-Offset")
	if !given && r.Method != http.MethodPatch {
		return nil
	}
	offset, err := strconv.ParseInt(text, 10, 64)
	if err != nil || strconv.FormatInt(offset, 10) != text {
		return invalid("Upload-Offset %.40q: expected the number of bytes that have arrived, which is %d", text, up.at())
	}
	if at := up.at(); offset != at {
		w.Header().Set("Upload-Offset", strconv.FormatInt(at, 10))
		return &statusError{http.StatusConflict, fmt.Errorf("Upload-Offset %q: %d bytes have arrived", text, at)}
	}
	return nil
}

// sayProgress sets the headers that tell how far an upload is. For a finished value they name its list
// of chunks and its key, which a client needs to verify the digest of its transaction.
func (up *Upload) sayProgress(w http.ResponseWriter) {
	h, at := w.Header(), up.at()
	h.Set("Upload-Offset", strconv.FormatInt(at, 10))
	h.Set("Upload-Expires", up.expires().UTC().Format(http.TimeFormat))
	if up.request != nil {
		h.Set(uploadKindHeader, uploadKindRequest)
	}
	if at < up.length {
		return
	}
	if <-up.staged; up.err == nil && up.content.Chunks() != nil {
		h.Set("Graven-Chunks", up.content.Chunks().String())
		if key := up.content.Key(); key != nil {
			h.Set(routes.ValueKeyHeader, key.Text())
		} else if key := up.content.ProvisionalKey(); key != nil {
			h.Set("Graven-Provisional-Key", key.Text())
		}
	}
}

// HeadUpload tells how far an upload is.
func (u *Set) HeadUpload(w http.ResponseWriter, r *http.Request) {
	w = uncached{w}
	up, err := u.asksForUpload(r)
	if err == nil {
		err = up.checkOffset(w, r)
	}
	if err != nil {
		u.failUpload(w, err)
		return
	}
	up.sayProgress(w)
	w.Header().Set("Upload-Length", strconv.FormatInt(up.length, 10))
	if up.metadata != "" {
		w.Header().Set("Upload-Metadata", up.metadata)
	}
	w.WriteHeader(http.StatusOK)
}

// uncached forbids caching of every response to HEAD, errors included: a cache may keep a 404.
type uncached struct{ http.ResponseWriter }

func (w uncached) WriteHeader(status int) {
	w.Header().Set("Cache-Control", "no-store")
	w.ResponseWriter.WriteHeader(status)
}

// DeleteUpload discards an upload.
func (u *Set) DeleteUpload(w http.ResponseWriter, r *http.Request) {
	up, err := u.asksForUpload(r)
	if err == nil {
		err = up.checkOffset(w, r)
	}
	if err != nil {
		u.failUpload(w, err)
		return
	}
	u.remove(r.PathValue("id"), up)
	w.WriteHeader(http.StatusNoContent)
}

// PatchUpload appends to an upload.
func (u *Set) PatchUpload(w http.ResponseWriter, r *http.Request) {
	up, err := u.asksForUpload(r)
	if err == nil {
		err = up.patch(w, r)
	}
	if err != nil {
		u.failUpload(w, err)
		return
	}
	up.sayProgress(w)
	w.WriteHeader(http.StatusNoContent)
}

func (up *Upload) patch(w http.ResponseWriter, r *http.Request) error {
	// A caller without Tus-Resumable is a plain HTTP client, which may send any type.
	if r.Header["Tus-Resumable"] != nil && !hasTusType(r) {
		return &statusError{http.StatusUnsupportedMediaType, invalid("Content-Type %.80q: expected %s", r.Header.Get("Content-Type"), TusType)}
	}
	up.sending.Lock() // a line that was cut may not have ended here yet
	defer up.sending.Unlock()
	if err := up.checkOffset(w, r); err != nil {
		return err
	}
	if r.ContentLength > up.length-up.at() { // taking what fits would complete the upload with a truncated value
		return invalid("the body is longer than the %d bytes that Upload-Length leaves; nothing was stored", up.length-up.at())
	}
	part, err := checkedPart(r, r.Body)
	if err != nil {
		return err
	}
	return up.receive(part)
}
