package sigv4

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"strconv"
	"strings"
)

// maxTrailer bounds what follows the last chunk, in bytes.
const maxTrailer = 1024

// chunkReader decodes the encoding aws-chunked:
//
//	SIZE[;chunk-signature=HEX] CRLF DATA CRLF     any number of times
//	0[;chunk-signature=HEX] CRLF
//	[NAME:CHECKSUM CRLF [x-amz-trailer-signature:HEX CRLF]]
//	CRLF
//
// It passes data on at once, and verifies a chunk's signature when it has read past that chunk.
type chunkReader struct {
	in      *bufio.Reader
	chain   *chain    // nil if the chunks are not signed
	trailer Algorithm // of the announced trailer; empty if there is none

	number int    // of the current chunk, from 1
	left   uint64 // bytes of its data that were not read yet
	sent   [sha256.Size]byte

	checksum Checksum // from the trailer, once Read has returned io.EOF
}

// chain verifies signatures that each cover the one before, beginning with that of the request.
type chain struct {
	of       *Signature
	mac      hash.Hash
	data     hash.Hash // of the current chunk or the trailer
	previous [sha256.Size]byte
	text     []byte // scratch space
}

func newChain(s *Signature) *chain {
	return &chain{of: s, mac: hmac.New(sha256.New, s.key), data: sha256.New(), previous: s.Sum}
}

// next reports whether sent is the signature of the data so far, and begins the next link.
func (c *chain) next(sent [sha256.Size]byte, trailer bool) bool {
	kind, between := algorithm+"-PAYLOAD", "\n"+emptyHash+"\n"
	if trailer {
		kind, between = algorithm+"-TRAILER", "\n"
	}
	c.text = append(hex.AppendEncode(appendLines(c.text[:0], kind, c.of.stamp, c.of.scope), c.previous[:]), between...)
	c.text = hex.AppendEncode(c.text, c.data.Sum(c.previous[:0]))
	c.data.Reset()
	c.mac.Reset()
	c.mac.Write(c.text)
	return hmac.Equal(c.mac.Sum(c.previous[:0]), sent[:])
}

// Read must not be called again after it has returned an error or io.EOF.
func (c *chunkReader) Read(p []byte) (int, error) {
	if c.left == 0 {
		if err := c.advance(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(p[:min(uint64(len(p)), c.left)])
	if c.left -= uint64(n); c.chain != nil {
		c.chain.data.Write(p[:n])
	}
	return n, truncated(err)
}

// advance ends the current chunk and begins the next. It returns io.EOF after a valid end.
func (c *chunkReader) advance() error {
	if c.number > 0 {
		if rest, err := c.line(); err != nil {
			return err
		} else if rest != "" {
			return badRequest("IncompleteBody", "chunk %d does not have its declared size", c.number)
		}
		if err := c.verify(); err != nil {
			return err
		}
	}
	c.number++
	line, err := c.line()
	if err != nil {
		return err
	}
	size, sum, signed := strings.Cut(line, ";chunk-signature=")
	if c.left, err = strconv.ParseUint(size, 16, 63); err != nil {
		return badRequest("IncompleteBody", "chunk %d does not begin with its size in hex digits", c.number)
	}
	var ok bool
	if c.sent, ok = parseSum(sum); c.chain != nil && !ok {
		return forbidden("SignatureDoesNotMatch", "chunk %d has no signature of 64 hex digits", c.number)
	}
	if c.chain == nil && signed {
		return badRequest("InvalidRequest", "chunk %d has a signature, but x-amz-content-sha256 is %s", c.number, unsignedTrailer)
	}
	if c.left > 0 {
		return nil
	}
	if err := c.verify(); err != nil {
		return err
	}
	return c.end()
}

func (c *chunkReader) verify() error {
	if c.chain != nil && !c.chain.next(c.sent, false) {
		return forbidden("SignatureDoesNotMatch", "the signature of chunk %d does not match", c.number)
	}
	return nil
}

func (c *chunkReader) line() (string, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return "", truncated(err)
	}
	line, ok := bytes.CutSuffix(line, []byte("\r\n"))
	if !ok {
		return "", badRequest("IncompleteBody", "the framing of chunk %d is malformed: expected a line that ends with CRLF", c.number)
	}
	return string(line), nil
}

// end reads all that follows the last chunk. It returns io.EOF if that is valid.
func (c *chunkReader) end() error {
	rest, err := io.ReadAll(io.LimitReader(c.in, maxTrailer+1))
	switch {
	case err != nil:
		return truncated(err)
	case len(rest) > maxTrailer:
		return badRequest("MalformedTrailerError", "more than %d bytes follow the last chunk", maxTrailer)
	case string(rest) != "\r\n" && !bytes.HasSuffix(rest, []byte("\n\r\n")):
		return truncated(io.EOF)
	}
	// SDKs differ in their line ends and empty lines here.
	lines := strings.FieldsFunc(string(rest), func(r rune) bool { return r == '\r' || r == '\n' })
	if c.trailer == "" {
		if len(lines) > 0 {
			return badRequest("MalformedTrailerError", "the body has a trailer, but the header x-amz-trailer announces none")
		}
		return io.EOF
	}
	expected := []string{c.trailer.Header()}
	if c.chain != nil {
		expected = append(expected, "x-amz-trailer-signature")
	}
	var values []string
	for i, line := range lines {
		if name, value, _ := strings.Cut(line, ":"); i < len(expected) && strings.EqualFold(name, expected[i]) {
			values = append(values, strings.TrimSpace(value))
		}
	}
	if len(lines) != len(expected) || len(values) != len(expected) {
		return badRequest("MalformedTrailerError", "the trailer must consist of %s", strings.Join(expected, " and "))
	}
	if c.chain != nil {
		c.chain.data.Write([]byte(expected[0] + ":" + values[0] + "\n"))
		if sent, ok := parseSum(values[1]); !ok || !c.chain.next(sent, true) {
			return forbidden("SignatureDoesNotMatch", "the signature of the trailer does not match")
		}
	}
	if c.checksum, err = parseChecksum(c.trailer, values[0]); err != nil {
		return err
	}
	return io.EOF
}

// truncated turns the end of the input, where more was expected, into an [*Error].
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return badRequest("IncompleteBody", "the body ended early; nothing was stored")
	}
	return err
}
