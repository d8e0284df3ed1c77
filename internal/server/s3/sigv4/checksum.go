package sigv4

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// Algorithm is a checksum algorithm, by its name in S3.
type Algorithm string

// The supported algorithms.
const (
	CRC32     Algorithm = "CRC32"
	CRC32C    Algorithm = "CRC32C"
	CRC64NVME Algorithm = "CRC64NVME"
	SHA1      Algorithm = "SHA1"
	SHA256    Algorithm = "SHA256"
)

const checksumPrefix = "x-amz-checksum-"

// nvmeTable is for the CRC-64 of the NVM Express specification. The polynomial is in reversed form.
var nvmeTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x9a6c9329ac4bc9b5) })

// ParseAlgorithm returns the algorithm with a name, in upper or lower case.
func ParseAlgorithm(name string) (Algorithm, error) {
	switch a := Algorithm(strings.ToUpper(name)); a {
	case CRC32, CRC32C, CRC64NVME, SHA1, SHA256:
		return a, nil
	}
	return "", badRequest("InvalidRequest", "checksum algorithm %.40q: expected CRC32, CRC32C, CRC64NVME, SHA1 or SHA256", name)
}

// Header returns the name of the header that carries such a checksum, in lower case.
func (a Algorithm) Header() string { return checksumPrefix + strings.ToLower(string(a)) }

// New returns a hash that computes the checksum, or nil if the algorithm is not supported.
func (a Algorithm) New() hash.Hash {
	switch a {
	case CRC32:
		return crc32.NewIEEE()
	case CRC32C:
		return crc32.New(crc32.MakeTable(crc32.Castagnoli))
	case CRC64NVME:
		return crc64.New(nvmeTable())
	case SHA1:
		return sha1.New()
	case SHA256:
		return sha256.New()
	}
	return nil
}

// Checksum is a checksum with its algorithm. The zero value stands for none.
type Checksum struct {
	Algorithm Algorithm
	Sum       []byte
}

// String returns the sum in base64, as S3 writes it.
func (c Checksum) String() string { return base64.StdEncoding.EncodeToString(c.Sum) }

func parseChecksum(a Algorithm, text string) (Checksum, error) {
	sum, err := base64.StdEncoding.Strict().DecodeString(text)
	if size := a.New().Size(); err != nil || len(sum) != size {
		return Checksum{}, badRequest("InvalidRequest", "%s %.100q: expected %d bytes in base64", a.Header(), text, size)
	}
	return Checksum{a, sum}, nil
}

// HeaderChecksum returns the checksum in a request's x-amz-checksum header, or zero if it has none. It
// ignores a count of parts after the sum, as in "NSRBwg==-3".
func HeaderChecksum(h http.Header) (found Checksum, err error) {
	for name, values := range h {
		if !hasPrefixFold(name, checksumPrefix) {
			continue
		}
		name = strings.ToLower(name[len(checksumPrefix):])
		if name == "algorithm" || name == "mode" || name == "type" {
			continue
		}
		if found.Algorithm != "" || len(values) != 1 {
			return Checksum{}, errTwoChecksums()
		}
		a, err := ParseAlgorithm(name)
		if err != nil {
			return Checksum{}, err
		}
		text := values[0]
		if sum, parts, ok := strings.Cut(text, "-"); ok {
			if _, err := strconv.ParseUint(parts, 10, 16); err == nil {
				text = sum
			}
		}
		if found, err = parseChecksum(a, text); err != nil {
			return Checksum{}, err
		}
	}
	return found, nil
}

func errTwoChecksums() error {
	return badRequest("InvalidRequest", "the request has more than one x-amz-checksum header or trailer; send only one")
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}
