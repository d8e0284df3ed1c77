package s3

import (
	"bytes"
	"net/http"
)

const (
	// maxNodes bounds the elements and attributes of a document. It allows 10,000 parts, each with every kind of checksum.
	maxNodes = 160_000
	// nodeMemory is about what package xml keeps of an element or an attribute, besides its text.
	nodeMemory = 192
	// usualNode is the length of an element in the documents of SDKs. [request.readBody] has reserved enough for those.
	usualNode = 32
)

// admitXML reserves memory for a document that has many elements for its length, before they are built.
func (q *request) admitXML(text []byte) error {
	nodes := countNodes(text)
	if nodes > maxNodes {
		return refuse(http.StatusBadRequest, "MaxMessageLengthExceeded", "the document has %d elements and attributes, and the limit is %d", nodes, maxNodes)
	}
	if err := q.reserveIfLarge(nodeMemory * (nodes - len(text)/usualNode)); err != nil {
		return err
	}
	return q.r.Context().Err()
}

func (q *request) reserveIfLarge(n int) error {
	if n <= smallDocument {
		return nil
	}
	return q.caller.Reserve(int64(n))
}

// countNodes returns at least the number of elements and attributes. The value of an attribute is a quote after an equals sign.
func countNodes(text []byte) int {
	nodes := bytes.Count(text, []byte("<")) - bytes.Count(text, []byte("</"))
	var last byte
	for _, c := range text {
		isQuote := c == '"' || c == '\''
		if isQuote && last == '=' {
			nodes++
		}
		if c > ' ' {
			last = c
		}
	}
	return nodes
}

// echoMemory is what the escapes of a text take if an answer repeats it: up to six bytes each, in several copies.
func echoMemory(text string) (n int) {
	for i := range len(text) {
		switch text[i] {
		case '"', '\'', '&', '<', '>', '\t', '\n', '\r':
			n += 6 * 4
		}
	}
	return n
}
