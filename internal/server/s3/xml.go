package s3

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
)

const namespace = "http://s3.amazonaws.com/doc/2006-03-01/"

// ownerXML names an account. Objects have no owners, so all get [everyone].
type ownerXML struct{ ID, DisplayName string }

var everyone = &ownerXML{"graven", "graven"}

// timeText formats a time as S3 does in XML and in the headers of Object Lock.
func timeText(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// modifiedText has whole seconds, so that it equals the header Last-Modified.
func modifiedText(t time.Time) string { return timeText(t.Truncate(time.Second)) }

// element is one whose name is not fixed, such as ChecksumCRC32.
type element struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

// checksumElement returns the element for a checksum, or nil if there is none.
func checksumElement(c object.Checksum) *element {
	if c.Algorithm == "" {
		return nil
	}
	return &element{xml.Name{Local: "Checksum" + c.Algorithm}, c.Value}
}

func sendXML(w http.ResponseWriter, status int, text []byte) {
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("Content-Length", strconv.Itoa(len(xml.Header)+len(text)))
	w.WriteHeader(status)
	_, _ = io.WriteString(w, xml.Header) // a client that has gone needs no answer
	_, _ = w.Write(text)
}

var namedEntities = strings.NewReplacer("&#34;", "&quot;", "&#39;", "&apos;")

// marshal encodes a document with the entities that S3 uses. Some clients match them as text.
func marshal(root xml.StartElement, document any) ([]byte, error) {
	var text strings.Builder
	err := xml.NewEncoder(&text).EncodeElement(document, root)
	return []byte(namedEntities.Replace(text.String())), err
}

// answer sends a document with the status 200. root names its outermost element. As in S3, only that declares the
// namespace, because clients such as s3cmd remove the declaration there and then expect plain names.
func (q *request) answer(root string, document any) error {
	declared := []xml.Attr{{Name: xml.Name{Local: "xmlns"}, Value: namespace}}
	switch text, err := marshal(xml.StartElement{Name: xml.Name{Local: root}, Attr: declared}, document); {
	case err != nil:
		return err
	case q.began:
		_, _ = q.w.Write(text)
	default:
		sendXML(q.w, http.StatusOK, text)
	}
	return nil
}

// keyText is a key in a document. Package xml would replace the characters that XML 1.0 lacks, which names another key.
type keyText string

// MarshalXML implements [xml.Marshaler]. As S3 does, it writes those characters as references.
func (k keyText) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	var text bytes.Buffer
	for _, r := range k {
		if r < ' ' || r == 0xfffe || r == 0xffff {
			fmt.Fprintf(&text, "&#x%x;", r)
		} else if err := xml.EscapeText(&text, []byte(string(r))); err != nil {
			return err
		}
	}
	return e.EncodeElement(struct {
		Text []byte `xml:",innerxml"`
	}{text.Bytes()}, start)
}

// keepAliveEvery is well below the 60 seconds after which AWS's SDKs give up on an answer.
const keepAliveEvery = 20 * time.Second

// keepAlive returns a function to call during long work. As S3 does, it sends white space now and then. From then on an
// error has the status 200, and no more headers can be set.
func (q *request) keepAlive() func() {
	last := q.now()
	return func() {
		now, text := q.now(), " "
		if now.Sub(last) < keepAliveEvery {
			return
		}
		if !q.began {
			q.w.Header().Set("Content-Type", "application/xml")
			q.began, text = true, xml.Header
		}
		last = now
		_, _ = io.WriteString(q.w, text) // if the client has gone, the request's context ends
		_ = http.NewResponseController(q.w).Flush()
	}
}

// ticking calls a function before each read.
type ticking struct {
	io.Reader
	tick func()
}

func (t ticking) Read(p []byte) (int, error) {
	t.tick()
	return t.Reader.Read(p)
}

// Limits of a request's document, in bytes.
const (
	smallDocument = 64 << 10
	largeDocument = 8 << 20 // 1,000 escaped keys, or 10,000 parts
)

// readBody reads a body that is not an object.
func (q *request) readBody(limit int64) ([]byte, error) {
	body := sigv4.BodyOf(q.r)
	tooLong := refuse(http.StatusBadRequest, "MaxMessageLengthExceeded", "the body of this request can have at most %d bytes", limit)
	size := body.Size()
	if size > limit {
		return nil, tooLong
	}
	if size < 0 {
		size = limit
	}
	if size > smallDocument {
		if err := q.caller.Reserve(4 * size); err != nil {
			return nil, err
		}
	}
	text, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err == nil && int64(len(text)) > limit {
		err = tooLong
	}
	return text, err
}

// skipBody verifies a body that has no meaning.
func (q *request) skipBody() error {
	_, err := q.readBody(smallDocument)
	return err
}

// readXML reads the request's document.
func (q *request) readXML(limit int64, document any) error {
	text, err := q.readBody(limit)
	if err != nil {
		return err
	}
	if err := q.admitXML(text); err != nil {
		return err
	}
	if err := xml.Unmarshal(text, document); err != nil {
		return malformedXML("the body is not a valid document for %s: %.200s", q.name, strings.TrimPrefix(err.Error(), "xml: "))
	}
	return nil
}
