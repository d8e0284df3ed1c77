package interop

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"
)

// curl runs curl with the token in a file, and returns the status and the answer.
func curl(t *testing.T, s *serving, args ...string) (status, answer string) {
	t.Helper()
	header := filepath.Join(t.TempDir(), "header")
	if err := os.WriteFile(header, []byte("Authorization: Bearer "+s.token), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "curl", append([]string{"-sS", "--max-time", "30", "-H", "@" + header, "-w", "%{stderr}%{http_code}"}, args...)...)
	var out, told bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &told
	if err := cmd.Run(); err != nil {
		t.Fatalf("curl: %v: %s", err, &told)
	}
	return told.String(), out.String()
}

// TestCurl does with curl and JSON what TestGRPC does.
func TestCurl(t *testing.T) {
	if os.Getenv("GRAVEN_NO_CURL") != "" {
		t.Skip("GRAVEN_NO_CURL is set")
	}
	if _, err := exec.LookPath("curl"); err != nil {
		t.Fatalf("%v; set GRAVEN_NO_CURL to do without", err)
	}
	call := func(method, body, wanted string, into any) {
		t.Helper()
		status, answer := curl(t, shared, "-H", "Content-Type: application/json", "-d", body, shared.url+"/"+method)
		if err := json.Unmarshal([]byte(answer), into); err != nil || status != wanted {
			t.Fatalf("%s %s: status %s, wanted %s: %v: %s", method, body, status, wanted, err, answer)
		}
	}
	const api = "graven.v1.LedgerService/"
	const commit = `{"vault":"main","id":"curl-1","prove":true,"ops":[{"put":{"key":"curl/a","text":"one","if":{"absent":true}}},{"put":{"key":"curl/b","bytes":"AP8="}}]}`
	var receipt, again struct {
		Seq      string // 64-bit numbers are text in the JSON of protobuf
		Size     string
		Replayed bool
		Proof    string
	}
	call(api+"Commit", commit, "200", &receipt)
	if call(api+"Commit", commit, "200", &again); !again.Replayed || again.Seq != receipt.Seq {
		t.Errorf("the same request again: %+v", again)
	}
	var got struct {
		Value []byte
		Entry struct{ Seq string }
	}
	if call(api+"Get", `{"vault":"main","key":"curl/b"}`, "200", &got); string(got.Value) != "\x00\xff" || got.Entry.Seq != receipt.Seq {
		t.Errorf("%+v", got)
	}
	var listed struct{ Entries []struct{ Key string } }
	if call(api+"List", `{"vault":"main","prefix":"curl/"}`, "200", &listed); len(listed.Entries) != 2 || listed.Entries[0].Key != "curl/a" {
		t.Errorf("%+v", listed)
	}
	var records struct{ Records []string }
	call(api+"ListRecords", fmt.Sprintf(`{"vault":"main","from":%q,"limit":1}`, receipt.Seq), "200", &records)
	var proved struct{ Proof string }
	call(api+"Prove", fmt.Sprintf(`{"vault":"main","subject":"record:%s","cosigned":true}`, receipt.Seq), "200", &proved)
	if len(records.Records) != 1 {
		t.Fatalf("%+v", records)
	}
	if err := torchwood.VerifyProof(policy(t, shared), tlog.RecordHash([]byte(records.Records[0])), []byte(proved.Proof)); err != nil {
		t.Error(err)
	}
	var health struct{ Status string }
	if call("grpc.health.v1.Health/Check", `{}`, "200", &health); health.Status != "SERVING" {
		t.Errorf("%+v", health)
	}
	for _, e := range []struct{ method, body, status, code, says string }{
		{"Get", `{"vault":"main","key":"no/such"}`, "404", "not_found", "no/such"},
		{"Get", `{"vault":"main"}`, "400", "invalid_argument", "expected a key"},
		{"Get", `{"vault":"main","kee":"a"}`, "400", "invalid_argument", "kee"},
		{"Commit", `{"vault":"main","ops":[{"put":{"key":"curl/a","text":"w","if":{"absent":true}}}]}`, "400", "failed_precondition", "curl/a"},
		{"Prove", `{"vault":"main","subject":"record:99999999"}`, "404", "not_found", "99999999"},
	} {
		var said struct{ Code, Message string }
		if call(api+e.method, e.body, e.status, &said); said.Code != e.code || !strings.Contains(said.Message, e.says) {
			t.Errorf("%s %s: %+v, wanted %s and %q", e.method, e.body, said, e.code, e.says)
		}
	}

	// A stream of the server has a frame around each message: a byte of flags, four of length.
	request := fmt.Appendf(nil, `{"vault":"main","from":%q}`, receipt.Seq)
	file := filepath.Join(t.TempDir(), "request")
	if err := os.WriteFile(file, frame(0, request), 0o600); err != nil {
		t.Fatal(err)
	}
	status, answer := curl(t, shared, "-H", "Content-Type: application/connect+json", "-H", "Connect-Timeout-Ms: 300", "--data-binary", "@"+file, shared.url+"/"+api+"Follow")
	frames := framesOf(t, []byte(answer))
	if status != "200" || len(frames) < 2 {
		t.Fatalf("status %s, %d frames: %s", status, len(frames), answer)
	}
	var followed struct{ Records []string }
	if err := json.Unmarshal(frames[0].body, &followed); err != nil || len(followed.Records) == 0 || followed.Records[0] != records.Records[0] {
		t.Errorf("%.300s: %v", frames[0].body, err)
	}
	if last := frames[len(frames)-1]; last.flags != 2 || !bytes.Contains(last.body, []byte("deadline_exceeded")) {
		t.Errorf("the stream ended with %d %s", last.flags, last.body)
	}
}

type framed struct {
	flags byte
	body  []byte
}

func frame(flags byte, body []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(body))), body...)
}

func framesOf(t *testing.T, b []byte) (list []framed) {
	t.Helper()
	for len(b) > 0 {
		if len(b) < 5 || uint64(len(b)) < 5+uint64(binary.BigEndian.Uint32(b[1:])) {
			t.Fatalf("a frame is cut off: %s", base64.StdEncoding.EncodeToString(b[:min(len(b), 100)]))
		}
		end := 5 + int(binary.BigEndian.Uint32(b[1:]))
		list = append(list, framed{b[0], b[5:end]})
		b = b[end:]
	}
	return list
}
