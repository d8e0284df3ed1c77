package digest_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"graven/internal/wire/digest"
)

// The digests of "abc", from FIPS 180 and RFC 1321, in base64.
const (
	sha256 = "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0="
	sha512 = "3a81oZNherrMQXNJriBBMRLm+k6JqX6iCp7u5ktV05ohkpkqJ0/BqDa6PCOj/uu9RU1EI2Q86A4qmslPpUyknw=="
	md5    = "kAFQmDzST7DWlj99KOF/cg=="
)

// read reads body with one digest field, which is a header or an announced trailer.
func read(body, field, value string, late bool) error {
	header, trailer := http.Header{}, http.Header{}
	if late {
		trailer[http.CanonicalHeaderKey(field)] = nil
	} else {
		header.Set(field, value)
	}
	r, err := digest.NewReader(iotest.DataErrReader(strings.NewReader(body)), header, trailer)
	if err != nil {
		return err
	}
	if late {
		trailer.Set(field, value)
	}
	_, err = io.ReadAll(r)
	return err
}

func TestFields(t *testing.T) {
	for _, c := range []struct{ field, value, says string }{
		{"Content-Digest", "sha-256=:" + sha256 + ":", ""},
		{"Content-Digest", "sha-256=:" + strings.TrimRight(sha256, "=") + ":;a=1", ""},
		{"Repr-Digest", "unixsum=:AAA=:, sha-512=:" + sha512 + ":", ""},
		{"Digest", "UNIXsum=30637, SHA-256=" + sha256 + ",MD5=" + md5, ""},
		{"Content-MD5", md5, ""},
		{"Content-Digest", "sha-256=:" + sha256 + ":, sha-512=:A" + sha512[1:] + ":", "the body has"},
		{"Content-Digest", "sha-256=" + sha256, ""},
		{"Content-Digest", "sha-256=:" + sha256 + ":,", ""},
		{"Content-Digest", "sha-256", "malformed"},
		{"Content-Digest", "sha-256=::", "32 bytes"},
		{"Content-Digest", "sha-256=:" + strings.Repeat("ab", 32) + ":", "the body has"},
		{"Repr-Digest", "crc32c=:AAAAAA==:", "the body has"},
		{"Digest", "SHA=" + md5, "20 bytes"},
		{"Content-MD5", "AAAA", "16 bytes"},
		{"Content-MD5", "900150983cd24fb0d6963f7d28e17f72", ""},
		{"Digest", "SHA=qZk+NkcGgWq6PiVxeFDCbJzQ2J0=", ""},
		{"Digest", "ADLER32=24d0127", ""},
		{"Digest", "CRC32c=364b3fb7", ""},
		{"Content-Digest", "crc32c=:Nks/tw==:", ""},
	} {
		for _, late := range []bool{false, true} {
			err := read("abc", c.field, c.value, late)
			if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %s, trailer %v: got %v, expected %q", c.field, c.value, late, err, c.says)
			}
			if e, ok := errors.AsType[*digest.Error](read("abd", c.field, c.value, late)); !ok || e.Field != c.field {
				t.Errorf("%s: %s, trailer %v: another body gives %v", c.field, c.value, late, e)
			}
		}
	}
}

func TestTrailerMustBeAnnouncedAndSent(t *testing.T) {
	for says, trailer := range map[string]http.Header{"did not arrive": {"Content-Md5": nil}, "not announced": {}} {
		r, err := digest.NewReader(strings.NewReader("abc"), nil, trailer)
		if err != nil {
			t.Fatal(err)
		}
		if !r.Declared() {
			trailer.Set("Content-MD5", md5)
		}
		for range 2 { // the error stays
			if _, err := io.ReadAll(r); err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, expected %q", err, says)
			}
		}
	}
}

func FuzzOnlyTheRightBodyPasses(f *testing.F) {
	f.Add("sha-256=:" + sha256 + ":")
	f.Add("MD5=" + md5)
	f.Fuzz(func(t *testing.T, value string) {
		for _, field := range []string{"Content-Digest", "Digest", "Content-MD5"} {
			r, err := digest.NewReader(nil, http.Header{http.CanonicalHeaderKey(field): {value}}, nil)
			if err == nil && r.Declared() && read("abc", field, value, false) == nil && read("abd", field, value, false) == nil {
				t.Errorf("%s: %q accepts two bodies", field, value)
			}
		}
	})
}
