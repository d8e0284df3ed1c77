package relp

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/testkit/hostile"
)

func newBuffers() *buffers { return &buffers{memory: &memory{byClient: map[string]int{}}} }

var frameHead = regexp.MustCompile(`^(\d{1,32}) ([^ \n]*) (\d{1,32})([ \n])`)

// plainFrame reads a frame by the grammar.
func plainFrame(text string) (command, data, rest string, ok bool) {
	m := frameHead.FindStringSubmatch(text)
	if m == nil {
		return "", "", "", false
	}
	number, _ := strconv.Atoi(m[1]) // one that is too large becomes the largest
	length, _ := strconv.Atoi(m[3])
	switch rest = text[len(m[0]):]; {
	case number >= 1<<30, len(m[2]) > 32:
	case m[4] == "\n":
		return m[2], "", rest, length == 0
	case length < len(rest):
		return m[2], rest[:length], rest[length+1:], rest[length] == '\n'
	}
	return "", "", "", false
}

func plainLine(message string) string {
	message = strings.TrimSuffix(message, "\n")
	var compact bytes.Buffer
	if strings.Contains(message, "\n") && json.Compact(&compact, []byte(message)) == nil {
		message = compact.String()
	}
	return strings.ReplaceAll(message, "\n", "#012") + "\n"
}

func FuzzFrame(f *testing.F) {
	f.Add(frames("one", "", "two\nlines\n", "{\n\"a\": 1}", "{\n\"a\": "))
	f.Add("1 syslog 16000000 cut")
	f.Fuzz(func(t *testing.T, text string) {
		in, b, most := bufio.NewReader(strings.NewReader(text)), newBuffers(), 12*len(text)+16<<10
		var body []byte
		for lines := ""; ; {
			got, err := readFrame(in, b)
			command, data, rest, ok := plainFrame(text)
			if ok != (err == nil) || b.held > most {
				t.Fatalf("%q gives %v, and holds %d bytes", text, err, b.held)
			}
			if !ok {
				return
			}
			if command == "syslog" {
				body, err = appendLine(body, got.data, b)
				lines += plainLine(data)
			}
			if err != nil || got.command != command || string(body) != lines {
				t.Fatalf("%q gives %s and %q, expected %q: %v", text, got.command, body, lines, err)
			}
			text = rest
		}
	})
}

func TestMessagesAreCounted(t *testing.T) {
	const size = 1 << 20
	for name, message := range hostile.Patterns(size, "«a»", "«\n»", "[«0,\n»0]", "«[\n»", "«\xff»") {
		in, b := bufio.NewReader(strings.NewReader(frames(string(message)))), newBuffers()
		var err error
		taken := hostile.Allocated(func() {
			for err == nil {
				var f frame
				if f, err = readFrame(in, b); f.command == "syslog" {
					_, err = appendLine(nil, f.data, b)
				}
			}
		})
		if !errors.Is(err, io.EOF) || b.held > 6*size || taken > int64(b.held+3*size) {
			t.Errorf("%q: %d bytes are counted, and %d taken: %v", name, b.held, taken, err)
		}
	}
}

func TestConnectionsShareTheMemoryOfTheirClient(t *testing.T) {
	first := newBuffers()
	read := func(client string) error {
		_, err := readFrame(bufio.NewReader(strings.NewReader("2 syslog 1 x\n")), &buffers{memory: first.memory, client: client})
		return err
	}
	if err := errors.Join(first.take(clientMemory), read("other")); err != nil {
		t.Fatal(err)
	}
	if err := read(first.client); !errors.Is(err, errMemory) {
		t.Errorf("a second connection gets %v", err)
	}
	first.release()
	if err := read(first.client); err != nil {
		t.Error(err)
	}
}

// openSession sends text after the command open. The channel gets the error of the session.
func openSession(t *testing.T, shared *memory, revoked *atomic.Bool, text string) chan error {
	certificates, roots := selfSigned(t)
	r := &Listener{Path: "/", TLS: &tls.Config{Certificates: certificates, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: roots}}
	r.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(map[bool]int{false: http.StatusOK, true: http.StatusUnauthorized}[revoked.Load()])
	})
	near, far := net.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- r.session(t.Context(), far, shared) }()
	conn := tls.Client(near, &tls.Config{RootCAs: roots, Certificates: certificates, ServerName: "127.0.0.1"})
	if _, err := io.WriteString(conn, "1 open 0\n"+text); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, conn) }() // until the session ends
	return ended
}

func TestAStalledFrameGivesItsMemoryBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := newBuffers().memory
		err := <-openSession(t, shared, new(atomic.Bool), "2 syslog 1000 the start")
		if !errors.Is(err, os.ErrDeadlineExceeded) || shared.total != 0 {
			t.Errorf("%d bytes are counted after %v", shared.total, err)
		}
	})
}

func TestAnIdleSessionEndsWithItsGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var revoked atomic.Bool
		ended := openSession(t, newBuffers().memory, &revoked, "2 syslog 1 x\n")
		time.Sleep(2 * wholeFrame)
		if len(ended) > 0 {
			t.Fatal(<-ended)
		}
		revoked.Store(true)
		time.Sleep(recheckEvery + time.Second)
		if len(ended) == 0 {
			t.Error("the session is still open")
		}
	})
}
