package interop

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestS3Compared runs one script against Graven and versitygw. The replies must differ exactly as
// the table in testdata/versitygw.md says.
func TestS3Compared(t *testing.T) {
	t.Parallel()
	peer := startVersitygw(t)
	peer.createBucket(t, "main") // Graven starts with this vault
	until := time.Now().Add(24 * time.Hour).UTC().Truncate(time.Second)
	ours, theirs := runS3Script(t, startS3(t).s3Endpoint, until), runS3Script(t, peer.s3Endpoint, until)

	documented := documentedDifferences()
	for _, name := range ours.order {
		got := differenceOf(ours.outcomes[name], theirs.outcomes[name])
		t.Logf("%s: %v", name, ours.outcomes[name])
		if want := documented[name]; got != want {
			t.Errorf("%s: the difference between Graven and versitygw is %q, but testdata/versitygw.md has %q", name, got, want)
		}
		delete(documented, name)
	}
	for name := range documented {
		t.Errorf("testdata/versitygw.md lists %q, which is not a call of the script", name)
	}
}

// documentedDifferences returns the rows of the table: for each call, Graven's and versitygw's reply.
func documentedDifferences() map[string][2]string {
	table := string(sure(os.ReadFile("testdata/versitygw.md")))
	rows := map[string][2]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| ([^|]+) \\| `([^`]+)` \\| `([^`]+)` \\|").FindAllStringSubmatch(table, -1) {
		rows[m[1]] = [2]string{m[2], m[3]}
	}
	return rows
}

// An s3Outcome is what is compared of one reply: "status", some headers, and the body or its fields.
type s3Outcome map[string]string

// differenceOf describes what differs. If the status or the error code does, nothing else is named.
func differenceOf(a, b s3Outcome) [2]string {
	if a["status"] != b["status"] {
		return [2]string{a["status"], b["status"]}
	}
	both := maps.Clone(a)
	maps.Copy(both, b)
	var inA, inB []string
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if a[name] != b[name] {
			inA = append(inA, name+": "+cmp.Or(a[name], "none"))
			inB = append(inB, name+": "+cmp.Or(b[name], "none"))
		}
	}
	return [2]string{strings.Join(inA, "; "), strings.Join(inB, "; ")}
}

// An s3Run is one run of the script against one server.
type s3Run struct {
	s3Endpoint
	t        *testing.T
	until    time.Time // a retention date, equal for both servers
	order    []string
	outcomes map[string]s3Outcome
	aliases  map[string]string // names for the ids that the server chose
}

// do makes a call as s3Endpoint.call does, and records its outcome under a name.
func (s *s3Run) do(name, method, target, body string, header ...string) s3Reply {
	s.t.Helper()
	return s.record(name, s.call(s.t, method, target, body, header...))
}

// named gives an id that the server chose a name, by which later outcomes refer to it.
func (s *s3Run) named(name, id string) string {
	if id != "" {
		s.aliases[id] = name
	}
	return id
}

// comparedHeaders are compared in every successful reply.
var comparedHeaders = []string{
	"ETag", "Content-Range", "Content-Disposition", "Content-Encoding", "Content-Language", "X-Amz-Meta-Author",
	"X-Amz-Delete-Marker", "X-Amz-Object-Lock-Mode", "X-Amz-Object-Lock-Retain-Until-Date", "X-Amz-Object-Lock-Legal-Hold",
}

func (s *s3Run) record(name string, r s3Reply) s3Reply {
	s.t.Helper()
	if s.outcomes[name] != nil {
		s.t.Fatalf("two calls are named %q", name)
	}
	o := s3Outcome{"status": strings.TrimSpace(fmt.Sprint(r.status, " ", r.code()))}
	s.order, s.outcomes[name] = append(s.order, name), o
	if r.status >= 300 {
		return r
	}
	for _, header := range comparedHeaders {
		if value := r.header.Get(header); value != "" {
			o[strings.ToLower(header)] = s.normal(header, value)
		}
	}
	if r.header.Get("Last-Modified") != "" && r.header.Get("Accept-Ranges") != "" { // an object
		o["content"] = r.body
		if len(r.body) > 64 {
			o["content"] = sha256Hex(r.body)
		}
		o["content-length"], o["content-type"] = r.header.Get("Content-Length"), r.header.Get("Content-Type")
		o["version"] = s.aliases[r.version()]
		o["checksum"] = r.header.Get("X-Amz-Checksum-Crc32") + r.header.Get("X-Amz-Checksum-Sha256")
		return r
	}
	for path, values := range xmlFields(r.body) {
		if comparedField.MatchString(path) {
			for i, value := range values {
				values[i] = s.normal(path, value)
			}
			o[path] = strings.TrimSpace(strings.Join(values, " "))
		}
	}
	return r
}

// comparedField selects the fields of an XML reply that do not depend on the time or the owner.
var comparedField = regexp.MustCompile(`^((Contents|Version|DeleteMarker|Upload|Part|Deleted|Error)/` +
	`(Key|Size|ETag|VersionId|IsLatest|UploadId|PartNumber|Code|DeleteMarker)|CommonPrefixes/Prefix|Buckets/Bucket/Name|` +
	`IsTruncated|KeyCount|NextMarker|NextKeyMarker|ETag|Key|Status|Mode|RetainUntilDate|ObjectLockEnabled|Rule/.*)$`)

// normal removes the differences of form: ids get their names, and times one format.
func (s *s3Run) normal(field, value string) string {
	if at, err := time.Parse(time.RFC3339, value); err == nil {
		return fmt.Sprint("date+", at.Sub(s.until))
	}
	if strings.HasSuffix(field, "Id") {
		return cmp.Or(s.aliases[value], value)
	}
	return value
}

// xmlFields returns the texts of a document by their path below the root element, in order.
func xmlFields(document string) map[string][]string {
	fields := map[string][]string{}
	var path []string
	var text string
	decoder := xml.NewDecoder(strings.NewReader(document))
	for {
		token, err := decoder.Token()
		if err != nil {
			return fields
		}
		switch token := token.(type) {
		case xml.StartElement:
			path, text = append(path, token.Name.Local), ""
		case xml.CharData:
			text += string(token)
		case xml.EndElement:
			if name := strings.Join(path[1:], "/"); strings.TrimSpace(text) != "" {
				fields[name] = append(fields[name], text)
			}
			path, text = path[:len(path)-1], ""
		}
	}
}

// field returns the first text with that path in an XML reply, or "".
func (r s3Reply) field(path string) string { return cmp.Or(xmlFields(r.body)[path]...) }
