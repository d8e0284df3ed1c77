package s3

import (
	"net/http"
	"strings"

	"graven/internal/server/s3/object"
)

type checksumXML struct {
	Checksum     *element
	ChecksumType string
}

type objectPartXML struct {
	PartNumber int
	Size       int64
	Checksum   *element
}

type objectPartsXML struct {
	PartsCount, PartNumberMarker, NextPartNumberMarker, MaxParts int
	IsTruncated                                                  bool
	Part                                                         []objectPartXML
}

func (q *request) getAttributes() error {
	v, err := q.read(q.bucket, q.key, q.query)
	if err != nil {
		return err
	}
	var result struct {
		ETag         string `xml:",omitempty"`
		Checksum     *checksumXML
		ObjectParts  *objectPartsXML
		StorageClass string `xml:",omitempty"`
		ObjectSize   *int64
	}
	for name := range strings.SplitSeq(strings.Join(q.r.Header.Values("X-Amz-Object-Attributes"), ","), ",") {
		switch strings.TrimSpace(name) {
		case "ETag":
			result.ETag = v.ETag
		case "Checksum":
			if sum := v.Checksum; sum.Algorithm != "" {
				result.Checksum = &checksumXML{checksumElement(sum), checksumType(sum)}
			}
		case "ObjectParts":
			if result.ObjectParts, err = partsOf(&v.Meta, q.r.Header); err != nil {
				return err
			}
		case "StorageClass":
			result.StorageClass = storageClass
		case "ObjectSize":
			result.ObjectSize = &v.Size
		default:
			return invalidArgument("x-amz-object-attributes must list some of ETag, Checksum, ObjectParts, StorageClass and ObjectSize, but has %.40q", name)
		}
	}
	if err := q.show(v, -1); err != nil {
		return err
	}
	q.setValidators(v.Info)
	return q.answer("GetObjectAttributesResponse", result)
}

// partsOf returns the page of an object's parts that the headers ask for, or nil if it was written in one request.
func partsOf(m *object.Meta, h http.Header) (x *objectPartsXML, err error) {
	if m.PartCount() == 0 {
		return nil, nil
	}
	x = &objectPartsXML{PartsCount: m.PartCount()}
	if x.MaxParts, err = parseNumber("x-amz-max-parts", h.Get("X-Amz-Max-Parts"), maxPage); err != nil {
		return nil, err
	}
	if text := h.Get("X-Amz-Part-Number-Marker"); text != "" {
		if x.PartNumberMarker, err = parseNumber("x-amz-part-number-marker", text, object.MaxParts); err != nil {
			return nil, err
		}
	}
	last := min(x.PartsCount, x.PartNumberMarker+x.MaxParts)
	for number := x.PartNumberMarker + 1; number <= last; number++ {
		_, size, _ := m.Part(number)
		x.Part, x.NextPartNumberMarker = append(x.Part, objectPartXML{number, size, checksumElement(m.PartChecksum(number))}), number
	}
	x.IsTruncated = last < x.PartsCount
	return x, nil
}
