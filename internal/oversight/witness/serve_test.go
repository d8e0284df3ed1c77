package witness

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// serving answers for a witness until the test ends.
func serving(t testing.TB, w *Witness) *httptest.Server {
	s := httptest.NewServer(w.Handler())
	t.Cleanup(s.Close)
	return s
}

// do returns the status, the type and the body of an answer.
func do(t testing.TB, method, url string, body io.Reader) (status int, kind, text string) {
	t.Helper()
	r, err := http.NewRequest(method, url, body)
	check(t, err)
	a, err := http.DefaultClient.Do(r)
	check(t, err)
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	check(t, err)
	return a.StatusCode, a.Header.Get("Content-Type"), string(b)
}

// TestHTTP: what goes over the wire, byte by byte.
func TestHTTP(t *testing.T) {
	w, a := open(t, fsx.NewMem(), noon(), "a.example/log"), newHistory(t, "a.example/log", 20, 20, "")
	s := serving(t, w)
	const plain = "text/plain; charset=utf-8"
	monitored := fmt.Sprintf("%s/%x/checkpoint", s.URL, sha256.Sum256([]byte("a.example/log")))
	if status, _, _ := do(t, "GET", monitored, nil); status != 404 {
		t.Errorf("before the first checkpoint monitors get %d", status)
	}
	status, kind, lines := do(t, "POST", s.URL+"/add-checkpoint", bytes.NewReader(a.body(0, 7)))
	if status != 200 || kind != plain {
		t.Fatalf("%d, %s: %s", status, kind, lines)
	}
	cosigned(t, w, []byte(lines), a.head(7))
	if status, kind, note := do(t, "GET", monitored, nil); status != 200 || kind != plain || note != string(a.note(7))+lines {
		t.Errorf("monitors get %d, %s: %s", status, kind, note)
	}
	if status, kind, text := do(t, "POST", s.URL+"/add-checkpoint", bytes.NewReader(a.body(0, 9))); status != 409 || kind != "text/x.tlog.size" || text != "7\n" {
		t.Errorf("who is behind gets %d, %s: %q", status, kind, text)
	}
	for _, c := range []struct {
		method, path string
		body         string
		want         int
	}{
		{"POST", "/add-checkpoint", "", 400},
		{"POST", "/add-checkpoint", strings.Repeat("x", tlog.MaxSubmission+1), 400},
		{"POST", "/add-checkpoint", string(newHistory(t, "b.example/log", 1, 1, "").body(0, 1)), 404},
		{"POST", "/add-checkpoint", strings.Replace(string(a.body(7, 9)), "\n9\n", "\n8\n", 1), 403},
		{"POST", "/add-checkpoint", strings.Replace(string(a.body(7, 9)), "old 7", "old 9", 1), 409},
		{"POST", "/add-checkpoint", string(tlog.Submission{Old: 7, Note: a.note(9)}.Encode()), 422},
		{"POST", "/sign-subtree", "", 400},
		{"GET", "/add-checkpoint", "", 405},
		{"GET", "/a.example/checkpoint", "", 404},
		{"GET", "/livez", "", 200},
	} {
		if status, _, text := do(t, c.method, s.URL+c.path, strings.NewReader(c.body)); status != c.want {
			t.Errorf("%s %s %.40q: %d, %s, wanted %d", c.method, c.path, c.body, status, text, c.want)
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(w)
	families, err := registry.Gather()
	check(t, err)
	text := fmt.Sprint(families)
	for _, want := range []string{`name:"code" value:"422"`, "graven_witness_log_records", `value:"a.example/log"`, "graven_witness_log_forked"} {
		if !strings.Contains(strings.ReplaceAll(text, "  ", " "), want) {
			t.Errorf("the metrics lack %s: %s", want, text)
		}
	}
}

// TestSlowClients: who sends half of a request, also of a long one, keeps nobody else from an answer.
func TestSlowClients(t *testing.T) {
	w, a := open(t, fsx.NewMem(), noon(), "a.example/log"), newHistory(t, "a.example/log", 20, 20, "")
	s := serving(t, w)
	for range longBodies + 10 {
		c, err := net.Dial("tcp", strings.TrimPrefix(s.URL, "http://"))
		check(t, err)
		defer c.Close()
		_, err = fmt.Fprintf(c, "POST /add-checkpoint HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 2*shortBody, strings.Repeat("x", shortBody))
		check(t, err)
		if len(w.long) == longBodies {
			break
		}
	}
	status, _, lines := do(t, "POST", s.URL+"/add-checkpoint", bytes.NewReader(a.body(0, 7)))
	if status != 200 {
		t.Errorf("%d: %s", status, lines)
	}
}

// TestLongBodies: when there is no room for long requests they are refused, and taken again later.
func TestLongBodies(t *testing.T) {
	w, a := open(t, fsx.NewMem(), noon(), "a.example/log"), newHistory(t, "a.example/log", 20, 20, "")
	s := serving(t, w)
	var many []byte
	cosigner, err := proof.NewCosigner(key(t, "other.example/w", proof.TypeMLDSA44).SKey)
	check(t, err)
	sig, err := cosigner.Sign(a.head(7), 1)
	check(t, err)
	for range 16 { // C2SP wants so many to be taken
		many = append(many, sig.Line()...)
	}
	body := append(a.body(0, 7), many...)
	for range longBodies {
		w.long <- struct{}{}
	}
	if status, _, text := do(t, "POST", s.URL+"/add-checkpoint", bytes.NewReader(body)); status != 503 {
		t.Errorf("without room: %d, %s", status, text)
	}
	<-w.long
	if status, _, text := do(t, "POST", s.URL+"/add-checkpoint", bytes.NewReader(body)); status != 200 {
		t.Errorf("with room: %d, %s", status, text)
	}
	if n := len(w.long); n != longBodies-1 {
		t.Errorf("%d places are taken", n)
	}
}

// FuzzAddCheckpoint: whatever comes, the answer is one that C2SP has, and only what the log has signed is cosigned.
func FuzzAddCheckpoint(f *testing.F) {
	a := newHistory(f, "a.example/log", 20, 20, "")
	for _, body := range [][]byte{nil, a.body(0, 5), a.body(0, 0), a.body(5, 9), a.body(9, 9), newHistory(f, "a.example/log", 20, 0, " other").body(5, 9), []byte("old 0\n\na.example/log\n0\n")} {
		f.Add(body)
	}
	w := open(f, fsx.NewMem(), noon(), "a.example/log")
	handler := w.Handler()
	f.Fuzz(func(t *testing.T, body []byte) {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest("POST", "/add-checkpoint", bytes.NewReader(body)))
		switch answer.Code {
		case 400, 403, 404, 422:
		case 409:
			line, err := bufio.NewReader(answer.Body).ReadBytes('\n')
			if _, bad := tlog.ParseSize(bytes.TrimSuffix(line, []byte("\n"))); err != nil || bad != nil {
				t.Errorf("409 with %q", line)
			}
		case 200:
			s, err := tlog.ParseSubmission(body)
			check(t, err)
			head, _, err := proof.OpenForeign(s.Note, w.logs["a.example/log"].keys...)
			if err != nil || head.Root != a.roots[head.Size] {
				t.Errorf("cosigned was %v: %v", head, err)
			}
		default:
			t.Errorf("%d: %s", answer.Code, answer.Body)
		}
	})
}
