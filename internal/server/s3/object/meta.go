package object

import (
	"encoding/json"
	"fmt"

	"graven/internal/engine/base"
)

// Meta is what S3 knows about a value. It is stored as JSON, and is encrypted if the value is.
type Meta struct {
	V    int    `json:"v"`
	Size int64  `json:"size"` // of the plaintext, in bytes
	ETag string `json:"etag"` // without quotes
	// Headers are returned with the object, such as "content-type" and "x-amz-meta-owner". Their names are in lower case.
	Headers  map[string]string `json:"headers,omitempty"`
	Tags     map[string]string `json:"tags,omitempty"`
	Checksum Checksum          `json:"checksum,omitzero"`
	// Parts are the sizes of the parts of a multipart upload.
	Parts []Run `json:"parts,omitempty"`
	// PartChecksums are those of the parts, in base64, if Checksum has an algorithm and there are at most
	// [MaxPartChecksums].
	PartChecksums []string `json:"partChecksums,omitempty"`
}

// MaxPartChecksums keeps the metadata small enough to travel with its transaction.
const MaxPartChecksums = 1000

// PartChecksum returns the checksum of a part, counted from 1, or zero if it is not known.
func (m *Meta) PartChecksum(number int) Checksum {
	if number < 1 || number > len(m.PartChecksums) {
		return Checksum{}
	}
	return Checksum{m.Checksum.Algorithm, m.PartChecksums[number-1]}
}

// Checksum is the additional checksum that a client asked for.
type Checksum struct {
	Algorithm string `json:"algorithm"` // such as "CRC32"
	Value     string `json:"value"`     // in base64; a checksum of the parts' checksums ends with "-" and their number
}

// Run is Count consecutive parts of Size bytes each.
type Run struct {
	Size  int64 `json:"size"`
	Count int   `json:"count"`
}

// AddPart appends a part, and adds its size to that of the object.
func (m *Meta) AddPart(size int64) {
	if n := len(m.Parts); n == 0 || m.Parts[n-1].Size != size {
		m.Parts = append(m.Parts, Run{Size: size})
	}
	m.Parts[len(m.Parts)-1].Count++
	m.Size += size
}

// PartCount returns the number of parts, or 0 if the object was written in one request.
func (m *Meta) PartCount() (n int) {
	for _, run := range m.Parts {
		n += run.Count
	}
	return n
}

// Part returns the position of a part, counted from 1. An object that was written in one request has one part.
func (m *Meta) Part(number int) (offset, size int64, ok bool) {
	if len(m.Parts) == 0 {
		return 0, m.Size, number == 1
	}
	for _, run := range m.Parts {
		if number <= run.Count {
			return offset + int64(number-1)*run.Size, run.Size, number > 0
		}
		number, offset = number-run.Count, offset+int64(run.Count)*run.Size
	}
	return 0, 0, false
}

// Encode returns the stored form of version 1.
func (m Meta) Encode() []byte {
	m.V = 1
	text, _ := json.Marshal(m) // it has only strings and numbers
	return text
}

// ParseMeta reads what [Meta.Encode] writes. A later version is [base.ErrUnsupported].
func ParseMeta(text []byte) (m Meta, err error) {
	err = json.Unmarshal(text, &m)
	if m.V > 1 {
		return Meta{}, fmt.Errorf("%w: the object's metadata has version %d; upgrade Graven", base.ErrUnsupported, m.V)
	}
	left := m.Size
	valid := err == nil && m.V == 1 && m.Size >= 0 && m.ETag != ""
	for _, run := range m.Parts {
		valid = valid && run.Count > 0 && run.Count <= MaxParts && run.Size >= 0 && run.Size <= left/int64(run.Count)
		left -= run.Size * int64(run.Count)
	}
	if !valid || len(m.Parts) > 0 && left != 0 {
		return Meta{}, fmt.Errorf("%w: the object's metadata is not valid", base.ErrDamaged)
	}
	return m, nil
}

// MaxParts is the most parts that an object can have.
const MaxParts = 10000
