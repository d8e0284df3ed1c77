package s3

import (
	"cmp"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"graven"
	"graven/reads"
	"graven/server/conditional"
	"graven/server/internal/routes"
	"graven/server/s3/multipart"
	"graven/server/s3/object"
	"graven/server/s3/sigv4"
)

// newObject checks that the caller may write the request's key, and returns what its headers say about the object.
func (q *request) newObject() (v *graven.Vault, actor string, p *object.Put, err error) {
	if v, actor, err = q.caller.Open(q.bucket, Write, q.key); err != nil {
		return nil, "", nil, err
	}
	if !utf8.Valid(q.key) {
		return nil, "", nil, refuse(http.StatusBadRequest, "InvalidURI", "the key %.80q is not UTF-8", q.key)
	}
	p = &object.Put{Key: q.key, Reason: q.reason}
	if p.DataSubject, err = q.ownHeader(routes.SubjectHeader); err != nil {
		return nil, "", nil, err
	}
	if p.Meta.Headers, err = storedHeaders(q.r.Header); err != nil {
		return nil, "", nil, err
	}
	delete(p.Meta.Headers, metaName(routes.ReasonHeader)) // it belongs to this write, and not to a later copy
	if p.Meta.Tags, err = tagsOf(q.r.Header); err != nil {
		return nil, "", nil, err
	}
	p.Lock, p.Hold, err = q.lockHeaders()
	return v, actor, p, err
}

// guard gives a new version the request's preconditions, if it has any. It also tests the version's preconditions now,
// which saves storing a large value in vain.
func (q *request) guard(v *graven.Vault, p *object.Put) (err error) {
	conditions := conditionsOf(q.r.Header, "")
	if err := q.mayCompare(p.Key, conditions); err != nil {
		return err
	}
	if cond := precondition(conditions); cond != nil {
		p.If = cond
	}
	if p.If != nil {
		_, err = object.Open(v).Test(p.Key, p.If)
	}
	return err
}

// mayCompare treats a write's condition on an ETag as a read of the key. An ETag is a hash of the plaintext, so the
// outcome confirms a guess of the value.
func (q *request) mayCompare(key []byte, c conditional.Conditions) error {
	if !slices.ContainsFunc(slices.Concat(c.Match, c.NoneMatch), func(tag string) bool { return tag != "*" }) {
		return nil
	}
	v, _, err := q.caller.Open(q.bucket, Read, key)
	if err != nil {
		return err
	}
	current, err := object.Open(v).Current(key)
	if err != nil {
		return err
	}
	var items reads.Items
	items.Entry(key, current.Seq, false, 0)
	return q.caller.Show(reads.Event{How: q.name, Key: key}, &items)
}

// store commits a new version whose value is staged, and sets the header with its id.
func (q *request) store(p *object.Put) (uint64, error) {
	seq, err := q.commit(Write, p.Key, func(b *object.Bucket, tx *graven.Tx) error {
		put := *p
		if put.Lock.Mode == "" {
			fallback, err := b.Default()
			if err != nil {
				return err
			}
			put.Lock = fallback.Lock(q.now())
		}
		return b.Put(tx, &put)
	})
	if err == nil {
		q.w.Header().Set("X-Amz-Version-Id", versionID(seq))
	}
	return seq, err
}

// stage reads a value, and puts it and its digests into p. size is -1 if it is unknown. Discard p.Content afterwards.
func (q *request) stage(v *graven.Vault, p *object.Put, from multipart.Source, size int64) (err error) {
	if 0 <= size && size <= smallObject {
		value := make([]byte, size+1) // the extra byte makes the read reach the end, where the digests are verified
		var n int
		if n, err = readFull(from, value); err != io.EOF { //nolint:errorlint // a wrapped EOF is a broken connection
			return cmp.Or(err, invalidRequest("the body is longer than its declared length"))
		}
		p.Content, err = v.StageBytes(q.r.Context(), value[:n], "")
	} else {
		p.Content, err = stageAhead(q.r.Context(), v, p.Key, from, size)
	}
	if err != nil {
		return err
	}
	sum := from.MD5()
	p.Meta.Size, p.Meta.ETag, p.Meta.Checksum = int64(p.Content.Size()), hex.EncodeToString(sum[:]), storedChecksum(from.Checksum())
	return nil
}

// smallObject is the size up to which a value's buffer is allocated before its bytes arrive.
const smallObject = 64 << 10

func (q *request) putObject() error {
	v, _, p, err := q.newObject()
	if err != nil {
		return err
	}
	if err := q.guard(v, p); err != nil {
		return err
	}
	if q.r.Header["X-Amz-Copy-Source"] != nil {
		return q.copyObject(v, p)
	}
	if _, err := file(v, p); err != nil {
		return err
	}
	body := sigv4.BodyOf(q.r)
	if err := q.stage(v, p, body, body.Size()); err != nil {
		return err
	}
	defer p.Content.Discard() // a transaction that is durable keeps it
	if _, err := q.store(p); err != nil {
		return err
	}
	setETag(q.w.Header(), p.Meta.ETag)
	setChecksum(q.w.Header(), p.Meta.Checksum)
	return nil
}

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
	if err != nil || graven.CheckName(bucket) != nil || key == "" {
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
func (q *request) copyFrom(from version, to *graven.Vault, p object.Put, s span, a sigv4.Algorithm, use func(multipart.Source) error) error {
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
	q.w.Header().Set("X-Amz-Copy-Source-Version-Id", versionID(from.Entry.Seq))
	return use(newDigester(q.keepAlive(io.NewSectionReader(value, s.offset, s.size)), a))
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

// copyObject stores the source's bytes again, because the target may be another vault, with another key.
func (q *request) copyObject(v *graven.Vault, p *object.Put) error {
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
	if same && !newHeaders && !newTags && algorithm == "" && p.Lock.Mode == "" && !p.Hold {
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
	err = q.copyFrom(from, v, *p, span{size: from.Size}, cmp.Or(algorithm, sigv4.Algorithm(from.Checksum.Algorithm)), func(source multipart.Source) error {
		return q.stage(v, p, source, from.Size)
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
