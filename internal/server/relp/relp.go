// Package relp takes events from rsyslog, over its Reliable Event Logging Protocol (https://www.rsyslog.com/doc/relp.html).
//
// It has no rules of its own. The messages that have arrived on a connection become one request to an event route of an HTTP
// handler, with the connection's client certificate. They are acknowledged after its success. After a failure the connection is
// closed, because rsyslog drops a message that is refused, and sends one again that was not answered. Warnings about
// a request follow the code 200 in the acknowledgement of its last message. One of them names the messages that the stream has
// left out for good, because any other answer could make rsyslog repeat the stored ones.
package relp

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"graven/internal/format/record/events"
)

const (
	// patience is how long a client may take for its handshake, and to read an answer.
	patience = 30 * time.Second
	// wholeFrame is how long a frame may take to arrive. It holds memory meanwhile.
	wholeFrame = 4 * patience
	// recheckEvery is how often the rights of an idle client are checked.
	recheckEvery = 10 * time.Second
	// A request waits so long for more messages, unless it has so many, or so many bytes.
	linger, enoughMessages, enoughBytes = 10 * time.Millisecond, 128, 1 << 20
)

// Listener passes messages on to one stream.
type Listener struct {
	Handler http.Handler
	Path    string      // of the stream, such as /events/main/syslog
	TLS     *tls.Config // it must verify client certificates
	Logger  *slog.Logger

	failures rate.Sometimes
}

// Serve answers the connections of l until ctx ends. It then closes them and l, and waits for their requests.
func (r *Listener) Serve(ctx context.Context, l net.Listener) {
	r.failures.Interval = 10 * time.Second
	shared := &memory{byClient: map[string]int{}}
	var sessions sync.WaitGroup
	defer sessions.Wait()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })() // Accept then fails
	for ctx.Err() == nil {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as too many open files
			time.Sleep(100 * time.Millisecond)
			continue
		}
		sessions.Go(func() {
			if err := r.session(ctx, conn, shared); err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
				r.failures.Do(func() { r.Logger.Warn("closed a RELP connection", "from", conn.RemoteAddr().String(), "err", err) })
			}
		})
	}
}

func (r *Listener) session(ctx context.Context, plain net.Conn, shared *memory) error {
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { _ = plain.Close() })() // the client repeats what is not acknowledged
	conn := tls.Server(plain, r.TLS)
	_ = conn.SetDeadline(time.Now().Add(patience)) // it fails only on a closed connection
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	if len(conn.ConnectionState().VerifiedChains) == 0 {
		return errors.New("the client has shown no certificate")
	}
	in := bufio.NewReader(conn)
	open, err := readFrame(in, nil)
	if err != nil {
		return err
	}
	if open.command != "open" {
		return fmt.Errorf("%w: expected the command open", errFrame)
	}
	if _, err := r.post(ctx, conn, nil); err != nil { // a refused open loses no message
		return errors.Join(err, answer(conn, appendResponse(nil, open.number, fmt.Sprintf("500 %.200s", err))))
	}
	if err := answer(conn, appendResponse(nil, open.number, "200 OK\nrelp_version=0\nrelp_software=graven\ncommands=syslog")); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Time{})
	b := &buffers{memory: shared, client: string(conn.ConnectionState().PeerCertificates[0].Raw)}
	defer b.release()
	return r.relay(ctx, conn, in, b)
}

func answer(conn net.Conn, text []byte) error {
	_ = conn.SetWriteDeadline(time.Now().Add(patience)) // it fails only on a closed connection
	_, err := conn.Write(text)
	return err
}

// relay passes on the messages of an open session.
func (r *Listener) relay(ctx context.Context, conn *tls.Conn, in *bufio.Reader, b *buffers) error {
	for {
		b.release()
		if err := r.awaitFrame(ctx, conn, in); err != nil {
			return err
		}
		body, numbers, f, err := gather(conn, in, b)
		if err != nil { // the client repeats the messages before it
			return err
		}
		var answers []byte
		if len(body) > 0 {
			warnings, err := r.post(ctx, conn, body)
			if err != nil {
				return err
			}
			answers = acknowledge(numbers, warnings)
		}
		switch f.command {
		case "syslog":
			if err := answer(conn, answers); err != nil {
				return err
			}
		case "close":
			return answer(conn, append(appendResponse(answers, f.number, ""), "0 serverclose 0\n"...))
		default:
			return errors.Join(answer(conn, answers), fmt.Errorf("%w: the command %q is unknown", errFrame, f.command))
		}
	}
}

// acknowledge returns the answers to stored messages. The text after the code may have 80 bytes, so the warnings follow it in
// full as the answer's data.
func acknowledge(numbers []int, warnings []string) (answers []byte) {
	for i, number := range numbers {
		text := "200 OK"
		if i == len(numbers)-1 && len(warnings) > 0 {
			summary := "OK, but " + warnings[0]
			text = "200 " + strings.ToValidUTF8(summary[:min(len(summary), 79)], "") + "\n" + strings.Join(warnings, "\n")
		}
		answers = appendResponse(answers, number, text)
	}
	return answers
}

// awaitFrame waits until a frame begins. It fails if the client loses its access meanwhile.
func (r *Listener) awaitFrame(ctx context.Context, conn *tls.Conn, in *bufio.Reader) error {
	for {
		if err := peekBy(conn, in, time.Now().Add(recheckEvery)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if _, err := r.post(ctx, conn, nil); err != nil {
			return err
		}
	}
}

// gather reads the messages of one request, and returns them as lines, with their numbers and the last frame.
func gather(conn net.Conn, in *bufio.Reader, b *buffers) (body []byte, numbers []int, f frame, err error) {
	f, err = readFrame(in, b)
	until := time.Now().Add(linger)
	for n := 1; err == nil && f.command == "syslog"; n++ {
		numbers = append(numbers, f.number)
		body, err = appendLine(body, f.data, b)
		if err != nil || n >= enoughMessages || len(body) >= enoughBytes || peekBy(conn, in, until) != nil {
			break
		}
		f, err = readFrame(in, b)
	}
	return body, numbers, f, err
}

// peekBy waits until a time for another frame to begin, and sets the deadline for the rest of it. A TLS connection can be read
// again after a timeout.
func peekBy(conn net.Conn, in *bufio.Reader, until time.Time) error {
	_ = conn.SetReadDeadline(until) // it fails only on a closed connection
	_, err := in.Peek(1)
	_ = conn.SetReadDeadline(time.Now().Add(wholeFrame))
	return err
}

// appendLine appends a message as one line. A line feed within it is written as rsyslog writes it, or in JSON left out.
func appendLine(body, message []byte, b *buffers) ([]byte, error) {
	const escape = "#012"
	message = bytes.TrimSuffix(message, []byte("\n"))
	feeds := bytes.Count(message, []byte("\n"))
	body, err := b.grow(body, len(message)+feeds*(len(escape)-1)+1)
	if err != nil {
		return nil, err
	}
	if compact := bytes.NewBuffer(body); feeds > 0 && json.Compact(compact, message) == nil {
		return append(compact.Bytes(), '\n'), nil
	}
	for range feeds {
		line, rest, _ := bytes.Cut(message, []byte("\n"))
		body, message = append(append(body, line...), escape...), rest
	}
	return append(append(body, message...), '\n'), nil
}

// post sends lines to the stream as the client. Without lines it only checks the client's rights.
func (r *Listener) post(ctx context.Context, conn *tls.Conn, lines []byte) (warnings []string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.Path, bytes.NewReader(lines))
	if err != nil {
		return nil, err
	}
	state := conn.ConnectionState()
	request.TLS, request.RemoteAddr, request.Host = &state, conn.RemoteAddr().String(), conn.LocalAddr().String()
	request.Header.Set("Content-Type", events.MediaType+"; lines=separate") // no message continues another
	w := &response{header: http.Header{}}
	r.Handler.ServeHTTP(w, request)
	var receipt struct {
		Warnings []string
		Refused  int
	}
	_ = json.Unmarshal(w.body.Bytes(), &receipt) // the status 200 alone says that the lines are stored
	if othersStored := w.status == http.StatusUnprocessableEntity && receipt.Refused > 0; w.status != http.StatusOK && !othersStored {
		said := struct{ Message string }{w.body.String()}
		_ = json.Unmarshal(w.body.Bytes(), &said) // a gateway answers with plain text
		return nil, fmt.Errorf("the stream refused with status %d: %s", w.status, said.Message)
	}
	return receipt.Warnings, nil
}

// response keeps the status of an answer, and the start of its body.
type response struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *response) Header() http.Header { return r.header }

func (r *response) WriteHeader(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
	}
}

func (r *response) Write(p []byte) (int, error) {
	const most = 16 << 10
	r.WriteHeader(http.StatusOK)
	r.body.Write(p[:min(len(p), most-r.body.Len())])
	return len(p), nil
}
