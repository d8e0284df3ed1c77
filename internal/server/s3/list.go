package s3

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"net/url"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
	"graven/internal/server/s3/object"
)

const (
	// maxPage is the most items on one page of a listing.
	maxPage = 1000
	// itemMemory estimates the bytes that an item takes while it is encoded, besides its name.
	itemMemory = 1 << 10
)

// listing has what the requests for all listings have in common.
type listing struct {
	object.Query
	vault    *vault.Vault
	encoding string
}

// listing reads the common parameters. limit names the one that limits the page.
func (q *request) listing(limit string) (l *listing, err error) {
	l = &listing{encoding: q.query.Get("encoding-type")}
	l.Prefix, l.Delimiter = q.query.Get("prefix"), q.query.Get("delimiter")
	if l.vault, _, err = q.caller.Open(q.bucket, Read, []byte(l.Prefix)); err != nil {
		return nil, err
	}
	if l.encoding != "" && l.encoding != "url" {
		return nil, invalidArgument("encoding-type must be url, but is %.40q", l.encoding)
	}
	l.Limit, err = q.number(limit, maxPage)
	return l, err
}

var keepSlashes = strings.NewReplacer("%2F", "/", "+", "%20")

// encode returns a key as the client asked for it. XML cannot carry every key without that encoding.
func (l *listing) encode(name string) keyText {
	if l.encoding == "" {
		return keyText(name)
	}
	return keyText(keepSlashes.Replace(url.QueryEscape(name)))
}

type prefixXML struct{ Prefix keyText }

// pageXML has the elements that the results of all listings have.
type pageXML struct {
	Prefix       keyText
	Delimiter    keyText `xml:",omitempty"`
	EncodingType string  `xml:",omitempty"`
	IsTruncated  bool
}

func (l *listing) page() pageXML {
	return pageXML{Prefix: l.encode(l.Prefix), Delimiter: l.encode(l.Delimiter), EncodingType: l.encoding}
}

// itemXML is an element Contents, Version or DeleteMarker.
type itemXML struct {
	XMLName           xml.Name
	Key               keyText
	VersionID         string `xml:"VersionId,omitempty"`
	IsLatest          *bool
	LastModified      string
	ETag              string `xml:",omitempty"`
	ChecksumAlgorithm string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
	Size              *int64
	StorageClass      string `xml:",omitempty"`
	Owner             *ownerXML
	GravenState       retention.State `xml:",omitempty"` // only of a value that is gone
}

func (l *listing) item(item object.Item, info *object.Info, owner *ownerXML) itemXML {
	x := itemXML{XMLName: xml.Name{Local: "Contents"}, Key: l.encode(item.Name), LastModified: modifiedText(info.Modified), Owner: owner}
	if l.Versions {
		x.XMLName.Local, x.VersionID, x.IsLatest = "Version", versionID(l.vault, item.Entry.Seq), new(item.Latest)
	}
	if !item.Entry.Live {
		x.XMLName.Local = "DeleteMarker"
		return x
	}
	x.ETag, x.Size, x.StorageClass = quoted(info.ETag), new(info.Size), storageClass
	x.ChecksumAlgorithm, x.ChecksumType = info.Checksum.Algorithm, checksumType(info.Checksum)
	return x
}

// objectsXML has the elements that begin the results of the three listings of objects.
type objectsXML struct {
	Name string
	pageXML
	MaxKeys int
}

// entriesXML has those that end them.
type entriesXML struct {
	Items          []itemXML
	CommonPrefixes []prefixXML
}

type listedXML struct {
	objectsXML
	entriesXML
}

// list reads a page and records the read. It also returns the page's last item if more follows.
func (q *request) list(b *object.Bucket, l *listing, owner *ownerXML) (result listedXML, last object.Item, err error) {
	result.objectsXML = objectsXML{pageXML: l.page(), Name: q.bucket, MaxKeys: l.Limit}
	page, more, err := b.List(l.Query)
	if err != nil {
		return result, last, err
	}
	var memory int64
	for _, item := range page {
		memory += itemMemory + 8*int64(len(item.Name))
	}
	if err := q.caller.Reserve(memory); err != nil {
		return result, last, err
	}
	var shown reads.Items
	for _, item := range page {
		if shown.Entry([]byte(item.Name), item.Entry.Seq, false, 0); item.Entry.Seq == 0 {
			result.CommonPrefixes = append(result.CommonPrefixes, prefixXML{l.encode(item.Name)})
			continue
		}
		info, err := b.Describe(item.Entry)
		if err != nil {
			return result, last, err
		}
		x := l.item(item, info, owner)
		if where, err := b.Locate(item.Entry); err == nil && where.Gone() {
			x.GravenState = where.State
		}
		result.Items = append(result.Items, x)
	}
	if more {
		result.IsTruncated, last = true, page[len(page)-1]
	}
	return result, last, q.showListing(l, &shown)
}

func (q *request) showListing(l *listing, shown *reads.Items) error {
	return q.caller.Show(reads.Event{How: q.name, Key: []byte(l.Prefix), Range: true, Query: q.r.URL.RawQuery}, shown)
}

func (q *request) listObjects() error {
	l, err := q.listing("max-keys")
	if err != nil {
		return err
	}
	l.After = q.query.Get("marker")
	page, last, err := q.list(object.Open(l.vault), l, everyone)
	if err != nil {
		return err
	}
	return q.answer("ListBucketResult", struct {
		objectsXML
		Marker     keyText
		NextMarker keyText `xml:",omitempty"`
		entriesXML
	}{page.objectsXML, l.encode(q.query.Get("marker")), l.encode(last.Name), page.entriesXML})
}

// makeToken returns a continuation token. It has the position of the first page, so all pages are from one moment.
func makeToken(seq uint64, after string) string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint64(nil, seq), after...))
}

// resume returns the bucket at the position of a continuation token, and the name that the next page follows.
func resume(b *object.Bucket, token string) (_ *object.Bucket, after string, err error) {
	incorrect := invalidArgument("the continuation token %.40q is not from a listing of this bucket", token)
	text, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(text) <= 8 {
		return nil, "", incorrect
	}
	if b, err = b.At(binary.BigEndian.Uint64(text)); errors.Is(err, base.ErrFuture) {
		err = incorrect
	}
	return b, string(text[8:]), err
}

func (q *request) listObjectsV2() error {
	l, err := q.listing("max-keys")
	if err != nil {
		return err
	}
	if kind := q.query.Get("list-type"); kind != "2" {
		return invalidArgument("list-type must be 2, but is %.40q", kind)
	}
	result := struct {
		objectsXML
		KeyCount              int
		StartAfter            keyText `xml:",omitempty"`
		ContinuationToken     *string
		NextContinuationToken string `xml:",omitempty"`
		entriesXML
	}{}
	b := object.Open(l.vault)
	l.After = q.query.Get("start-after")
	result.StartAfter = l.encode(l.After)
	if q.query.Has("continuation-token") {
		result.ContinuationToken = new(q.query.Get("continuation-token"))
	}
	if token := q.query.Get("continuation-token"); token != "" {
		if b, l.After, err = resume(b, token); err != nil {
			return err
		}
	}
	var owner *ownerXML
	if strings.EqualFold(q.query.Get("fetch-owner"), "true") {
		owner = everyone
	}
	page, last, err := q.list(b, l, owner)
	if err != nil {
		return err
	}
	result.objectsXML, result.entriesXML = page.objectsXML, page.entriesXML
	if result.KeyCount = len(page.Items) + len(page.CommonPrefixes); page.IsTruncated {
		result.NextContinuationToken = makeToken(b.Seq(), last.Name)
	}
	return q.answer("ListBucketResult", result)
}

func (q *request) listVersions() error {
	l, err := q.listing("max-keys")
	if err != nil {
		return err
	}
	l.Versions, l.After = true, q.query.Get("key-marker")
	marker := q.query.Get("version-id-marker")
	if marker != "" {
		if l.After == "" {
			return invalidArgument("a version-id-marker requires a key-marker")
		}
		if l.AfterVersion, err = parseVersion(l.vault, marker); err != nil {
			return err
		}
	}
	page, last, err := q.list(object.Open(l.vault), l, everyone)
	if err != nil {
		return err
	}
	var next string
	if last.Entry.Seq != 0 {
		next = versionID(l.vault, last.Entry.Seq)
	}
	return q.answer("ListVersionsResult", struct {
		objectsXML
		KeyMarker     keyText
		VersionMarker string  `xml:"VersionIdMarker"`
		NextKeyMarker keyText `xml:",omitempty"`
		NextVersion   string  `xml:"NextVersionIdMarker,omitempty"`
		entriesXML
	}{page.objectsXML, l.encode(l.After), marker, l.encode(last.Name), next, page.entriesXML})
}
