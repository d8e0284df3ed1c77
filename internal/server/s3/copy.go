package s3

import (
	"cmp"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
)

// source finds the version that the header x-amz-copy-source names, and tests the conditions on it. same reports that
// the header names the request's own object, without a version.
func (q *request) source() (v version, same bool, err error) {
	if err := q.skipBody(); err != nil {
		return v, false, err
	}
	text := q.r.Header.Get("X-Amz-Copy-Source")
	escaped, query := text, url.Values{}
	if i := strings.LastIndex(text, "?versionId="); i >= 0 {
		escaped = text[:i]
		query.Set("versionId", text[i+len("?versionId="):])
	}
	path, err := url.PathUnescape(escaped)
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if err != nil || base.CheckName(bucket) != nil || key == "" {
		return v, false, invalidArgument("x-amz-copy-source must be BUCKET/KEY in URL encoding, but is %.100q", text)
	}
	if v, err = q.read(bucket, []byte(key), query); errors.Is(err, errMarker) {
		return v, false, invalidRequest("the source of a copy cannot be a delete marker")
	} else if err != nil {
		return v, false, err
	}
	if status, header := conditionsOf(q.r.Header, "X-Amz-Copy-Source-").Evaluate(http.MethodGet, stateOf(v.Info)); status != 0 {
		return v, false, preconditionFailed("x-amz-copy-source-" + strings.ToLower(header))
	}
	return v, bucket == q.bucket && key == string(q.key) && len(query) == 0, nil
}

// copyFrom records the read of a source, and passes its bytes to use.
func (q *request) copyFrom(from version, to *vault.Vault, p object.Put, s span, a sigv4.Algorithm, use func(multipart.Source) error) error {
	if err := keepsEncryption(from, to, p); err != nil {
		return err
	}
	value, err := q.caller.Value(from.vault, from.Entry)
	if err != nil {
		return err
	}
	defer value.Close()
	if err := q.show(from, s.size); err != nil {
		return err
	}
	q.w.Header().Set("X-Amz-Copy-Source-Version-Id", versionID(from.vault, from.Entry.Seq))
	return use(newDigester(ticking{io.NewSectionReader(value, s.offset, s.size), q.keepAlive()}, a))
}

// replaces reads a header that says whether a copy gets the request's metadata or tags, instead of its source's.
func (q *request) replaces(header string) (bool, error) {
	directive := q.r.Header.Get(header)
	if directive != "" && directive != "COPY" && directive != "REPLACE" {
		return false, invalidArgument("%s must be COPY or REPLACE, but is %.40q", header, directive)
	}
	return directive == "REPLACE", nil
}

// copyXML is the result of a copy.
type copyXML struct {
	LastModified string
	ETag         string
	Checksum     *element
	ChecksumType string `xml:",omitempty"`
}

// stageCopy gives p the value and the digests of a source. In the same vault and class, a large value in clear text is
// not stored again. It is not read either, if its metadata has the digests.
func (q *request) stageCopy(v *vault.Vault, p *object.Put, from version, source multipart.Source, a sigv4.Algorithm) (err error) {
	var stored bool
	if from.vault == v {
		p.Content, stored, err = v.StageStored(from.Entry, p.Key)
	}
	if err != nil {
		return err
	}
	if !stored {
		return q.stage(v, p, source, from.Size)
	}
	p.Meta.Size, p.Meta.ETag, p.Meta.Checksum = from.Size, from.ETag, from.Checksum
	if !strings.Contains(from.ETag, "-") && string(a) == from.Checksum.Algorithm {
		return nil
	}
	if _, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, source, make([]byte, 256<<10)); err != nil {
		return err
	}
	sum := source.MD5()
	p.Meta.ETag, p.Meta.Checksum = hex.EncodeToString(sum[:]), storedChecksum(source.Checksum())
	return nil
}

func (q *request) copyObject(v *vault.Vault, p *object.Put) error {
	newHeaders, err1 := q.replaces("x-amz-metadata-directive")
	newTags, err2 := q.replaces("x-amz-tagging-directive")
	algorithm, err3 := wantedAlgorithm(q.r.Header)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	from, same, err := q.source()
	if err != nil {
		return err
	}
	if same && !newHeaders && !newTags && algorithm == "" && p.Lock.Mode == "" && !p.Hold && q.r.Header[encryptionHeader] == nil {
		return invalidRequest("copying an object to itself must change something; set x-amz-metadata-directive to REPLACE")
	}
	if !newHeaders {
		p.Meta.Headers = from.Headers
	}
	if !newTags {
		p.Meta.Tags = from.Tags
	}
	if p.DataSubject == "" {
		if p.DataSubject, err = from.subject(); err != nil {
			return err
		}
	}
	encrypted, err := q.fileNew(v, p)
	if err != nil {
		return err
	}
	setEncryption(q.w.Header(), encrypted)
	algorithm = cmp.Or(algorithm, sigv4.Algorithm(from.Checksum.Algorithm))
	err = q.copyFrom(from, v, *p, span{size: from.Size}, algorithm, func(source multipart.Source) error {
		return q.stageCopy(v, p, from, source, algorithm)
	})
	if err != nil {
		return err
	}
	defer p.Content.Discard() // a transaction that is durable keeps it
	seq, err := q.store(p)
	if err != nil {
		return err
	}
	modified := q.now()
	if then, err := v.View().At(seq); err == nil { // the copy is durable even if its record cannot be read
		if t, err := then.Time(); err == nil {
			modified = t
		}
	}
	sum := p.Meta.Checksum
	return q.answer("CopyObjectResult", copyXML{modifiedText(modified), quoted(p.Meta.ETag), checksumElement(sum), checksumType(sum)})
}
