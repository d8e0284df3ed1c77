package s3

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
)

// completion is the list of parts that make an object.
type completion struct {
	XMLName xml.Name `xml:"CompleteMultipartUpload"`
	Part    []struct {
		PartNumber int
		ETag       string
		Checksums  []element `xml:",any"`
	}
}

// etag returns the ETag of the object: the MD5 of its parts' MD5s, and their number.
func (c *completion) etag() string {
	all := md5.New()
	for _, p := range c.Part {
		sum, _ := hex.DecodeString(strings.Trim(p.ETag, `"`)) // pick refuses one that is wrong
		all.Write(sum)
	}
	return fmt.Sprintf("%x-%d", all.Sum(nil), len(c.Part))
}

// pick returns those of the uploaded parts that the list names.
func (c *completion) pick(uploaded []*multipart.Part) (parts []*multipart.Part, err error) {
	for i := 1; i < len(c.Part); i++ {
		if c.Part[i].PartNumber <= c.Part[i-1].PartNumber {
			return nil, refuse(http.StatusBadRequest, "InvalidPartOrder", "the parts must ascend, but part %d follows part %d", c.Part[i].PartNumber, c.Part[i-1].PartNumber)
		}
	}
	for _, named := range c.Part {
		i, found := slices.BinarySearchFunc(uploaded, named.PartNumber, func(p *multipart.Part, n int) int { return cmp.Compare(p.Number, n) })
		if !found || !strings.EqualFold(strings.Trim(named.ETag, `"`), partETag(uploaded[i])) {
			return nil, refuse(http.StatusBadRequest, "InvalidPart", "no part %d with the ETag %.40s was uploaded", named.PartNumber, named.ETag)
		}
		p := uploaded[i]
		for _, e := range named.Checksums {
			algorithm, is := strings.CutPrefix(e.XMLName.Local, "Checksum")
			if is && e.Value != "" && storedChecksum(p.Checksum) != (object.Checksum{Algorithm: algorithm, Value: e.Value}) {
				return nil, refuse(http.StatusBadRequest, "InvalidPart", "part %d was not uploaded with the %.20s checksum %.100s", p.Number, algorithm, e.Value)
			}
		}
		parts = append(parts, p)
	}
	for _, p := range parts[:len(parts)-1] {
		if p.Size < minPart {
			return nil, refuse(http.StatusBadRequest, "EntityTooSmall", "part %d has %d bytes, but all except the last need at least %d", p.Number, p.Size, minPart)
		}
	}
	return parts, nil
}

func (q *request) completeUpload() error {
	return q.withUpload(func(v *vault.Vault, u *multipart.Upload) error {
		var list completion
		if err := q.readXML(largeDocument, &list); err != nil {
			return err
		}
		if len(list.Part) == 0 {
			return malformedXML("the request must name at least one part")
		}
		return q.uploads.Complete(q.r.Context(), u, func(uploaded []*multipart.Part) (*multipart.Result, error) {
			parts, err := list.pick(uploaded)
			if err != nil {
				return nil, err
			}
			return q.assemble(v, u, parts, list.etag())
		}, func(result *multipart.Result) error {
			if result.ETag != list.etag() { // an earlier request completed it with other parts
				return multipart.ErrNoUpload
			}
			return q.answerCompletion(result)
		})
	})
}

// answerCompletion sends its answer at once, without waiting for the end of the request's handler.
func (q *request) answerCompletion(result *multipart.Result) error {
	q.w.Header().Set("X-Amz-Version-Id", q.versionID(result.Seq))
	location := url.URL{Path: q.r.URL.Path}
	err := q.answer("CompleteMultipartUploadResult", struct {
		Location, Bucket string
		Key              keyText
		ETag             string
		Checksum         *element
		ChecksumType     string `xml:",omitempty"`
	}{
		location.String(), q.bucket, keyText(q.key), quoted(result.ETag),
		checksumElement(result.Checksum), checksumType(result.Checksum),
	})
	if err == nil {
		_ = http.NewResponseController(q.w).Flush() // a client that has gone needs no answer
	}
	return err
}

// assemble stores parts as one object.
func (q *request) assemble(v *vault.Vault, u *multipart.Upload, parts []*multipart.Part, etag string) (*multipart.Result, error) {
	p := u.Object
	p.Meta.ETag = etag
	for _, part := range parts {
		p.Meta.AddPart(part.Size)
	}
	if size := q.r.Header.Get("X-Amz-Mp-Object-Size"); size != "" && size != strconv.FormatInt(p.Meta.Size, 10) {
		return nil, invalidRequest("x-amz-mp-object-size is %.40q, but the parts have %d bytes", size, p.Meta.Size)
	}
	if cond := precondition(u.Conditions); cond != nil {
		p.If = cond
	}
	if err := q.guard(v, &p); err != nil {
		return nil, err
	}
	if _, err := file(v, &p); err != nil { // a binding may be newer than the upload
		return nil, err
	}
	if err := q.stageParts(v, u, parts, &p); err != nil {
		return nil, err
	}
	defer p.Content.Discard() // a transaction that is durable keeps it
	seq, err := q.store(&p)
	return &multipart.Result{Seq: seq, ETag: etag, Checksum: p.Meta.Checksum}, err
}

// planOf says how the value of an upload would be staged now, and whether it would be encrypted. wanted is the algorithm
// of a checksum that only the completion names, or empty.
func planOf(v *vault.Vault, u *multipart.Upload, wanted sigv4.Algorithm) (plan multipart.Plan, encrypted bool, err error) {
	p := u.Object
	if encrypted, err = file(v, &p); err != nil {
		return plan, false, err
	}
	bound, err := v.View().KeyBinding(p.Key)
	if plan.Filing = fmt.Sprint(encrypted, " ", bound.Class); checksumTypeOf(u) != composite {
		plan.Digest = cmp.Or(u.Algorithm, wanted)
	}
	return plan, encrypted, err
}

// stageParts gives p the parts as one value, and its checksum. That must equal the one in the request, if there is one.
func (q *request) stageParts(v *vault.Vault, u *multipart.Upload, parts []*multipart.Part, p *object.Put) error {
	wanted, err := sigv4.HeaderChecksum(q.r.Header)
	if err != nil {
		return refuse(http.StatusBadRequest, "BadDigest", "%v", err)
	}
	algorithm, kind := cmp.Or(u.Algorithm, wanted.Algorithm), cmp.Or(checksumTypeOf(u), fullObject)
	if asked := q.r.Header.Get("X-Amz-Checksum-Type"); asked != "" && !strings.EqualFold(asked, kind) || cmp.Or(wanted.Algorithm, algorithm) != algorithm {
		return invalidRequest("the upload was created for a %s checksum of the type %s", algorithm, kind)
	}
	plan, encrypted, err := planOf(v, u, wanted.Algorithm)
	if err != nil {
		return err
	}
	setEncryption(q.w.Header(), encrypted)
	value, err := q.uploads.Assemble(q.r.Context(), u, parts, plan, q.keepAlive())
	if p.Content = value.Content; err != nil || algorithm == "" {
		return err
	}
	found, suffix, ofParts := sigv4.Checksum{Algorithm: algorithm, Sum: value.Sum}, "", algorithm.New()
	for _, part := range parts {
		if ofParts.Write(part.Checksum.Sum); u.Algorithm != "" && len(parts) <= object.MaxPartChecksums {
			p.Meta.PartChecksums = append(p.Meta.PartChecksums, part.Checksum.String())
		}
	}
	if kind == composite {
		found.Sum, suffix = ofParts.Sum(nil), "-"+strconv.Itoa(len(parts))
	}
	if wanted.Algorithm != "" && !bytes.Equal(wanted.Sum, found.Sum) {
		value.Discard()
		return refuse(http.StatusBadRequest, "BadDigest", "the object's %s checksum is %v, but the request says %v", algorithm, found, wanted)
	}
	p.Meta.Checksum = object.Checksum{Algorithm: string(algorithm), Value: found.String() + suffix}
	return nil
}
