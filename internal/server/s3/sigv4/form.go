package sigv4

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"
)

// maxFields bounds what a form has before its file, in bytes.
const maxFields = 64 << 10

// Form is what a browser has posted before the file. Only its policy is signed, so the caller must compare the other
// fields with that.
type Form struct {
	// Fields are by their names in lower case.
	Fields   map[string]string
	Filename string
}

// formBoundary returns the boundary of a form upload, or "" for any other request.
func formBoundary(r *http.Request) string {
	if r.Method != http.MethodPost || r.URL.RawQuery != "" || r.Body == nil {
		return ""
	}
	if kind, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind == "multipart/form-data" {
		return parameters["boundary"]
	}
	return ""
}

// readForm reads the fields of a form, and returns them with the reader of its file.
func readForm(body io.Reader, boundary string) (*Form, io.Reader, error) {
	limited := &io.LimitedReader{R: body, N: maxFields}
	form, parts := &Form{Fields: map[string]string{}}, multipart.NewReader(limited, boundary)
	for {
		part, err := parts.NextRawPart()
		if err == io.EOF { //nolint:errorlint // a wrapped EOF is a form that ends early
			return nil, nil, badRequest("InvalidArgument", "the form has no field named file")
		}
		var name string
		var value []byte
		if err == nil {
			if name = strings.ToLower(part.FormName()); name == "file" {
				form.Filename, limited.N = part.FileName(), 1<<63-1
				return form, part, nil
			}
			value, err = io.ReadAll(part)
		}
		switch _, again := form.Fields[name]; {
		case err != nil && limited.N == 0:
			return nil, nil, badRequest("MaxPostPreDataLengthExceeded", "the fields before the file can have at most %d bytes", maxFields)
		case err != nil:
			return nil, nil, badRequest("MalformedPOSTRequest", "the body is not well-formed multipart/form-data: %.100v", err)
		case again:
			return nil, nil, badRequest("InvalidArgument", "the form has the field %.60q twice", name)
		}
		form.Fields[name] = string(value)
	}
}

// parseForm finds the signature among the fields of a form. It puts what it reads back into the request's body.
func (s *Signature) parseForm(r *http.Request, boundary string) (err error) {
	var read bytes.Buffer
	s.form, _, err = readForm(io.TeeReader(r.Body, &read), boundary)
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&read, r.Body), r.Body}
	if err != nil {
		return err
	}
	switch fields := s.form.Fields; {
	case fields["awsaccesskeyid"] != "":
		return errVersion2()
	case fields["policy"] == "" && fields["x-amz-signature"] == "":
		return forbidden("AccessDenied", "the form is not signed; it needs a policy, and a signature of version 4")
	case fields["policy"] == "" || fields["x-amz-algorithm"] != algorithm:
		return badRequest("InvalidArgument", "the form needs the field policy, and x-amz-algorithm with the value %s", algorithm)
	}
	s.stamp = s.form.Fields["x-amz-date"]
	if s.Time, err = parseStamp(s.stamp); err != nil {
		return badRequest("InvalidArgument", "x-amz-date %.40q: expected a time such as 20261121T120000Z", s.stamp)
	}
	return s.parseFields("InvalidArgument", s.form.Fields["x-amz-credential"], "host", s.form.Fields["x-amz-signature"])
}

func (s *Signature) matchesForm(key []byte) bool {
	return hmac.Equal(mac(key, []byte(s.form.Fields["policy"])), s.Sum[:])
}

// openForm makes the file the request's payload. No header of a form is signed, so its fields replace them.
func (s *Signature) openForm(r *http.Request) (*Body, error) {
	form, file, err := readForm(r.Body, formBoundary(r))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{}
	for name, value := range form.Fields {
		if strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' || c == ':' }) || name != "tagging" && name != "key" &&
			!strings.HasPrefix(name, "x-ignore-") && name != "policy" && strings.ContainsAny(value, "\r\n\x00") {
			return nil, badRequest("InvalidArgument", "the field %.100q is not a valid header", name)
		}
		r.Header.Set(cmp.Or(map[string]string{"acl": "x-amz-acl"}[name], name), value)
	}
	r.Body, r.ContentLength = struct {
		io.Reader
		io.Closer
	}{file, r.Body}, -1
	b, err := open(r, unsignedPayload, nil)
	if err == nil {
		b.form = form
	}
	return b, err
}

// Form returns the fields of a form upload, or nil for any other request. The payload is then the form's file.
func (b *Body) Form() *Form { return b.form }
