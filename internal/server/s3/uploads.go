package s3

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/reads"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
)

// S3's limits for the size of a part, in bytes. The last part may be smaller.
const minPart, maxPart = 5 << 20, 5 << 30

var errLargePart = refuse(http.StatusBadRequest, "EntityTooLarge", "a part can have at most %d bytes", int64(maxPart))

// uploadChecksum reads which checksum a new upload is to get. The combinations are those of S3.
func uploadChecksum(h http.Header) (a sigv4.Algorithm, full bool, err error) {
	if a, err = wantedAlgorithm(h); err != nil {
		return "", false, err
	}
	switch kind := strings.ToUpper(h.Get("X-Amz-Checksum-Type")); {
	case kind == "":
		return a, a == sigv4.CRC64NVME, nil
	case kind == fullObject && strings.HasPrefix(string(a), "CRC"), kind == composite && a != "" && a != sigv4.CRC64NVME:
		return a, kind == fullObject, nil
	default:
		return "", false, invalidRequest("the checksum type %.40q cannot be used with the algorithm %q", kind, a)
	}
}

func checksumTypeOf(u *multipart.Upload) string {
	switch {
	case u.Algorithm == "":
		return ""
	case u.FullObject:
		return fullObject
	}
	return composite
}

func (q *request) createUpload() error {
	v, actor, p, err := q.newObject()
	if err != nil {
		return err
	}
	if err := q.guard(v, p); err != nil {
		return err
	}
	encrypted, err := q.fileNew(v, p)
	if err != nil {
		return err
	}
	u := &multipart.Upload{IDSuffix: q.opts.IDSuffix, Vault: v.ID(), Actor: actor, Object: *p, Conditions: conditionsOf(q.r.Header, "")}
	if u.AbortAt, err = q.abortTime(v); err != nil {
		return err
	}
	if u.Algorithm, u.FullObject, err = uploadChecksum(q.r.Header); err != nil {
		return err
	}
	if err := q.skipBody(); err != nil {
		return err
	}
	if err := q.uploads.Begin(q.r.Context(), v, u); err != nil {
		return err
	}
	setEncryption(q.w.Header(), encrypted)
	if u.Algorithm != "" {
		q.w.Header().Set("X-Amz-Checksum-Algorithm", string(u.Algorithm))
		q.w.Header().Set("X-Amz-Checksum-Type", checksumTypeOf(u))
	}
	return q.answer("InitiateMultipartUploadResult", struct {
		Bucket   string
		Key      keyText
		UploadID string `xml:"UploadId"`
	}{q.bucket, keyText(q.key), u.ID})
}

// withUpload calls use with the upload that the request names. The ledger will name one actor for the whole object, so
// only the actor who began an upload may add to it. For others it is enough to be allowed one of the given actions.
func (q *request) withUpload(use func(*vault.Vault, *multipart.Upload) error, others ...Action) error {
	v, actor, err := q.caller.Open(q.bucket, Write, q.key)
	var allowed bool
	for _, a := range others {
		if opened, _, refused := q.caller.Open(q.bucket, a, q.key); refused == nil {
			v, allowed, err = opened, true, nil
		}
	}
	if err != nil {
		return err
	}
	if err := q.uploads.Load(v); err != nil {
		return err
	}
	q.uploads.ForgetRemoved(q.query.Get("uploadId"))
	u, release, err := q.uploads.Use(v.ID(), q.key, q.query.Get("uploadId"))
	if err != nil {
		return err
	}
	defer release()
	if !allowed && u.Actor != actor {
		return fmt.Errorf("%w: another actor began this upload", base.ErrDenied)
	}
	return use(v, u)
}

func (q *request) uploadPart() error {
	number, err := q.partNumber()
	if err != nil {
		return err
	}
	return q.withUpload(func(v *vault.Vault, u *multipart.Upload) error {
		if q.r.Header["X-Amz-Copy-Source"] != nil {
			return q.copyPart(v, u, number)
		}
		body := sigv4.BodyOf(q.r)
		if err := body.Require(u.Algorithm); err != nil {
			return err
		}
		if body.Size() < 0 {
			return refuse(http.StatusLengthRequired, "MissingContentLength", "a part needs a Content-Length")
		}
		if body.Size() > maxPart {
			return errLargePart
		}
		p, err := q.addPart(v, u, number, body)
		if err != nil {
			return err
		}
		if setETag(q.w.Header(), partETag(p)); p.Checksum.Algorithm != "" {
			q.w.Header().Set(p.Checksum.Algorithm.Header(), p.Checksum.String())
		}
		return nil
	})
}

func (q *request) addPart(v *vault.Vault, u *multipart.Upload, number int, from multipart.Source) (*multipart.Part, error) {
	p, err := q.uploads.Receive(q.r.Context(), u, number, from)
	if err != nil {
		return nil, err
	}
	if plan, encrypted, err := planOf(v, u, ""); err == nil { // the completion reports the error
		if setEncryption(q.w.Header(), encrypted); p.Size >= minPart {
			q.uploads.Anticipate(u, plan)
		}
	}
	return p, nil
}

func partETag(p *multipart.Part) string { return hex.EncodeToString(p.MD5[:]) }

// copyRange reads the header x-amz-copy-source-range, which must have both ends, within the source.
func copyRange(text string, size int64) (span, error) {
	if text == "" {
		return span{size: size}, nil
	}
	spec, unit := strings.CutPrefix(text, "bytes=")
	from, to, _ := strings.Cut(spec, "-")
	first, hasFirst := position(from)
	last, hasLast := position(to)
	if !unit || !hasFirst || !hasLast || last < first {
		return span{}, invalidArgument("x-amz-copy-source-range must be bytes=FIRST-LAST, but is %.60q", text)
	}
	if last >= size {
		return span{}, invalidArgument("the range %.60q is outside the source's %d bytes", text, size)
	}
	return span{offset: first, size: last - first + 1}, nil
}

func (q *request) copyPart(v *vault.Vault, u *multipart.Upload, number int) error {
	from, _, err := q.source()
	if err != nil {
		return err
	}
	s, err := copyRange(q.r.Header.Get("X-Amz-Copy-Source-Range"), from.Size)
	if err != nil {
		return err
	}
	if s.size > maxPart {
		return errLargePart
	}
	return q.copyFrom(from, v, u.Object, s, u.Algorithm, func(source multipart.Source) error {
		p, err := q.addPart(v, u, number, source)
		if err != nil {
			return err
		}
		return q.answer("CopyPartResult", copyXML{modifiedText(p.Modified), quoted(partETag(p)), checksumElement(storedChecksum(p.Checksum)), ""})
	})
}

func (q *request) abortUpload() error {
	if err := q.skipBody(); err != nil {
		return err
	}
	return q.noContent(q.withUpload(func(_ *vault.Vault, u *multipart.Upload) error { return q.uploads.Abort(q.r.Context(), u) }, Manage))
}

// uploadXML describes an upload in both listings.
type uploadXML struct {
	Key               keyText
	UploadID          string `xml:"UploadId"`
	Initiator         ownerXML
	Owner             *ownerXML
	StorageClass      string
	ChecksumAlgorithm string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
	Initiated         string `xml:",omitempty"`
}

func describeUpload(u Upload) uploadXML {
	return uploadXML{keyText(u.Key), u.ID, ownerXML{u.Actor, u.Actor}, everyone, storageClass, u.ChecksumAlgorithm, u.ChecksumType, ""}
}

// Upload is what a listing shows of a multipart upload.
type Upload struct {
	Key                             []byte
	ID, Actor                       string
	ChecksumAlgorithm, ChecksumType string
	Started                         time.Time
}

func summarize(u *multipart.Upload) Upload {
	return Upload{u.Object.Key, u.ID, u.Actor, string(u.Algorithm), checksumTypeOf(u), u.Started}
}

// Uploads returns this handler's uploads in progress whose keys have a prefix. It checks no rights.
func (h *Handler) Uploads(vault record.VaultID, prefix string) (list []Upload) {
	for _, u := range h.uploads.List(vault, prefix) {
		list = append(list, summarize(u))
	}
	return list
}

// LoadUploads makes the uploads known that a vault's folder has from an earlier process. A request does that by itself.
func (h *Handler) LoadUploads(v *vault.Vault) error { return h.uploads.Load(v) }

// allUploads adds those of the other nodes, and sorts them by key and id.
func (q *request) allUploads(vault record.VaultID, prefix string) []Upload {
	list := q.Uploads(vault, prefix)
	if q.opts.OtherUploads != nil {
		others, warnings := q.opts.OtherUploads(q.r.Context(), vault, prefix)
		q.warn(warnings)
		list = append(list, others...)
	}
	slices.SortFunc(list, func(a, b Upload) int { return cmp.Or(slices.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID)) })
	return list
}

func (q *request) listParts() error {
	type partXML struct {
		PartNumber         int
		LastModified, ETag string
		Size               int64
		Checksum           *element
	}
	result := struct {
		Bucket string
		uploadXML
		PartNumberMarker, NextPartNumberMarker, MaxParts int
		IsTruncated                                      bool
		Part                                             []partXML
	}{Bucket: q.bucket}
	var err error
	if result.MaxParts, err = q.number("max-parts", maxPage); err != nil {
		return err
	}
	if q.query.Get("part-number-marker") != "" {
		if result.PartNumberMarker, err = q.number("part-number-marker", object.MaxParts); err != nil {
			return err
		}
	}
	return q.withUpload(func(_ *vault.Vault, u *multipart.Upload) error {
		parts, err := q.uploads.Parts(u)
		if err != nil {
			return err
		}
		result.uploadXML = describeUpload(summarize(u))
		var shown reads.Items
		for _, p := range parts {
			if p.Number <= result.PartNumberMarker {
				continue
			}
			if len(result.Part) == result.MaxParts {
				result.IsTruncated = result.MaxParts > 0
				break
			}
			shown.Entry(q.key, 0, false, 0)
			result.NextPartNumberMarker = p.Number
			result.Part = append(result.Part, partXML{p.Number, modifiedText(p.Modified), quoted(partETag(p)), p.Size, checksumElement(storedChecksum(p.Checksum))})
		}
		if err := q.caller.Show(reads.Event{How: q.name, Key: q.key}, &shown); err != nil {
			return err
		}
		return q.answer("ListPartsResult", result)
	}, Read)
}

func (q *request) listUploads() error {
	l, err := q.listing("max-uploads")
	if err != nil {
		return err
	}
	if err := q.uploads.Load(l.vault); err != nil {
		return err
	}
	after, afterID := q.query.Get("key-marker"), q.query.Get("upload-id-marker")
	result := struct {
		pageXML
		Bucket                   string
		KeyMarker, NextKeyMarker keyText
		UploadMarker             string `xml:"UploadIdMarker"`
		NextUploadMarker         string `xml:"NextUploadIdMarker"`
		MaxUploads               int
		Upload                   []uploadXML
		CommonPrefixes           []prefixXML
	}{pageXML: l.page(), Bucket: q.bucket, KeyMarker: l.encode(after), UploadMarker: afterID, MaxUploads: l.Limit}
	var shown reads.Items
	for _, u := range q.allUploads(l.vault.ID(), l.Prefix) {
		name, id := string(u.Key), u.ID
		if common := l.CommonPrefix(u.Key); common != "" {
			name, id = common, ""
		}
		if name < after || name == after && (afterID == "" || id <= afterID) {
			continue
		}
		if int(shown.Count()) == l.Limit {
			result.IsTruncated = l.Limit > 0
			break
		}
		shown.Entry([]byte(name), 0, false, 0)
		after, afterID = name, id
		if result.NextKeyMarker, result.NextUploadMarker = l.encode(name), id; id == "" {
			result.CommonPrefixes = append(result.CommonPrefixes, prefixXML{l.encode(name)})
			continue
		}
		x := describeUpload(u)
		x.Key, x.Initiated = l.encode(name), timeText(u.Started)
		result.Upload = append(result.Upload, x)
	}
	if err := q.showListing(l, &shown); err != nil {
		return err
	}
	return q.answer("ListMultipartUploadsResult", result)
}
