// Package link is the server's end of the serial channel to the seL4 appliance. deploy/sel4/domains/supervisor.c is the other.
//
// A serial line has no connections, so it may still hold half a frame from a server that was killed. The channel
// therefore has notices, which can interrupt the frames anywhere. [Start] asks for a new run of the engine with one,
// and skips all bytes up to its answer. docs/spec/envelope.md has the format.
package link

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

const (
	version = "1"
	// escape starts a notice. Followed by a zero byte, it stands for itself.
	escape = 0xfe
	// maxNotice bounds the text of a notice, in bytes.
	maxNotice = 1024
)

// ErrEnded means that the appliance has stopped the engine. The error that wraps it gives the reason.
var ErrEnded = errors.New("the appliance's engine has ended")

// Run carries the frames of one run of the engine. One Read and one Write may be under way at once.
type Run struct {
	out io.Writer
	in  *bufio.Reader
}

// Start ends the engine's present run, if any, and starts another. The nonce must differ from all earlier ones.
func Start(channel io.ReadWriter, nonce string) (*Run, error) {
	r := &Run{out: channel, in: bufio.NewReaderSize(channel, 64<<10)}
	if _, err := channel.Write(fmt.Appendf([]byte{escape}, "start %s\n", nonce)); err != nil {
		return nil, err
	}
	for {
		_, err := r.in.ReadSlice(escape)
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		var notice string
		if err == nil {
			notice, err = r.notice()
		}
		if err != nil {
			return nil, err
		}
		words := strings.Fields(notice)
		if len(words) != 3 || words[0] != "started" || words[2] != nonce {
			continue
		}
		if words[1] != version {
			return nil, fmt.Errorf("the appliance's channel has version %s, expected %s; use a server of the same release", words[1], version)
		}
		return r, nil
	}
}

// notice reads the text after an escape byte. It returns "" at the first byte that no notice can have, and leaves that
// byte unread.
func (r *Run) notice() (string, error) {
	var text []byte
	for {
		c, err := r.in.ReadByte()
		switch {
		case err != nil:
			return "", err
		case c == '\n':
			return string(text), nil
		case c < ' ', c > '~', len(text) == maxNotice:
			return "", r.in.UnreadByte()
		}
		text = append(text, c)
	}
}

// Write sends bytes of frames.
func (r *Run) Write(p []byte) (int, error) {
	if _, err := r.out.Write(bytes.ReplaceAll(p, []byte{escape}, []byte{escape, 0})); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Read returns bytes of frames. After an error, the run cannot be used.
func (r *Run) Read(p []byte) (int, error) {
	if _, err := r.in.Peek(min(len(p), 1)); err != nil {
		return 0, err
	}
	buffered, _ := r.in.Peek(min(len(p), r.in.Buffered()))
	if plain, _, escaped := bytes.Cut(buffered, []byte{escape}); len(plain) > 0 || !escaped {
		return r.in.Discard(copy(p, plain))
	}
	pair, err := r.in.Peek(2)
	if err != nil {
		return 0, err
	}
	if pair[1] != 0 {
		return 0, r.end()
	}
	p[0] = escape
	_, err = r.in.Discard(2)
	return 1, err
}

// end returns the error for the notice that comes next.
func (r *Run) end() error {
	_, _ = r.in.Discard(1) // the escape byte is buffered
	notice, err := r.notice()
	if err != nil {
		return err
	}
	if reason, ended := strings.CutPrefix(notice, "ended "); ended {
		return fmt.Errorf("%w: %s", ErrEnded, reason)
	}
	return fmt.Errorf("the appliance sent the unexpected notice %q", notice)
}
